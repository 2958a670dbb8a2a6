//go:build slow

package mutant

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"testing"

	"hawser/sim/stack/patch"
)

// clusteredSuffix turns the path of the hawser program into that of the test binary of package clustered.
const clusteredSuffix = ".clustered"

// buildClustered builds the tests of package clustered with all mutants.
func buildClustered(t *testing.T, program string) {
	t.Helper()
	grafted, err := graftAll()
	if err != nil {
		t.Fatal(err)
	}
	files := make(map[string]string)
	for name, text := range grafted {
		files[absolute(t, filepath.Join(root, name))] = string(text)
	}
	if err := patch.BuildClustered(t.Context(), absolute(t, program), files); err != nil {
		t.Fatal(err)
	}
}

func absolute(t *testing.T, path string) string {
	t.Helper()
	path, err := filepath.Abs(path)
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// findings matches the beginning of a failed schedule's report, and each violation in it.
var findings = regexp.MustCompile(`--- FAIL: TestSchedules/seed=(\d+)|violation of (\w+):`)

// playSchedules returns the guarantees that each seed from first to last has violated.
func (p *program) playSchedules(t *testing.T, first, last int) map[int][]string {
	t.Helper()
	command := exec.CommandContext(t.Context(), p.path+clusteredSuffix, "-test.run=^TestSchedules$",
		"-test.parallel="+strconv.Itoa(*jobs),
		"-part", "service", "-first-seed", strconv.Itoa(first), "-schedules", strconv.Itoa(last-first+1))
	// The logs of failed schedules are not needed.
	command.Env = append(os.Environ(), choice+"="+p.mutant, "TMPDIR="+t.TempDir())
	out, err := command.CombinedOutput()
	matches := findings.FindAllStringSubmatch(string(out), -1)
	if err != nil && len(matches) == 0 {
		t.Fatalf("%v: %v\n%s", command.Args[1:], err, out)
	}
	violated := make(map[int][]string)
	for seed := first; seed <= last; seed++ {
		violated[seed] = nil
	}
	seed := 0
	for _, match := range matches {
		if n, err := strconv.Atoi(match[1]); err == nil {
			seed = n
		} else if !slices.Contains(violated[seed], match[2]) {
			violated[seed] = append(violated[seed], match[2])
		}
	}
	return violated
}
