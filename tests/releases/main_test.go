//go:build slow

package releases

import (
	"os"
	"path/filepath"
	"testing"

	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// sample matches no test. The earlier releases are not built for a sampled run.
const sample = "^$"

func TestMain(m *testing.M) {
	testkit.RaiseParallelism()
	testkit.SampleTests(sample)
	os.Exit(harness.RunTests(m))
}

// TestReleasesBuild is not parallel, so the compiler has finished before the other tests start nodes.
func TestReleasesBuild(t *testing.T) {
	for _, release := range harness.Releases {
		release.Build(t)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// writeFile returns the path of a new file with the given contents.
func writeFile(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	must(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}
