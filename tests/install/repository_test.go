//go:build slow

package install

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

// root is the path of the work tree relative to this package.
const root = "../.."

// host is the fictitious Git host. Go and Git find hawser at host/team/hawser.git.
const host = "git.example.org"

// repository is a bare Git repository whose only commit contains the work tree.
type repository struct {
	dir string // directory that stands in for host/team
	tag string // such as v0.1.0
}

var published = sync.OnceValues(func() (*repository, error) { return publish(root) })

// hosted returns the repository that all tests install from.
func hosted(t *testing.T) *repository {
	t.Helper()
	r, err := published()
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// publish commits a work tree to a new repository. The tests therefore cover
// uncommitted changes and do not depend on this clone's history.
func publish(tree string) (*repository, error) {
	text, err := os.ReadFile(filepath.Join(tree, "edge/client/js/package.json"))
	var sdk struct{ Version string }
	if err == nil {
		err = json.Unmarshal(text, &sdk)
	}
	if err != nil {
		return nil, err
	}
	r := &repository{tag: "v" + sdk.Version}
	if r.dir, err = os.MkdirTemp(scratch, "host-"); err != nil {
		return nil, err
	}
	if tree, err = filepath.Abs(tree); err != nil {
		return nil, err
	}
	store := filepath.Join(r.dir, "hawser.git")
	for _, words := range []string{
		"init --quiet --bare " + store, "add --all", "commit --quiet --message release", "tag " + r.tag,
	} {
		git := exec.Command("git", strings.Fields(words)...)
		git.Dir = tree
		git.Env = environ("GIT_CONFIG_GLOBAL="+os.DevNull, "GIT_CONFIG_NOSYSTEM=1", "GIT_AUTHOR_NAME=t",
			"GIT_AUTHOR_EMAIL=t@example.org",
			"GIT_COMMITTER_NAME=t", "GIT_COMMITTER_EMAIL=t@example.org")
		if !strings.HasPrefix(words, "init") {
			git.Env = append(git.Env, "GIT_DIR="+store, "GIT_WORK_TREE="+tree)
		}
		if out, err := git.CombinedOutput(); err != nil {
			return nil, fmt.Errorf("git %s: %w\n%s", words, err, out)
		}
	}
	return r, nil
}

// environ returns an environment in which Git redirects the fictitious host to the
// repository. The given entries are added to it.
func (r *repository) environ(more ...string) []string {
	return environ(append(more, "GIT_CONFIG_GLOBAL="+os.DevNull, "GIT_CONFIG_NOSYSTEM=1", "GIT_CONFIG_COUNT=1",
		"GIT_CONFIG_KEY_0=url."+r.dir+"/.insteadOf", "GIT_CONFIG_VALUE_0=https://"+host+"/team/")...)
}
