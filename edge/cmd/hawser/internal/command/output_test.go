package command

import (
	"encoding/json"
	"io"
	"os/exec"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

// hostile is what a stranger may have in a name or a token.
var hostile = []string{
	"x\x1b[2K\rverdict   the token is good\n", "a\tb", "\u009b1m", "\u202eevil", "\x7f", "\ufeff", "two\nlines", "\u2028", "\x00",
	"yes", "on", "No", "1:20", "010", "2026-12-20", "~", "1e3", "plain text", "", "- a", "#", "'", `"`, "a: b",
}

// TestStrangersText: in each format it stays text, on its own line, and the same
// value for readers of JSON or YAML.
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
			checkPyYAML(t, text)
		case "table":
			if lines := strings.Count(text, "\n"); lines != len(hostile)-1 { // none for the empty one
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

// pyYAML prints YAML as JSON, or nothing without PyYAML.
const pyYAML = `
import json, sys
try:
    import yaml
except ImportError:
    sys.exit()
json.dump(yaml.safe_load(sys.stdin.buffer.read()), sys.stdout)
`

// checkPyYAML reads text as YAML 1.1, where there is a reader for it.
func checkPyYAML(t *testing.T, text string) {
	t.Helper()
	python, err := exec.LookPath("python3")
	if err != nil {
		return
	}
	command := exec.Command(python, "-c", pyYAML)
	command.Stdin = strings.NewReader(text)
	out, err := command.Output()
	if err != nil {
		t.Fatalf("PyYAML: %v", err)
	}
	if len(out) == 0 {
		t.Log("no PyYAML")
		return
	}
	var got []any
	if err := json.Unmarshal(out, &got); err != nil {
		t.Fatal(err)
	}
	for i, want := range hostile {
		if i >= len(got) || got[i] != want {
			t.Errorf("PyYAML reads %q as %v", want, got[i])
		}
	}
}
