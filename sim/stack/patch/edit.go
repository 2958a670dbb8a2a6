package patch

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// Edit is a text replacement. Find must occur exactly once in File, and is replaced by Put. A "$" in Put
// expands to the original text.
type Edit struct{ File, Find, Put string }

// Apply returns the patched contents of each file that the edits change, by its path. The names in the
// edits are relative to root. The version identifies the sources in errors.
func Apply(edits []Edit, root, version string) (map[string]string, error) {
	files := map[string]string{}
	for _, e := range edits {
		path := filepath.Join(root, filepath.FromSlash(e.File))
		text, known := files[path]
		if !known {
			b, err := os.ReadFile(path)
			if err != nil {
				return nil, fmt.Errorf("patch: cannot read the sources of %s: %w", version, err)
			}
			text = string(b)
		}
		if n := strings.Count(text, e.Find); n != 1 {
			return nil, fmt.Errorf("patch: %s of %s contains %q %d times; expected exactly one match",
				e.File, version, e.Find, n)
		}
		files[path] = strings.Replace(text, e.Find, strings.Replace(e.Put, "$", e.Find, 1), 1)
	}
	return files, nil
}

// WriteOverlay creates dir and stores the given files in it. The keys are the absolute paths that the files
// replace. It returns the argument for "go build -overlay".
func WriteOverlay(dir string, files map[string]string) (string, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	replace := map[string]string{}
	for path, text := range files {
		replace[path] = filepath.Join(dir, strconv.Itoa(len(replace))+"_"+filepath.Base(path))
		if err := os.WriteFile(replace[path], []byte(text), 0o644); err != nil {
			return "", err
		}
	}
	list, err := json.MarshalIndent(map[string]any{"Replace": replace}, "", "\t")
	if err != nil {
		return "", err
	}
	file := filepath.Join(dir, "overlay.json")
	return file, os.WriteFile(file, list, 0o644)
}
