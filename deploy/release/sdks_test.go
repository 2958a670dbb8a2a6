package main

import (
	"os"
	"path"
	"regexp"
	"runtime/debug"
	"slices"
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
		"edge/client/js/dist/cjs/hawser.js":      `= "N"`,
		"edge/client/js/dist/cjs/options.d.ts":   `= "N"`,
		"edge/client/js/dist/hawser.js":          `= "N"`,
		"edge/client/js/dist/hawser.min.js":      `"N"`,
		"edge/client/js/dist/options.d.ts":       `= "N"`,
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

// TestInstructionsNameTheVersion checks the image tags and the links to a release in every file that a release ships.
func TestInstructionsNameTheVersion(t *testing.T) {
	files, err := (&build{root: "../.."}).files()
	if err != nil {
		t.Fatal(err)
	}
	image, _ := strings.CutSuffix(testImage(t, "amd64").name, ":0.4.0")
	mention := regexp.MustCompile(`(?:hawser:|` + regexp.QuoteMeta(image) + `:|/download/v|/blob/v)(\d+\.\d+\.\d+)\b`)
	mentions := 0
	for _, f := range files {
		isInstruction := slices.Contains([]string{".md", ".yml", ".yaml", ".sh"}, path.Ext(f.name))
		if !isInstruction || f.name == "CHANGELOG.md" {
			continue
		}
		for _, m := range mention.FindAllStringSubmatch(string(f.body), -1) {
			mentions++
			if m[1] != js.Version() {
				t.Errorf("%s contains %s, want version %s", f.name, m[0], js.Version())
			}
		}
	}
	if mentions == 0 {
		t.Errorf("no file names the image %s", image)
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
