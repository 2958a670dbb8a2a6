package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestStreamSecretCannotBeOptional(t *testing.T) {
	load := func(value string) error {
		_, err := Load(Sources{Base: good(), File: writeFile(t, "hawser.yml", "edge: {stream_secret: "+value+"}")})
		return err
	}
	if err := load("required"); err != nil {
		t.Errorf("a generated file of release 0.7.0 is refused: %v", err)
	}
	if got := fmt.Sprint(load("optional")); !strings.Contains(got, "edge.stream_secret") ||
		!strings.Contains(got, "remove this key") {
		t.Errorf("got %q, want a refusal that names the key", got)
	}
}
