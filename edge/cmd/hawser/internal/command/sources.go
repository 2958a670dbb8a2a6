package command

import (
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"hawser/edge/node/config"
)

// ConfigFlag is the name of the flag for the configuration file.
const ConfigFlag = "config"

// Sources loads a node configuration for a command from --config, the per-key flags and the
// environment.
type Sources struct {
	Base    config.Config
	Environ []string
	Adapt   func(*config.Config)      // optional callback that modifies the configuration before Check is called
	Check   func(config.Config) error // optional additional validation
	Foreign bool                      // skip reading secret files, because the configuration is for other machines
	// See config.Sources.
	WithoutStored bool
	Uses          func(paths []string)

	File  string
	Flags map[string]string // unparsed flag values, indexed by configuration key

	envFileRemoved bool     // whether the variables from node.env have been removed from Environ
	warnings       []string // warnings from the last time that the configuration was loaded
}

// AddFileFlag adds the --config flag to cmd.
func (s *Sources) AddFileFlag(cmd *cobra.Command) {
	cmd.Flags().StringVar(&s.File, ConfigFlag, "", "YAML configuration file; can also be set with "+config.FileEnv)
}

// AddKeyFlags adds a flag for every configuration key to cmd.
func (s *Sources) AddKeyFlags(cmd *cobra.Command) {
	s.Flags = map[string]string{}
	cmd.Flags().SortFlags = false // keep the order of the configuration file
	for _, key := range config.Keys(s.Base) {
		flag := cmd.Flags().VarPF(&keyFlag{key, s.Flags}, key.Path, "", keyUsage(key))
		if key.IsBool() {
			flag.NoOptDefVal = "true"
		}
	}
}

// keyUsage returns the first sentence of a key's documentation.
func keyUsage(key config.Key) string {
	sentence, _, _ := strings.Cut(key.Doc, ". ")
	return strings.TrimSuffix(sentence, ".")
}

// Load merges and validates the configuration. All of its errors are usage errors.
func (s *Sources) Load() (config.Config, error) {
	cfg, err := config.Load(s.Settings())
	if err == nil && s.Adapt != nil {
		s.Adapt(&cfg)
	}
	if err == nil && s.Check != nil {
		err = s.Check(cfg)
	}
	if err != nil {
		return cfg, Usage(err)
	}
	return cfg, nil
}

// Settings converts s to a config.Sources value. It omits the environment variables that
// systemd loaded from node.env at startup, because their old values would override any
// changes to that file on reload.
func (s *Sources) Settings() config.Sources {
	file := s.Path()
	if !s.envFileRemoved {
		s.Environ, s.envFileRemoved = config.WithoutEnvFile(s.Environ, config.EnvFile(file)), true
	}
	s.warnings = nil
	return config.Sources{Base: s.Base, File: file, EnvFile: config.EnvFile(file), Environ: s.Environ, Flags: s.Flags, Foreign: s.Foreign,
		WithoutStored: s.WithoutStored, Uses: s.Uses,
		Warn: func(note string) { s.warnings = append(s.warnings, note) }}
}

// Warnings returns the warnings about cfg, its files and the environment.
func (s *Sources) Warnings(cfg config.Config) []string {
	return slices.Concat(s.warnings, cfg.Warnings(), config.EnvironWarnings(s.Environ))
}

// Path returns the configuration file from --config or HAWSER_CONFIG, or "" if neither is
// set.
func (s *Sources) Path() string {
	if s.File != "" {
		return s.File
	}
	return Getenv(s.Environ, config.FileEnv)
}

// Replay returns a shell command line that runs hawser with the given arguments and the
// current configuration. The subcommand must accept --config. Because users may share the
// command line, Replay omits environment variables that contain secrets or URLs with
// passwords.
func (s *Sources) Replay(words []string) string {
	if path := s.Path(); path != "" {
		words = append(words, "--"+ConfigFlag, path)
	}
	quoted := make([]string, len(words))
	for i, word := range words {
		quoted[i] = ShellWord(word)
	}
	var settings []string
	for _, key := range config.Keys(s.Base) {
		for _, entry := range s.Environ {
			if value, ok := strings.CutPrefix(entry, key.Env+"="); ok && value != "" && key.Type != "secret" && !hasPassword(value) {
				settings = append(settings, key.Env+"="+ShellWord(value))
			}
		}
	}
	return strings.Join(append(settings, quoted...), " ")
}

// hasPassword reports whether value may contain a URL with credentials.
func hasPassword(value string) bool {
	return strings.Contains(value, "://") && strings.Contains(value, "@")
}

// plainWord matches words that do not need to be quoted in a shell.
var plainWord = regexp.MustCompile(`^[A-Za-z0-9_./:,@%+=-]+$`)

// ShellWord quotes text as a single POSIX shell word.
func ShellWord(text string) string {
	if plainWord.MatchString(text) {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}

// keyFlag is the command-line flag for one configuration key. It stores only the raw text,
// which config.Load parses in the same way as values from other sources. If the key is a
// list, the flag can be repeated.
type keyFlag struct {
	key    config.Key
	values map[string]string
}

func (f *keyFlag) Set(text string) error {
	if before, again := f.values[f.key.Path]; again && f.key.IsList() {
		text = before + "," + text
	}
	f.values[f.key.Path] = text
	return nil
}

// String returns the default to show in the help. pflag may call it on a zero value.
func (f *keyFlag) String() string {
	if f == nil || f.key.Default == "0" || f.key.Default == "0B" || f.key.Default == "false" {
		return ""
	}
	return f.key.Default
}

// Type returns the placeholder that follows the flag's name in the help.
func (f *keyFlag) Type() string {
	if f.key.IsBool() {
		return "bool"
	}
	return strings.ReplaceAll(f.key.Type, " ", "-")
}
