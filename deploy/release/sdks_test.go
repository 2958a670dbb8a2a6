package main

import (
	"os"
	"runtime/debug"
	"strings"
	"testing"

	"hawser/edge/client/js"
)

func TestVersionsAgree(t *testing.T) {
	for name, pattern := range map[string]string{
		"CHANGELOG.md":                           "\n## N",
		"deploy/compose/cluster/compose.yml":     ":N\n",
		"deploy/compose/single/compose.yml":      ":N\n",
		"deploy/helm/hawser/Chart.yaml":          "\nversion: N\nappVersion: N\n",
		"edge/client/js/package-lock.json":       "\n  \"version\": \"N\"",
		"edge/client/js/src/options.ts":          `= "N"`,
		"edge/client/python/hawser/_settings.py": `= "N"`,
		"edge/client/python/pyproject.toml":      `version = "N"`,
	} {
		text, err := os.ReadFile("../../" + name)
		if want := strings.ReplaceAll(pattern, "N", js.Version()); err != nil || !strings.Contains(string(text), want) {
			t.Errorf("%s does not contain %q (%v)", name, want, err)
		}
	}
}

func TestTagMustMatch(t *testing.T) {
	for tag, isValid := range map[string]bool{
		"v0.4.0":                               true,
		"v0.3.1-0.20261229000000-0123456789ab": true,
		"v0.5.0":                               false,
	} {
		b := &build{version: "0.4.0", info: &debug.BuildInfo{Main: debug.Module{Version: tag}}}
		if err := b.checkVersion(); (err == nil) != isValid {
			t.Errorf("%s: got %v", tag, err)
		}
	}
}
