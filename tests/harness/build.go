package harness

import (
	"errors"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"
	"sync"
	"testing"

	"hawser/tests/testkit"
)

// builds lists the temporary directories that removeBuilds deletes after the tests.
var builds struct {
	sync.Mutex
	dirs []string
}

// There are two builds of hawser. Most tests use a build with the same flags as the test
// binary, so that -race covers both the test and the server. Load tests always use a build
// without the race detector, as in production.
var (
	testBuild  = sync.OnceValues(func() (string, error) { return build(compilerFlags()...) })
	plainBuild = sync.OnceValues(func() (string, error) { return build() })
)

// compilerFlags returns the flags of the test binary that affect how packages are compiled. Using
// the same flags avoids recompiling every package.
func compilerFlags() (flags []string) {
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, setting := range info.Settings {
			switch setting.Key {
			case "-asmflags", "-gcflags", "-race", "-trimpath":
				flags = append(flags, setting.Key+"="+setting.Value)
			}
		}
	}
	return flags
}

// HawserBinary returns the path of the hawser binary under test, building it on first use.
func HawserBinary(t testing.TB) string {
	t.Helper()
	return compiled(t, testBuild)
}

func loadBinary(t testing.TB) string {
	t.Helper()
	if testkit.RaceEnabled {
		return compiled(t, plainBuild)
	}
	return HawserBinary(t)
}

func compiled(t testing.TB, make func() (string, error)) string {
	t.Helper()
	path, err := make()
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// build compiles edge/cmd/hawser and returns the path of the binary.
func build(flags ...string) (string, error) {
	if err := TouchSources(); err != nil {
		return "", err
	}
	return compile(FromRoot("."), "./edge/cmd/hawser", flags...)
}

// buildDir creates a directory that is removed after all tests have run.
func buildDir() (string, error) {
	dir, err := os.MkdirTemp("", "hawser-tests-")
	if err != nil {
		return "", err
	}
	builds.Lock()
	defer builds.Unlock()
	builds.dirs = append(builds.dirs, dir)
	return dir, nil
}

// compile builds a main package or file in a source tree and returns the path of the program.
func compile(tree, main string, flags ...string) (string, error) {
	dir, err := buildDir()
	if err != nil {
		return "", err
	}
	path := filepath.Join(dir, strings.TrimSuffix(filepath.Base(main), ".go"))
	return path, testkit.Program{Dir: tree, Main: main, Flags: flags}.Build(path)
}

// TouchSources calls stat on every file in the repository. The go test cache tracks only
// the files that a test accesses. Without this call, go test could report a cached success
// even though hawser's source code has changed.
func TouchSources() error {
	return WalkFiles(func(name string) error {
		_, err := os.Stat(FromRoot(name))
		if errors.Is(err, os.ErrNotExist) {
			return nil // probably an editor's temporary file
		}
		return err
	})
}

func removeBuilds() {
	builds.Lock()
	defer builds.Unlock()
	for _, dir := range builds.dirs {
		_ = os.RemoveAll(dir) // a leftover temporary directory is harmless
	}
}
