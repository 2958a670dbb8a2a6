package harness

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"sync"
	"testing"

	"hawser/tests/testkit"
)

// builds has the directories of the binaries, for removeBuilds.
var builds struct {
	sync.Mutex
	dirs []string
}

// The two builds of the command. Stories run the one that is built like this
// test, so that -race watches both sides; load tests always run the plain one,
// as what they measure is what is deployed.
var (
	plainBuild = sync.OnceValues(func() (string, error) { return build() })
	raceBuild  = sync.OnceValues(func() (string, error) { return build(append(compilerFlags(), "-race")...) })
)

// compilerFlags are those of this test: with others, go compiles all packages once more.
func compilerFlags() []string {
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, setting := range info.Settings {
			if setting.Key == "-gcflags" {
				return []string{"-gcflags=" + setting.Value}
			}
		}
	}
	return nil
}

// StoryBinary returns the path of the hawser that stories run, built once.
func StoryBinary(t testing.TB) string {
	t.Helper()
	if testkit.RaceEnabled {
		return compiled(t, raceBuild)
	}
	return compiled(t, plainBuild)
}

func loadBinary(t testing.TB) string {
	t.Helper()
	return compiled(t, plainBuild)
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
	return compile(FromRoot("."), "edge/cmd/hawser", flags...)
}

// buildDir is a directory that is removed after all tests.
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

// compile builds the program in a directory of a tree of sources.
func compile(tree, room string, flags ...string) (string, error) {
	dir, err := buildDir()
	if err != nil {
		return "", err
	}
	path := filepath.Join(dir, filepath.Base(room))
	command := exec.Command("go", append(append([]string{"build", "-ldflags=-s -w", "-o", path}, flags...), "./"+room)...)
	command.Dir = tree
	if output, err := command.CombinedOutput(); err != nil {
		return "", fmt.Errorf("%v: %w\n%s", command.Args, err, output)
	}
	return path, nil
}

// TouchSources looks at each file that the binary may be made of, as go's test
// cache counts only the files that the test itself has looked at: without it a
// changed hawser would pass by an old verdict.
func TouchSources() error {
	return WalkFiles(func(name string) error {
		_, err := os.Stat(FromRoot(name))
		if errors.Is(err, os.ErrNotExist) {
			return nil // an editor's file, gone since
		}
		return err
	})
}

func removeBuilds() {
	builds.Lock()
	defer builds.Unlock()
	for _, dir := range builds.dirs {
		_ = os.RemoveAll(dir) // it is below the system's directory for such things
	}
}
