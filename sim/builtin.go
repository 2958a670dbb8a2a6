package sim

import (
	"embed"
	"fmt"
	"path"
	"slices"
	"strings"

	"hawser/proto/support/spell"
	"hawser/sim/check"
	"hawser/sim/report"
	"hawser/sim/scenario"
)

//go:embed testdata/*.sim
var files embed.FS

const suffix = ".sim"

// Builtin is the text of the scenario of that name; ok is false when there is
// none.
func Builtin(name string) (text []byte, ok bool) {
	text, err := files.ReadFile("testdata/" + name + suffix)
	return text, err == nil
}

// Builtins are the names of all, sorted.
func Builtins() []string {
	entries, err := files.ReadDir("testdata")
	if err != nil {
		panic(err) // they are compiled in
	}
	var names []string
	for _, e := range entries {
		names = append(names, strings.TrimSuffix(path.Base(e.Name()), suffix))
	}
	return names
}

// Rules know the invariants and the figures. set judges a key of hawser.yml by
// all that the file sets; nil takes any.
func Rules(set func(key string, all map[string]string) error) scenario.Rules {
	return scenario.Rules{Set: set, Invariant: checkInvariant, Figure: unitOf}
}

func checkInvariant(id string) error {
	var ids []string
	for _, i := range check.Invariants {
		ids = append(ids, i.ID)
	}
	if slices.Contains(ids, id) {
		return nil
	}
	return fmt.Errorf("no invariant %s: want %s", id, strings.Join(ids, ", "))
}

func unitOf(figure string) (unit string, err error) {
	var names []string
	for _, f := range report.Figures {
		if names = append(names, f.Name); f.Name == figure {
			return f.Unit, nil
		}
	}
	return "", fmt.Errorf("no figure %q%s", figure, spell.OneOf(figure, names))
}
