package harness

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// generatedDirs lists the directories that hold third-party or generated files.
var generatedDirs = []string{".git", "node_modules", "hawser-data"}

// WalkFiles calls visit for each file in the repository, in lexical order. Names are
// slash-separated and relative to the root.
func WalkFiles(visit func(name string) error) error {
	return filepath.WalkDir(FromRoot("."), func(p string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() {
			if slices.Contains(generatedDirs, d.Name()) {
				return fs.SkipDir
			}
			return nil
		}
		name, err := filepath.Rel(FromRoot("."), p)
		if err != nil || !d.Type().IsRegular() {
			return err
		}
		return visit(filepath.ToSlash(name))
	})
}

// FromRoot converts a path that is relative to the repository root into one that is
// relative to the working directory, which is the directory of the package under test.
func FromRoot(name string) string { return filepath.Join(root(), filepath.FromSlash(name)) }

// root returns the relative path of the nearest parent directory that contains go.mod.
func root() string {
	const maxDepth = 8
	dir := ".."
	for range maxDepth {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir
		}
		dir = filepath.Join(dir, "..")
	}
	return ".."
}

// MustRead returns the contents of a file. It fails the test on error.
func MustRead(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// Module is the module path in go.mod.
const Module = "hawser"

// ReadSourceFor reads a Go file that imports hawser's packages, and adapts its imports to the source
// tree of a release, which can have another module path.
func ReadSourceFor(tree, file string) ([]byte, error) {
	mod, err := os.ReadFile(filepath.Join(tree, "go.mod"))
	if err != nil {
		return nil, err
	}
	first, _, _ := strings.Cut(string(mod), "\n")
	source, err := os.ReadFile(file)
	return []byte(strings.ReplaceAll(string(source), `"`+Module+"/", `"`+strings.TrimPrefix(first, "module ")+"/")), err
}
