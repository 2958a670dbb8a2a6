package simulate

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"

	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/node/config"
	"hawser/proto/support/spell"
	"hawser/proto/textfile"
	"hawser/sim"
	"hawser/sim/scenario"
)

// readScenario reads a file, or else a scenario that comes with the program.
// Its errors are the user's to repair.
func readScenario(name string) (*scenario.Scenario, error) {
	text, err := textfile.Read(name)
	if errors.Is(err, fs.ErrNotExist) {
		builtin, ok := sim.Builtin(name)
		if !ok {
			return nil, command.Usagef("no file %s, and no scenario of that name%s", name, spell.OneOf(name, sim.Builtins()))
		}
		text, err = string(builtin), nil
	}
	if err != nil {
		return nil, command.Usage(err)
	}
	return parseScenario(name, []byte(text))
}

func parseScenario(name string, text []byte) (*scenario.Scenario, error) {
	s, err := sim.Rules(checkSetting).Parse(name, text)
	if err != nil {
		return nil, command.Usage(err)
	}
	if _, err := config.Load(config.Sources{Base: baseConfig(), Flags: s.Set}); err != nil {
		return nil, command.Usagef("%s: set: %w", name, err)
	}
	return s, nil
}

// baseConfig is what nodes of a simulation have when no hawser.yml is given.
func baseConfig() config.Config {
	c := config.Default()
	c.Auth.AllowAnonymous = true
	return c
}

// checkSetting judges one line of set beside the others: one value can need
// another. What keys that are not set think of it is judged later.
func checkSetting(key string, all map[string]string) error {
	var paths []string
	for _, k := range config.Keys(baseConfig()) {
		paths = append(paths, k.Path)
	}
	if !slices.Contains(paths, key) {
		return fmt.Errorf("hawser.yml has no %s%s", key, cmp.Or(spell.DidYouMean(key, paths), ": hawser config prints what there is"))
	}
	known := maps.Clone(all)
	maps.DeleteFunc(known, func(key, _ string) bool { return !slices.Contains(paths, key) })
	_, err := config.Load(config.Sources{Base: baseConfig(), Flags: known})
	if err == nil {
		return nil
	}
	for line := range strings.Lines(err.Error()) {
		// What follows the key is its value, a part of it, or what is wrong.
		if own, ok := strings.CutPrefix(line, "--"+key); ok && strings.IndexAny(own, " [:") == 0 {
			return errors.New(key + strings.TrimSuffix(own, "\n"))
		}
	}
	return nil
}
