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

	"hawser/proto/support/nonnull"
	"hawser/proto/support/spell"
)

// Output implements the -o flag.
type Output struct{ Format string }

// Formats lists the output formats of most commands. The first is the default.
var Formats = []string{"table", "json", "yaml"}

// AddFlag adds the -o flag to cmd.
func (o *Output) AddFlag(cmd *cobra.Command) {
	cmd.Flags().StringVarP(&o.Format, "output", "o", Formats[0], "output format: "+strings.Join(Formats, ", "))
}

// Check returns a usage error if the output format is unknown. Commands must call Check
// before they make any changes.
func (o *Output) Check() error {
	return CheckFormat(o.Format, Formats)
}

// CheckFormat returns a usage error if format is not one of the known formats.
func CheckFormat(format string, known []string) error {
	if !slices.Contains(known, format) {
		return Usagef("invalid -o %q%s", format, spell.OneOf(format, known))
	}
	return nil
}

// Write prints v as JSON or YAML, using its JSON field names. For the table format, it
// calls the table function, which must separate columns with tabs.
func (o *Output) Write(w io.Writer, v any, table func(io.Writer)) error {
	switch o.Format {
	case "json":
		text, err := EncodeJSON(nonnull.Lists(v), "  ")
		if err != nil {
			return err
		}
		_, err = io.WriteString(w, text)
		return err
	case "yaml":
		return WriteYAML(w, nonnull.Lists(v))
	case "table":
		aligned := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
		table(Lines(aligned))
		return aligned.Flush()
	}
	return o.Check()
}

// EncodeJSON encodes v as JSON that is safe to print on a terminal.
func EncodeJSON(v any, indent string) (string, error) {
	var b strings.Builder
	encoder := json.NewEncoder(&b)
	encoder.SetEscapeHTML(false)
	encoder.SetIndent("", indent)
	err := encoder.Encode(v)
	return PrintableLines(b.String()), err
}

// WriteYAML writes v as YAML. It encodes v as JSON first, so that both formats use the same
// field names and field order.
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

// blockStyle converts a node parsed from JSON to YAML block style. Strings stay quoted if
// they need escapes or could be parsed as another type.
func blockStyle(n *yaml.Node) {
	n.Style = 0
	if n.Kind == yaml.ScalarNode && n.Tag == "!!str" && needsQuotes(n.Value) {
		n.Style = yaml.DoubleQuotedStyle
	}
	for _, child := range n.Content {
		blockStyle(child)
	}
}

// needsQuotes reports whether a YAML string must be quoted. It leaves the decision to the
// YAML encoder, which also quotes strings that are ambiguous in YAML 1.1. For example,
// PyYAML parses "yes" as true and "1:20" as 80.
func needsQuotes(text string) bool {
	if strings.ContainsFunc(strings.ReplaceAll(text, "\n", ""), Unprintable) {
		return true
	}
	alone, err := yaml.Marshal(text)
	return err != nil || alone[0] == '"' || alone[0] == '\''
}
