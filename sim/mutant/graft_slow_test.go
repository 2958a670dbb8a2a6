//go:build slow

package mutant

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
)

// overlay writes the files to dir, and returns the one that go build wants.
func overlay(dir string, files map[string][]byte) (string, error) {
	replace, all := make(map[string]string), []error(nil)
	for name, text := range files {
		inTree, err := filepath.Abs(filepath.Join(root, name))
		replace[inTree] = filepath.Join(dir, strings.ReplaceAll(name, "/", "_"))
		all = append(all, err, os.WriteFile(replace[inTree], text, 0o600))
	}
	list, err := json.Marshal(map[string]any{"Replace": replace})
	name := filepath.Join(dir, "overlay.json")
	return name, errors.Join(append(all, err, os.WriteFile(name, list, 0o600))...)
}
