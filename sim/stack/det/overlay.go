package det

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// Overlay creates dir and fills it with patched copies of standard library files from
// goroot. It also writes overlay.json for "go build -overlay" and returns that file's path.
// If an edit does not match, Overlay does not write any files. The returned error then
// identifies the file, the text and the Go version.
func Overlay(goroot, version, dir string) (string, error) {
	changed, err := apply(editsFor(version), version, func(name string) ([]byte, error) {
		return os.ReadFile(filepath.Join(goroot, filepath.FromSlash(name)))
	})
	if err != nil {
		return "", err
	}
	changed[addedName] = string(added)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	replace := map[string]string{}
	for name, text := range changed {
		to := filepath.Join(dir, strings.ReplaceAll(name, "/", "_"))
		if err := os.WriteFile(to, []byte(text), 0o644); err != nil {
			return "", err
		}
		replace[filepath.Join(goroot, filepath.FromSlash(name))] = to
	}
	list, err := json.MarshalIndent(map[string]any{"Replace": replace}, "", "\t")
	if err != nil {
		return "", err
	}
	file := filepath.Join(dir, "overlay.json")
	return file, os.WriteFile(file, list, 0o644)
}

// apply returns the patched contents of each file that the edits change.
func apply(edits []edit, version string, read func(name string) ([]byte, error)) (map[string]string, error) {
	files := map[string]string{}
	for _, e := range edits {
		text, known := files[e.file]
		if !known {
			b, err := read(e.file)
			if err != nil {
				return nil, fmt.Errorf("det: cannot read the standard library of %s: %w", version, err)
			}
			text = string(b)
		}
		if n := strings.Count(text, e.find); n != 1 {
			return nil, fmt.Errorf("det: %s of %s contains %q %d times; expected exactly one match", e.file, version, e.find, n)
		}
		files[e.file] = strings.Replace(text, e.find, strings.Replace(e.put, "$", e.find, 1), 1)
	}
	return files, nil
}
