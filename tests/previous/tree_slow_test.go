//go:build slow

package previous

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// prepareTree returns a copy of the release that has the hooks and its JavaScript packages, but not
// the hawser command. The copy is kept between runs, because the packages are slow to install and
// the build cache can depend on the location of the sources.
func prepareTree(t *testing.T, release *harness.Release) string {
	t.Helper()
	original := release.Tree(t)
	tree, err := testkit.SharedDir("previous-" + release.Name())
	must(t, err)
	held, err := testkit.Lock(tree + ".lock")
	must(t, err)
	t.Cleanup(func() { held.Close() })

	run(t, tree, "cp", "-Rpf", original+"/.", ".")
	must(t, os.RemoveAll(filepath.Join(tree, "edge/cmd/hawser")))
	for _, h := range hooks {
		must(t, h.install(original, tree))
	}
	for _, dir := range []string{"edge/client/js", "tests/protocols/js", "tests/manual/js", "tests/browser/js"} {
		installPackages(t, filepath.Join(tree, dir))
	}
	return tree
}

// installPackages installs the versions in the lock file of dir, unless an earlier run has done so.
func installPackages(t *testing.T, dir string) {
	t.Helper()
	if _, err := os.Stat(filepath.Join(dir, "node_modules/.package-lock.json")); err == nil {
		return // npm writes this file last
	}
	if _, err := exec.LookPath("npm"); err != nil && !requiresClients() {
		t.Skip(err)
	}
	run(t, dir, "npm", "ci", "--prefer-offline", "--no-audit", "--no-fund", "--ignore-scripts")
}

func requiresClients() bool { return os.Getenv("HAWSER_REQUIRE_CLIENTS") != "" }

// run runs a program in dir and returns its output. It fails the test if the program fails.
func run(t *testing.T, dir, program string, args ...string) string {
	t.Helper()
	command := exec.CommandContext(t.Context(), program, args...)
	command.Dir = dir
	harness.Tie(command)
	output, err := command.CombinedOutput()
	if err != nil {
		t.Fatalf("%v in %s: %v\n%s", command.Args, dir, err, output)
	}
	return string(output)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
