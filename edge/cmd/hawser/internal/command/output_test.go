package command

import (
	"encoding/json"
	"io"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

// hostile lists strings that an attacker might put in a name or a token.
var hostile = []string{
	"x\x1b[2K\rverdict   the token is good\n", "a\tb", "\u009b1m", "\u202eevil", "\x7f", "\ufeff",
	"two\nlines", "\u2028", "\x00", "yes", "on", "No", "1:20", "010", "2026-12-20", "~", "1e3", "plain text", "", "- a",
	"#", "'", `"`, "a: b",
}

// TestStrangersText verifies that untrusted text stays printable and on one line in every
// format. JSON and YAML parsers must read back the original value.
func TestStrangersText(t *testing.T) {
	for _, format := range Formats {
		var b strings.Builder
		o := Output{format}
		table := func(w io.Writer) {
			for _, text := range hostile {
				Row(w, "name", text)
			}
		}
		if err := o.Write(&b, hostile, table); err != nil {
			t.Fatalf("%s: %v", format, err)
		}
		text := b.String()
		if strings.ContainsFunc(strings.ReplaceAll(text, "\n", ""), Unprintable) {
			t.Errorf("%s: a terminal would act on %q", format, text)
		}
		var got []string
		switch format {
		case "json":
			if err := json.Unmarshal([]byte(text), &got); err != nil {
				t.Error(err)
			}
		case "yaml":
			if err := yaml.Unmarshal([]byte(text), &got); err != nil {
				t.Error(err)
			}
		case "table":
			if lines := strings.Count(text, "\n"); lines != len(hostile)-1 { // the empty string produces no row
				t.Errorf("table: %d lines for %d values:\n%s", lines, len(hostile)-1, text)
			}
			continue
		}
		for i := range hostile {
			if i >= len(got) || got[i] != hostile[i] {
				t.Fatalf("%s: %q came back as %q in\n%s", format, hostile, got, text)
			}
		}
	}
}
