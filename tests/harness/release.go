package harness

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
)

// ReleaseCommit is the commit of the version before this one. Its nodes, commands,
// configurations, SDKs and data have to go on working: see CHANGELOG.md.
const ReleaseCommit = "ab26d2172d3a15a3284067549b51f329248ffa2d"

// releaseFlags compile the packages of the release without debug information and inlining,
// which takes a third less time. Those of other modules are as in all builds, and come from
// go's build cache. -trimpath is left to GOFLAGS: here alone it would compile them all again.
var releaseFlags = []string{"-gcflags=" + Module + "/...=-dwarf=false -l"}

// checkout has the files of the release, below a directory of their own.
var checkout = sync.OnceValues(func() (string, error) {
	tree, err := buildDir()
	if err != nil {
		return "", err
	}
	for _, words := range [][]string{{"read-tree", ReleaseCommit}, {"checkout-index", "--all", "--prefix=" + tree + "/"}} {
		command := exec.Command("git", words...)
		command.Dir = FromRoot(".")
		command.Env = append(os.Environ(), "GIT_INDEX_FILE="+filepath.Join(tree, ".index")) // that of the work tree stays as it is
		if output, err := command.CombinedOutput(); err != nil {
			return "", fmt.Errorf("%v: %w\n%s", command.Args, err, output)
		}
	}
	return tree, nil
})

var releaseBuild = sync.OnceValues(func() (string, error) {
	tree, err := checkout()
	if err != nil {
		return "", err
	}
	return compile(tree, "edge/cmd/hawser", releaseFlags...)
})

// Release returns the files of the release and its program. Without them in the
// history of this clone the test is skipped.
func Release(t *testing.T) (tree, binary string) {
	t.Helper()
	if testing.Short() {
		t.Skip("builds the release before this one")
	}
	git := exec.Command("git", "cat-file", "-e", ReleaseCommit+"^{commit}")
	git.Dir = FromRoot(".")
	if output, err := git.CombinedOutput(); err != nil {
		t.Skipf("no release to compare with, as in an archive or a shallow clone (git fetch --unshallow): %v %s", err, output)
	}
	return compiled(t, checkout), compiled(t, releaseBuild)
}
