package previous

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"hawser/tests/harness"
)

// scriptsVariable names the environment variable that tells the hooks where the tests' scripts are.
const scriptsVariable = "NEWER_HAWSER_SCRIPTS"

// A hook replaces functions in the test support code of a release.
type hook struct {
	file      string   // declares the functions
	functions []string // the text between "func " and the parameters
	source    string   // declares the replacements
}

var hooks = []hook{
	{"tests/harness/build.go", []string{"HawserBinary", "loadBinary"}, "testdata/harness.go.txt"},
	{"tests/browser/node_test.go", []string{"(n *Node) start"}, "testdata/browser.go.txt"},
}

// install reads the hook's file in one tree, and writes it to another tree together with the
// replacements. The original functions are renamed, so that their imports remain in use.
func (h hook) install(from, to string) error {
	original, err := os.ReadFile(filepath.Join(from, h.file))
	if err != nil {
		return err
	}
	text := string(original)
	for _, function := range h.functions {
		before, after, found := strings.Cut(text, "\nfunc "+function+"(")
		if !found {
			return fmt.Errorf("%s does not declare %s, which %s replaces", h.file, function, h.source)
		}
		text = before + "\nfunc " + function + "Replaced(" + after
	}
	replacements, err := harness.ReadSourceFor(from, h.source)
	if err != nil {
		return err
	}
	dir, name := filepath.Split(filepath.Join(to, h.file))
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	if err := os.WriteFile(dir+name, []byte(text), 0o600); err != nil {
		return err
	}
	return os.WriteFile(dir+"hook_"+name, replacements, 0o600)
}

// TestHooksFitTheNextRelease fails as soon as a replaced function is renamed or moved, and not only
// when the current version has become the previous release.
func TestHooksFitTheNextRelease(t *testing.T) {
	for _, h := range hooks {
		if err := h.install(harness.FromRoot("."), t.TempDir()); err != nil {
			t.Error(err)
		}
	}
}
