package config

import (
	"bytes"
	"cmp"
	_ "embed"
	"fmt"
	"io"
	"reflect"
	"strings"

	"go.yaml.in/yaml/v3"

	"hawser/edge/observe/otlp"
)

const fileHeader = `hawser.yml: all settings of a hawser node, with their defaults. You can remove the keys that you do not change. Unknown keys are rejected.

Flags (--edge.listen) override environment variables (HAWSER_EDGE_LISTEN), which override this file. An empty environment variable is treated as unset. Write durations as 10s, 250ms or 2m, and sizes as 65536, 64KiB or 1MiB. ${VARIABLES} are not expanded in this file. Use the key's environment variable instead, or the _file key for a secret.

The lists of mappings, such as channels, and the keys marked (shared) change on all nodes with "hawser config apply FILE", or with SIGHUP until the cluster stores its settings. Keys marked (live) are reloaded on SIGHUP. All other keys require a restart.

Only the auth section is required. Run "hawser config check FILE" to validate a file. The full reference is in deploy/manual/reference/configuration.md.`

// referenceIntro is the introduction of the configuration reference.
//
//go:embed reference.md.tmpl
var referenceIntro string

// commentWidth is the maximum line width of YAML comments.
const commentWidth = 88

// WriteDefaults writes the annotated default configuration. deploy/hawser.yml is a copy of
// its output.
func WriteDefaults(w io.Writer) error {
	var b bytes.Buffer
	writeComment(&b, "", fileHeader)
	section := ""
	for _, k := range Keys(Default()) {
		if k.Section() != section {
			section = k.Section()
			b.WriteByte('\n')
			writeComment(&b, "", sectionDoc(section))
			fmt.Fprintf(&b, "%s:\n", section)
		}
		if k.Type == typeRules && k.Path == section {
			writeItems(&b, k)
			continue
		}
		writeComment(&b, "  ", k.commentText())
		if k.Type == typeRules {
			writeItemDocs(&b, "    ", k)
		}
		fmt.Fprintf(&b, "  %s: %s\n", k.name(), k.yamlDefault())
	}
	_, err := w.Write(b.Bytes())
	return err
}

// commentText returns Doc followed by the accepted values and the (live) marker.
func (k Key) commentText() string {
	text := k.Doc
	if k.Accepts != "" {
		text += " Accepts " + k.Accepts + "."
	}
	if k.IsStored() {
		text += " (shared)"
	} else if k.Live {
		text += " (live)"
	}
	return text
}

// yamlDefault returns Default as a YAML value.
func (k Key) yamlDefault() string {
	switch k.Type {
	case typeList:
		return "[" + strings.ReplaceAll(k.Default, ",", ", ") + "]"
	case typeText, typePath, typeSecret:
		text, err := yaml.Marshal(k.Default)
		if err != nil {
			panic("config: default of " + k.Path + ": " + err.Error()) // encoding a string cannot fail
		}
		return strings.TrimSpace(string(text))
	}
	return k.Default
}

// itemDefaults maps each key that takes a list of mappings to an item that contains the
// default values.
var itemDefaults = map[string]any{
	"channels": ChannelRule{}.WithAllDefaults(),
	"paths":    PathRule{},
	"webhooks": Webhook{}.resolve(),
	"routes":   Route{}.resolve(),
	"filters":  Filter{}.resolve(),
}

// itemKeys returns the keys of one item in a list of mappings, such as channels[].pattern.
// If the list can be reloaded, so can each of its keys, except those tagged
// reload:"restart".
func itemKeys(list Key) (keys []Key) {
	item := reflect.ValueOf(itemDefaults[list.Path])
	if empty := protocolItem(reflect.TypeFor[Config]().FieldByIndex(list.index).Type); empty != nil {
		item = reflect.ValueOf(empty.WithDefaults())
	}
	docs := fieldDocs()[item.Type().String()]
	for _, field := range reflect.VisibleFields(item.Type())[:len(keysOf(item.Type()))] {
		k := newKey(list.Path+"[].", docs, field, item)
		k.Live = list.Live && field.Tag.Get("reload") != "restart"
		keys = append(keys, k)
	}
	return keys
}

// writeItemDocs writes the documentation of a list's item keys.
func writeItemDocs(b *bytes.Buffer, indent string, k Key) {
	for _, key := range itemKeys(k) {
		writeComment(b, indent, key.name()+": "+key.commentText())
	}
}

