//go:build slow

package main

import (
	"os/exec"
	"strings"
	"testing"

	"hawser/edge/client/js"
)

// TestPortablePackages gives each package to the program that installs it.
func TestPortablePackages(t *testing.T) {
	b, d := &build{root: "../..", version: js.Version()}, &dist{dir: t.TempDir()}
	files, err := b.files()
	d.writePortable(b, files)
	if err != nil || d.err != nil {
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
