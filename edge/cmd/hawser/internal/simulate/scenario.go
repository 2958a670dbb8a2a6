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
	"hawser/sim/runner"
	"hawser/sim/scenario"
)

// readScenario loads the named scenario file. If the file does not exist, it loads the
// built-in scenario with that name. Any error that it returns is a usage error.
func readScenario(name string) (*scenario.Scenario, error) {
	text, err := textfile.Read(name)
	if errors.Is(err, fs.ErrNotExist) {
		builtin, ok := sim.Builtin(name)
		if !ok {
			return nil, command.Usagef("%s is neither a file nor a built-in scenario%s", name, spell.OneOf(name, sim.Builtins()))
		}
		text, err = string(builtin), nil
	}
	if err != nil {
		return nil, command.Usage(err)
	}
	return parseScenario(name, []byte(text))
}

func parseScenario(name string, text []byte) (*scenario.Scenario, error) {
	s, err := runner.Rules(checkSetting).Parse(name, text)
	if err != nil {
		return nil, command.Usage(err)
	}
	if _, err := config.Load(config.Sources{Base: baseConfig(), Flags: s.Set}); err != nil {
		return nil, command.Usagef("%s: set: %w", name, err)
	}
	return s, nil
}

// baseConfig returns the configuration that simulated nodes use when no hawser.yml is
// given.
func baseConfig() config.Config {
	c := config.Default()
	c.Auth.AllowAnonymous = true
	return c
}

// checkSetting validates one "set" line of a scenario. It takes the other "set" lines into
// account, because one value can depend on another. Errors that concern other keys are
// reported later by parseScenario.
func checkSetting(key string, all map[string]string) error {
	var paths []string
	for _, k := range config.Keys(baseConfig()) {
		paths = append(paths, k.Path)
	}
	if !slices.Contains(paths, key) {
		return fmt.Errorf("unknown configuration key %s%s", key, cmp.Or(spell.DidYouMean(key, paths), "; run hawser config doc to list all keys"))
	}
	known := maps.Clone(all)
	maps.DeleteFunc(known, func(key, _ string) bool { return !slices.Contains(paths, key) })
	_, err := config.Load(config.Sources{Base: baseConfig(), Flags: known})
	if err == nil {
		return nil
	}
	for line := range strings.Lines(err.Error()) {
		// In each line of the error, the configuration key is followed by its value, a list
		// index or the error message.
		if own, ok := strings.CutPrefix(line, "--"+key); ok && strings.IndexAny(own, " [:") == 0 {
			return errors.New(key + strings.TrimSuffix(own, "\n"))
		}
	}
	return nil
}
