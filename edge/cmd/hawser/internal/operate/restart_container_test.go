package operate

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"hawser/cluster/membership"
)

func TestFindContainerNode(t *testing.T) {
	process := t.TempDir()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	file, other := filepath.Join(process, "hawser.yml"), filepath.Join(process, "other")
	_, defaultErr := membership.NextIncarnation(filepath.Join(process, "cwd", "hawser-data"), "n1")
	_, otherErr := membership.NextIncarnation(other, "n2")
	fileErr := os.WriteFile(file, []byte("node: {data_dir: "+other+"}"), 0o600)
	if err := errors.Join(defaultErr, otherErr, fileErr); err != nil {
		t.Fatal(err)
	}
	for line, want := range map[string]string{
		"SELF serve":                          "n1",
		"/sbin/docker-init -- SELF serve":     "n1",
		"SELF serve --config " + file:         "n2",
		"SELF serve --node.data_dir=" + other: "n2",
		"SELF cluster restart":                "", // a container of its own
		"/sbin/supervisor -- SELF serve":      "", // it outlives the node
		"/usr/bin/other serve":                "",
		"/sbin/init":                          "",
	} {
		text := strings.Replace(strings.ReplaceAll(line, " ", "\x00"), "SELF", self, 1) + "\x00"
		if err := os.WriteFile(filepath.Join(process, "cmdline"), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := findContainerNode(process, nil); got.id != want {
			t.Errorf("%s: got the node %q, want %q", line, got.id, want)
		}
	}
}

func TestOnlyOwnContainerIsRefused(t *testing.T) {
	own := containerNode{id: "n1", cluster: "a"}
	if err := own.checkRestart("a", "n1"); err == nil || !strings.Contains(err.Error(), "would be killed") {
		t.Errorf("the container's node: got %v", err)
	}
	if err := errors.Join(own.checkRestart("a", "n2"), own.checkRestart("b", "n1"),
		containerNode{}.checkRestart("", "n1")); err != nil {
		t.Errorf("another node: %v", err)
	}
}
