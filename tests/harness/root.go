package harness

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// generatedDirs hold what others wrote or a build made.
var generatedDirs = []string{".git", "node_modules", "hawser-data"}

// WalkFiles calls visit with each file of the repository, by its path from the
// root with slashes, in lexical order.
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

// FromRoot is the path of a file from the directory of package tests, in which go
// test runs its stories.
func FromRoot(name string) string { return filepath.Join("..", filepath.FromSlash(name)) }

// MustRead returns the text of a file, which has to be there.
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