// writeItems writes a section that is a list: the documentation of its item keys, followed by
// the default list.
func writeItems(b *bytes.Buffer, k Key) {
	writeItemDocs(b, "  ", k)
	text, err := yaml.Marshal(reflect.ValueOf(Default()).FieldByIndex(k.index).Interface())
	if err != nil {
		panic("config: default " + k.Path + ": " + err.Error()) // encoding strings cannot fail
	}
	for line := range strings.Lines(string(text)) {
		b.WriteString("  " + line)
	}
}

func sectionDoc(section string) string {
	for _, field := range reflect.VisibleFields(reflect.TypeFor[Config]()) {
		if yamlName(field) == section {
			return fieldDocs()["config.Config"][field.Name]
		}
	}
	return ""
}

// writeComment writes text as a wrapped and indented YAML comment. Blank lines are
// preserved.
func writeComment(b *bytes.Buffer, indent, text string) {
	for paragraph := range strings.SplitSeq(text, "\n") {
		line := indent + "#"
		for word := range strings.FieldsSeq(paragraph) {
			if len(line)+1+len(word) > commentWidth {
				b.WriteString(line + "\n")
				line = indent + "#"
			}
			line += " " + word
		}
		b.WriteString(line + "\n")
	}
}

// WriteMarkdown writes the configuration reference, with one table for each section.
func WriteMarkdown(w io.Writer) error {
	var b bytes.Buffer
	b.WriteString(referenceIntro)
	writeContents(&b)
	section := ""
	for _, k := range Keys(Default()) {
		if k.Section() != section {
			section = k.Section()
			fmt.Fprintf(&b, "\n## %s\n\n%s\n\n", section, escapeTableCell(sectionDoc(section)))
			if k.Type == typeRules {
				fmt.Fprintf(&b, "The default list is `%s`.\n\n", k.Default)
			}
			b.WriteString("| key | default | accepts | description |\n|---|---|---|---|\n")
		}
		rows := []Key{k}
		if k.Path == section {
			rows = nil // the section's introduction describes the list
		}
		if k.Type == typeRules {
			rows = append(rows, itemKeys(k)...)
		}
		for _, row := range rows {
			writeRow(&b, row, k.IsStored())
		}
	}
	writeTelemetry(&b)
	_, err := w.Write(b.Bytes())
	return err
}

// writeContents writes a line with a link to each section.
func writeContents(b *bytes.Buffer) {
	b.WriteString("\n## Sections\n\n")
	previous := ""
	for _, k := range Keys(Default()) {
		if section := k.Section(); section != previous {
			fmt.Fprintf(b, "[%s](#%[1]s) · ", section)
			previous = section
		}
	}
	b.WriteString("[OpenTelemetry](#opentelemetry)\n")
}

// writeTelemetry writes the section on the OpenTelemetry environment variables.
func writeTelemetry(b *bytes.Buffer) {
	b.WriteString("\n## OpenTelemetry\n\nA node can export its metrics and traces over OTLP. The standard environment variables configure the export, and " +
		"`hawser config check` warns about values that it cannot use. Values such as `gzip` and `true` are case-insensitive. Variables that begin with `OTEL_EXPORTER_OTLP_` " +
		"can also be set separately for metrics or traces, as in `OTEL_EXPORTER_OTLP_TRACES_ENDPOINT`. If the collector requests a pause with `Retry-After` or gRPC's `RetryInfo`, " +
		"the node pauses the affected export (metrics or traces) for that long, up to an hour.\n\n" +
		"| variable | default | description |\n|---|---|---|\n")
	for _, v := range otlp.Variables {
		value := v.Default
		if value != "" {
			value = "`" + value + "`"
		}
		fmt.Fprintf(b, "| `%s` | %s | %s |\n", v.Name, value, escapeTableCell(v.Doc))
	}
}

// writeRow writes the table row of a key. It removes the default from the description,
// because the default has its own column.
func writeRow(b *bytes.Buffer, k Key, isStored bool) {
	value, mark := "", ""
	if k.Default != "" {
		value = "`" + k.Default + "`"
	}
	if k.Live {
		mark = " ↻"
	}
	if isStored {
		mark += " ◆"
	} else if k.IsClusterWide() {
		mark += " ≡"
	}
	doc := strings.Replace(k.Doc, " Default "+k.Default+".", "", 1)
	fmt.Fprintf(b, "| `%s`%s | %s | %s | %s |\n", k.Path, mark, value, cmp.Or(k.Accepts, k.Type), escapeTableCell(doc))
}

// escapeTableCell escapes text for a Markdown table cell.
func escapeTableCell(text string) string {
	return strings.NewReplacer("|", `\|`, "*", `\*`, "<", "&lt;", "_", `\_`).Replace(text)
}
