//go:build slow

package command

import (
	"encoding/json"
	"os/exec"
	"strings"
	"testing"
)

// pyYAML is a script that converts YAML to JSON. It prints nothing if PyYAML is not
// installed.
const pyYAML = `
import json, sys
try:
    import yaml
except ImportError:
    sys.exit()
json.dump(yaml.safe_load(sys.stdin.buffer.read()), sys.stdout)
`

// TestPyYAML verifies that a YAML 1.1 parser also reads back the original values.
func TestPyYAML(t *testing.T) {
	python, err := exec.LookPath("python3")
	if err != nil {
		t.Skip(err)
	}
	var text strings.Builder
	o := Output{"yaml"}
	if err := o.Write(&text, hostile, nil); err != nil {
		t.Fatal(err)
	}
	command := exec.Command(python, "-c", pyYAML)
	command.Stdin = strings.NewReader(text.String())
	out, err := command.Output()
	if err != nil {
		t.Fatalf("PyYAML: %v", err)
	}
	if len(out) == 0 {
		t.Skip("PyYAML is not installed")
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
