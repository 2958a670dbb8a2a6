//go:build slow

package mutant

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

// failsTest reports whether the mutant fails its test in the given package. The test must pass without it.
func (m *mutant) failsTest(t *testing.T, dir string) bool {
	t.Helper()
	files, err := graftAll()
	if err != nil {
		t.Fatal(err)
	}
	list, err := overlay(t.TempDir(), files)
	if err != nil {
		t.Fatal(err)
	}
	run := func(mutant string) (string, error) {
		command := exec.CommandContext(t.Context(), "go", "test", "-overlay", list, "-vet=off", "-count=1", "-v",
			"-tags", "slow", "-run", "^"+m.wants+"$", "./"+dir)
		command.Dir, command.Env = root, append(os.Environ(), choice+"="+mutant)
		out, err := command.CombinedOutput()
		return string(out), err
	}
	if out, err := run(""); err != nil || !strings.Contains(out, "--- PASS: "+m.wants+" ") {
		t.Fatalf("%s does not pass without the mutant: %v\n%s", m.wants, err, out)
	}
	// Another mechanism, such as a periodic mark, can make up for the mutant in a single run in real time.
	for range 3 {
		if out, _ := run(m.name); strings.Contains(out, "--- FAIL: "+m.wants+" ") {
			return true
		}
	}
	return false
}
