package command

import (
	"encoding/json"
	"errors"
	"io"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"
	"go.yaml.in/yaml/v3"

	"hawser/proto/support/spell"
)

// Output is the flag -o of a command.
type Output struct{ Format string }

// Formats are the values of -o of most commands; the first is the default.
var Formats = []string{"table", "json", "yaml"}

// AddFlag gives cmd the flag.
func (o *Output) AddFlag(cmd *cobra.Command) {
	cmd.Flags().StringVarP(&o.Format, "output", "o", Formats[0], "how to print: "+strings.Join(Formats, ", "))
}

// Check refuses a format that there is not, before anything is done.
func (o *Output) Check() error {
	return CheckFormat(o.Format, Formats)
}

// CheckFormat refuses a value of -o that is none of known.
func CheckFormat(format string, known []string) error {
	if !slices.Contains(known, format) {
		return Usagef("-o %q%s", format, spell.OneOf(format, known))
	}
	return nil
}

// Write prints v as JSON or YAML, with its json names, or as what table
// writes; table's columns end with tabs.
func (o *Output) Write(w io.Writer, v any, table func(io.Writer)) error {
	switch o.Format {
	case "json":
		text, err := EncodeJSON(v, "  ")
		if err != nil {
			return err
		}
		_, err = io.WriteString(w, text)
		return err
	case "yaml":
		return WriteYAML(w, v)
	case "table":
		aligned := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
		table(Lines(aligned))
		return aligned.Flush()
	}
	return o.Check()
}

// EncodeJSON is v in JSON that a terminal can show.
func EncodeJSON(v any, indent string) (string, error) {
	var b strings.Builder
	encoder := json.NewEncoder(&b)
	encoder.SetEscapeHTML(false)
	encoder.SetIndent("", indent)
	err := encoder.Encode(v)
	return PrintableLines(b.String()), err
}

// WriteYAML goes through JSON, which is YAML, so that the names and their
// order are the same in both.
func WriteYAML(w io.Writer, v any) error {
	text, err := EncodeJSON(v, "")
	if err != nil {
		return err
	}
	var document yaml.Node
	if err := yaml.Unmarshal([]byte(text), &document); err != nil {
		return err
	}
	blockStyle(&document)
	var b strings.Builder
	encoder := yaml.NewEncoder(&b)
	encoder.SetIndent(2)
	if err := errors.Join(encoder.Encode(&document), encoder.Close()); err != nil {
		return err
	}
	_, err = io.WriteString(w, PrintableLines(b.String()))
	return err
}

// blockStyle turns the braces and quotes of JSON into lines. Quotes stay around
// what a reader would else take for something other than text, and around what
// has to be escaped.
func blockStyle(n *yaml.Node) {
	n.Style = 0
	if n.Kind == yaml.ScalarNode && n.Tag == "!!str" && needsQuotes(n.Value) {
		n.Style = yaml.DoubleQuotedStyle
	}
	for _, child := range n.Content {
		blockStyle(child)
	}
}

// needsQuotes asks the encoder of Go values, which knows the words of YAML 1.1:
// to PyYAML, yes is true and 1:20 is 80.
func needsQuotes(text string) bool {
	if strings.ContainsFunc(strings.ReplaceAll(text, "\n", ""), Unprintable) {
		return true
	}
	alone, err := yaml.Marshal(text)
	return err != nil || alone[0] == '"' || alone[0] == '\''
}
