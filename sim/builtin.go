package sim

import (
	"embed"
	"path"
	"strings"
)

//go:embed testdata/*.sim
var files embed.FS

const suffix = ".sim"

// Builtin returns the source of the named built-in scenario and reports whether the
// scenario exists.
func Builtin(name string) (text []byte, ok bool) {
	text, err := files.ReadFile("testdata/" + name + suffix)
	return text, err == nil
}

// Builtins returns the sorted names of the built-in scenarios.
func Builtins() []string {
	entries, err := files.ReadDir("testdata")
	if err != nil {
		panic(err) // embedded files are always readable
	}
	var names []string
	for _, e := range entries {
		names = append(names, strings.TrimSuffix(path.Base(e.Name()), suffix))
	}
	return names
}
