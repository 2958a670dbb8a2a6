package det

import (
	"path/filepath"

	"hawser/sim/stack/patch"
)

// Overlay creates dir and fills it with patched copies of standard library files from
// goroot. It also writes overlay.json for "go build -overlay" and returns that file's path.
// If an edit does not match, Overlay does not write any files. The returned error then
// identifies the file, the text and the Go version.
func Overlay(goroot, version, dir string) (string, error) {
	files, err := patch.Apply(editsFor(version), goroot, version)
	if err != nil {
		return "", err
	}
	files[filepath.Join(goroot, filepath.FromSlash(addedName))] = string(added)
	return patch.WriteOverlay(dir, files)
}
