package harness

import (
	"fmt"
	"os"
	"os/exec"
	"sync"
	"testing"

	"hawser/tests/testkit"
)

// Release describes a previously published version of hawser. The current version must open
// the stored data of every release. All other checks compare it only with the Previous release.
type Release struct {
	Commit string
	// HasBackend reports whether the release has the HTTP API and webhooks.
	HasBackend bool

	isPrevious bool
	// tree and binary return the source directory and the binary's path; each is created on first use.
	tree, binary func() (string, error)
}

// Releases lists the published versions of hawser, oldest first. The script .ci/apidiff
// names the last commit too.
var Releases = []*Release{
	newRelease(&Release{Commit: "ab26d2172d3a15a3284067549b51f329248ffa2d"}),
	newRelease(&Release{Commit: "1f2dc874e7180ba222626580d1283be868282834", HasBackend: true}),
	newRelease(&Release{Commit: "7398eeef724472874a85a05cbefba9fe65becf15", HasBackend: true}),
	newRelease(&Release{Commit: "6ca89ad2227e09fcc4549674aa4a0164adae1e7a", HasBackend: true}),
	newRelease(&Release{Commit: "0e755d15d7ea0350dcc9cca95cb1f984bbb38a3d", HasBackend: true}),
	newRelease(&Release{Commit: "fdf2213bbc90a09d3515e8dfd2498e5fe2b68a74", HasBackend: true}),
	newRelease(&Release{Commit: "a56f5b345db23de8c4b60b98aba0e3093c87f819", HasBackend: true, isPrevious: true}),
}

// Previous is the only release whose nodes can run in one cluster with the current version.
// Outdated is the newest release whose nodes are refused.
var Previous, Outdated = Releases[len(Releases)-1], Releases[len(Releases)-2]

// releaseFlags disables debug information and inlining for hawser's own packages when an
// earlier release is built, which reduces the build time by a third. Dependencies use the
// default flags and come from the build cache. The -trimpath flag is left to GOFLAGS,
// because setting it only here would recompile all dependencies.
var releaseFlags = []string{"-gcflags=./...=-dwarf=false -l"}

func newRelease(r *Release) *Release {
	r.tree = sync.OnceValues(r.checkOut)
	r.binary = sync.OnceValues(func() (string, error) {
		tree, err := r.tree()
		if err != nil {
			return "", err
		}
		return compile(tree, "./edge/cmd/hawser", r.flags()...)
	})
	return r
}

// flags returns the build flags. The previous release has the default flags, so that it shares its
// unchanged packages with the current version in the build cache.
func (r *Release) flags() []string {
	if r.isPrevious {
		return nil
	}
	return releaseFlags
}

// Name returns the release's abbreviated commit hash.
func (r *Release) Name() string { return r.Commit[:7] }

// checkOut returns a directory with the files of the release, which tests must not change. All
// packages and runs share it, because the build cache depends on the location of the sources.
// Git restores any file that differs from the commit, and removes any other file.
func (r *Release) checkOut() (string, error) {
	tree, err := testkit.SharedDir("release-" + r.Name())
	if err != nil {
		return "", err
	}
	held, err := testkit.Lock(tree + ".lock")
	if err != nil {
		return "", err
	}
	defer held.Close()
	index := tree + ".index"       // leave the repository's real index unchanged
	_ = os.Remove(index + ".lock") // exists only if an earlier git process was killed
	for _, words := range [][]string{{"read-tree", "--reset", "-u", r.Commit}, {"clean", "-fdxq"}} {
		command := exec.Command("git", append([]string{"--work-tree=" + tree}, words...)...)
		command.Dir = FromRoot(".")
		command.Env = append(os.Environ(), "GIT_INDEX_FILE="+index)
		if output, err := command.CombinedOutput(); err != nil {
			return "", fmt.Errorf("%v: %w\n%s", command.Args, err, output)
		}
	}
	return tree, nil
}

// Build returns the release's source directory and the path of its binary. It skips the
// test if the release is not in the Git history.
func (r *Release) Build(t *testing.T) (tree, binary string) {
	t.Helper()
	if testkit.Sampled() {
		t.Skip("skipped because the test builds an earlier release")
	}
	return r.Tree(t), compiled(t, r.binary)
}

// Tree is like Build, but returns only the source directory and compiles nothing.
func (r *Release) Tree(t *testing.T) string {
	t.Helper()
	git := exec.Command("git", "cat-file", "-e", r.Commit+"^{commit}")
	git.Dir = FromRoot(".")
	if output, err := git.CombinedOutput(); err != nil {
		t.Skipf("the release commit is not available: %v %s (in a shallow clone, run git fetch --unshallow)",
			err, output)
	}
	return compiled(t, r.tree)
}
