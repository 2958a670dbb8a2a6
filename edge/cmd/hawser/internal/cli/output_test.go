package cli

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/node"
	"hawser/edge/node/config"
	"hawser/proto/cause"
)

// TestCausesInEveryFormat verifies that the JSON and YAML outputs contain the same data.
func TestCausesInEveryFormat(t *testing.T) {
	var fromJSON, fromYAML []map[string]any
	if err := json.Unmarshal([]byte(run("causes", "-o", "json").Stdout), &fromJSON); err != nil {
		t.Fatal(err)
	}
	text := run("causes", "-o", "yaml").Stdout
	if err := yaml.Unmarshal([]byte(text), &fromYAML); err != nil {
		t.Fatal(err)
	}
	if len(fromJSON) != len(cause.All()) || len(fromYAML) != len(cause.All()) || !strings.HasPrefix(text, "- code: 1000\n  name: client_closed\n") {
		t.Errorf("got %d and %d causes, want %d:\n%s", len(fromJSON), len(fromYAML), len(cause.All()), text)
	}
	for i, c := range cause.All() {
		if fromJSON[i]["name"] != c.Name || fromYAML[i]["sentence"] != c.Sentence || fromYAML[i]["on_wire"] != c.OnWire {
			t.Errorf("%s: got %v and %v", c.Name, fromJSON[i], fromYAML[i])
		}
	}
}

func TestVersion(t *testing.T) {
	var b build
	if err := json.Unmarshal([]byte(run("version", "-o", "json").Stdout), &b); err != nil {
		t.Fatal(err)
	}
	if b.Version != node.Version() || !strings.HasPrefix(b.Go, "go") {
		t.Errorf("got %+v", b)
	}
	if table := run("version"); !strings.HasPrefix(table.Stdout, "hawser ") || table.Code != command.ExitOK {
		t.Errorf("got %+v", table)
	}
}

// TestConfigPrints verifies that the commands print exactly the output of package config.
// It also verifies that the default file is valid once a secret is added.
func TestConfigPrints(t *testing.T) {
	var defaults, doc bytes.Buffer
	if err := config.WriteDefaults(&defaults); err != nil {
		t.Fatal(err)
	}
	if err := config.WriteMarkdown(&doc); err != nil {
		t.Fatal(err)
	}
	if run("config", "default").Stdout != defaults.String() || run("config", "doc").Stdout != doc.String() {
		t.Error("config default or config doc differ from package config")
	}
	path := filepath.Join(t.TempDir(), "hawser.yml")
	if err := os.WriteFile(path, defaults.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}
	if r := run("HAWSER_AUTH_HMAC_SECRET="+strings.Repeat("s", 32), "config", "check", path); r.Code != command.ExitOK {
		t.Errorf("config default does not pass config check: %+v", r)
	}
}
