//go:build slow

package python

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"hawser/tests/harness"
)

// TestInstall installs the SDK's directory with pip, without using a package index.
func TestInstall(t *testing.T) {
	t.Parallel()
	if harness.MustRead(t, filepath.Join(room, "LICENSE")) != harness.MustRead(t, harness.FromRoot("LICENSE")) {
		t.Error("LICENSE: want a copy of the one of the repository")
	}
	find(t)
	// Older versions of setuptools do not read pyproject.toml.
	const good = "import setuptools, wheel, pip; assert int(setuptools.__version__.split('.')[0]) >= 61"
	pip := ""
	for _, python := range []string{"python3", "/usr/bin/python3"} { // the first may not see Debian's Python packages
		if exec.CommandContext(t.Context(), python, "-c", good).Run() == nil {
			pip = python
			break
		}
	}
	if pip == "" {
		t.Skip("no python3 has pip, setuptools 61 and wheel")
	}
	source, target := filepath.Join(t.TempDir(), "source"), t.TempDir()
	if err := os.CopyFS(source, os.DirFS(room)); err != nil { // setuptools writes to the source directory
		t.Fatal(err)
	}
	install := exec.CommandContext(t.Context(), pip, "-m", "pip", "install", "--no-index", "--no-build-isolation",
		"--no-deps", "--target", target, source)
	if out, err := install.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	use := exec.CommandContext(t.Context(), pip,
		"-c", "import hawser.api, importlib.metadata as m; print(hawser.__version__, m.version('hawser'))")
	use.Dir, use.Env = target, append(os.Environ(), "PYTHONPATH="+target)
	out, err := use.CombinedOutput()
	if versions := strings.Fields(string(out)); err != nil || len(versions) != 2 || versions[0] != versions[1] {
		t.Errorf("got %s (%v), want the version of pyproject.toml twice", out, err)
	}
	if _, err := os.Stat(filepath.Join(target, "hawser", "py.typed")); err != nil {
		t.Errorf("type checkers do not look at it: %v", err)
	}
}

// TestTypes runs the type checker. It runs only in CI, because other machines may have a
// version that reports additional errors.
func TestTypes(t *testing.T) {
	t.Parallel()
	find(t)
	if os.Getenv("CI") != "true" {
		t.Skip("CI is not true: run pyright or mypy in edge/client/python")
	}
	for _, name := range []string{"pyright", "mypy"} {
		checker, err := exec.LookPath(name)
		if err != nil {
			continue
		}
		c := exec.CommandContext(t.Context(), checker)
		c.Dir = room
		if out, err := c.CombinedOutput(); err != nil {
			t.Errorf("%s: %v\n%s", name, err, out)
		}
		return
	}
	t.Skip("neither pyright nor mypy is installed")
}
