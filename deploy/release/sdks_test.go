package main

import (
	"os"
	"os/exec"
	"runtime/debug"
	"strings"
	"testing"

	"hawser/edge/client/js"
	"hawser/tests/testkit"
)

func TestVersionsAgree(t *testing.T) {
	for name, pattern := range map[string]string{
		"CHANGELOG.md":                           "\n## N",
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
	for tag, isValid := range map[string]bool{"v0.4.0": true, "v0.3.1-0.20261229000000-0123456789ab": true, "v0.5.0": false} {
		b := &build{version: "0.4.0", info: &debug.BuildInfo{Main: debug.Module{Version: tag}}}
		if err := b.checkVersion(); (err == nil) != isValid {
			t.Errorf("%s: got %v", tag, err)
		}
	}
}

// TestPortablePackages gives each package to the program that installs it.
func TestPortablePackages(t *testing.T) {
	testkit.SkipIfShort(t)
	b, d := &build{root: "../..", version: js.Version()}, &dist{dir: t.TempDir()}
	files, err := b.files()
	if d.writePortable(b, files); err != nil || d.err != nil {
		t.Fatal(err, d.err)
	}
	for name, test := range map[string]struct{ probe, script string }{
		"pip": {"python3 -m pip --version", `python3 -m pip install -q --no-index --target site ./*.whl >&2
			PYTHONPATH=site python3 -c 'import hawser.api, importlib.metadata as m; print(m.version("hawser"))'`},
		"npm": {"npm --version", `npm install --prefix . --offline --no-audit ./hawser-npm-*.tgz >&2
			node -p 'require("hawser"); require("./node_modules/hawser/package.json").version'`},
		"helm": {"helm version", `helm show chart hawser-chart-*.tgz | sed -n 's/^version: //p'`},
	} {
		t.Run(name, func(t *testing.T) {
			if exec.CommandContext(t.Context(), "sh", "-c", test.probe).Run() != nil {
				t.Skip("requires " + name)
			}
			c := exec.CommandContext(t.Context(), "sh", "-ec", test.script)
			c.Dir, c.Stderr = d.dir, t.Output()
			if out, err := c.Output(); err != nil || strings.TrimSpace(string(out)) != b.version {
				t.Errorf("got %q and %v, want version %s", out, err, b.version)
			}
		})
	}
}
