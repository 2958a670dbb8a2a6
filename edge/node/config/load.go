package config

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"hawser/edge/observe/otlp"
	"hawser/proto/support/secret"
	"hawser/proto/support/spell"
	"hawser/proto/textfile"
)

// FileEnv is the environment variable that is equivalent to --config.
const FileEnv = "HAWSER_CONFIG"

// Environment variables of the commands that use the admin API. Nodes ignore them.
const (
	AdminEnv      = "HAWSER_ADMIN"       // comma-separated admin URLs
	AdminTokenEnv = "HAWSER_ADMIN_TOKEN" // bearer token
	AdminCAEnv    = "HAWSER_ADMIN_CA"    // CA file for https:// URLs
	AdminCertEnv  = "HAWSER_ADMIN_CERT"  // client certificate file
	AdminKeyEnv   = "HAWSER_ADMIN_KEY"   // private key file of the client certificate
)

var adminEnvs = []string{AdminEnv, AdminTokenEnv, AdminCAEnv, AdminCertEnv, AdminKeyEnv}

// Sources lists the inputs of Load. Each source, from Base to Flags, overrides the sources
// before it.
type Sources struct {
	Base    Config            // Default or Dev
	File    string            // path of the YAML file; "" for none
	Input   io.Reader         // if set, it provides the YAML text, and File only names it in errors
	EnvFile string            // path of the environment file (see EnvFile); "" for none
	Environ []string          // os.Environ(); only HAWSER_*, OTEL_* and PORT are read
	Flags   map[string]string // raw flag values by Key.Path
	Warn    func(string)      // receives warnings; may be nil
	// If true, the configuration is for other machines, so Load only parses values and does not read secret files.
	Foreign bool
	// WithoutStored makes Load ignore the copy of the stored settings in node.data_dir.
	WithoutStored bool
	// Uses receives the paths of the files that each setting refers to, even if they do not exist. It may be nil.
	Uses func(paths []string)
}

// maxInputBytes limits Sources.Input. It leaves room for comments in the largest stored settings.
const maxInputBytes = 16 << 20

// Load merges the sources and validates the result. The error contains one line for each
// unknown key or invalid value. Each line identifies the source of the setting: a file and
// line number, a variable or a flag. An empty environment variable is treated as unset.
func Load(s Sources) (Config, error) {
	l, c, err := load(s)
	if s.Uses != nil {
		for _, paths := range l.found {
			s.Uses(paths)
		}
	}
	return c, err
}

// collect reads the sources, but does not decode any value yet.
func collect(s Sources) *loader {
	l := newLoader(s.Base)
	l.foreign = s.Foreign
	l.warn = s.Warn
	if l.warn == nil {
		l.warn = func(string) {}
	}
	if s.File != "" {
		l.addFile(s.File, s.Input)
	}
	l.addEnvFile(s.EnvFile, s.Environ)
	l.addEnviron(s.Environ)
	l.addFlags(s.Flags)
	l.addEmbeddedTags()
	return l
}

// load implements Load. It also returns the loader, which knows the origin of each setting.
func load(s Sources) (*loader, Config, error) {
	l := collect(s)
	if s.Foreign {
		c := l.apply(s.Base, l.keys).withTLSDir()
		l.refuseMisreadings(l.tags)
		return l, c, l.err()
	}
	l.expandPort(s.Environ)
	c := l.apply(s.Base, slices.DeleteFunc(slices.Clone(l.keys), Key.IsStored)).withTLSDir()
	if s.WithoutStored {
		c = l.apply(c, storedKeys())
	} else {
		c = l.applyShared(c)
	}
	var notes []string
	c.Telemetry, notes = otlp.ReadEnviron(l.otel)
	for _, note := range notes {
		l.warn("OpenTelemetry: " + note)
	}
	c.NATS.Listen = l.narrowNATS(c.NATS)
	l.refuseMisreadings(slices.Concat(l.tags, c.Placeholders()))
	if len(l.problems) == 0 {
		l.check(c)
	}
	l.problems = append(l.problems, l.missing...)
	return l, c, l.err()
}

// origin records the source of a setting.
type origin struct {
	layer int
	name  string // name of the file or variable
	line  int    // line in the file, or 0 for the whole file
}

// Source layers, in order of increasing precedence.
const (
	layerDefault = iota
	layerFile
	layerEnvFile
	layerEnv
	layerFlag
)

// prefix returns the location to print before an error message that starts with a key.
func (o origin) prefix() string {
	switch {
	case o.layer == layerFlag:
		return "--"
	case o.line > 0:
		return fmt.Sprintf("%s:%d: ", o.name, o.line)
	case o.name != "":
		return o.name + ": "
	}
	return ""
}

// setting is the value of one key in one source.
type setting struct {
	key   Key
	value *yaml.Node
	origin
}

// originAt returns the setting's origin. If the "line" argument is not 0, it replaces the
// origin's line number.
func (s setting) originAt(line int) origin {
	if s.layer == layerFile && line > 0 {
		s.line = line
	}
	return s.origin
}

// isEmpty reports whether the value is "". An empty _file key indicates that there is no file
// to read.
func (s setting) isEmpty() bool {
	return s.value.Kind == yaml.ScalarNode && s.value.Value == ""
}

// loader collects settings and keeps the one with the highest precedence for each slot.
type loader struct {
	keys       []Key
	byPath     map[string]Key
	byEnv      map[string]Key
	file       string   // path of the configuration file, or ""
	lines      []string // lines of the file, if it is valid YAML
	settings   map[string]setting
	problems   []problem
	otel       []string  // OpenTelemetry variables; the last duplicate wins
	foreign    bool      // see Sources.Foreign
	isDocument bool      // see findBesideFile
	missing    []problem // errors for missing files, kept separately so that validation still runs
	warn       func(string)
	tags       []Misreading // the unknown YAML tags in all sources

	applying string              // Key.Path of the setting that is being applied
	found    map[string][]string // paths of the files that each setting refers to, by Key.Path
}

type problem struct {
	origin
	err error
}

func newLoader(base Config) *loader {
	l := &loader{
		keys:     Keys(base),
		byPath:   map[string]Key{},
		settings: map[string]setting{},
		found:    map[string][]string{},
	}
	for _, k := range l.keys {
		l.byPath[k.Path] = k
	}
	l.byEnv = envNames(l.keys)
	return l
}

func (l *loader) fail(at origin, format string, args ...any) {
	l.problems = append(l.problems, problem{at, fmt.Errorf(format, args...)})
}

// err joins the problems, sorted by source and line.
func (l *loader) err() error {
	slices.SortStableFunc(l.problems, func(a, b problem) int {
		return cmp.Or(cmp.Compare(a.layer, b.layer), cmp.Compare(a.line, b.line))
	})
	var all []error
	for _, p := range l.problems {
		all = append(all, fmt.Errorf("%s%w%s", p.prefix(), p.err, l.invisibleHint(p.origin)))
	}
	return errors.Join(all...)
}

// invisibleHint describes any invisible character on the line that contains an error. Such
// a character is the likely cause of the error, but the user cannot see it.
func (l *loader) invisibleHint(at origin) string {
	if at.layer != layerFile || at.line < 1 || at.line > len(l.lines) {
		return ""
	}
	if found := findInvisible(l.lines[at.line-1]); found != "" {
		return fmt.Sprintf("; line %d %s", at.line, found)
	}
	return ""
}

// add stores s, replacing any setting from an earlier layer. It is an error to set both a
// secret and its _file key in the same layer.
func (l *loader) add(s setting) {
	old, taken := l.settings[s.key.settingKey()]
	if taken && old.layer == s.layer {
		if !old.isEmpty() && !s.isEmpty() {
			l.fail(s.origin, "%s and %s are both set; remove one of them", old.key.Path, s.key.Path)
			return
		}
		if s.isEmpty() {
			return
		}
	}
	l.settings[s.key.settingKey()] = s
}

func (l *loader) addFile(path string, input io.Reader) {
	l.file = path
	text, err := readText(path, input)
	if err != nil {
		l.fail(origin{layer: layerFile}, "configuration file: %w", err)
		return
	}
	root, line, err := parseYAML(text)
	if err != nil {
		l.fail(origin{layer: layerFile, name: path, line: line}, "%w", err)
		return
	}
	if root == nil {
		return
	}
	l.lines = strings.Split(text, "\n")
	f := &fileLoader{loader: l, path: path}
	f.addRoot(root)
	l.addTags(root, "", f.originAt)
}

// readText returns the contents of a file, or those of "input" if that is not nil.
func readText(path string, input io.Reader) (string, error) {
	if input == nil {
		return textfile.Read(path)
	}
	raw, err := io.ReadAll(io.LimitReader(input, maxInputBytes+1))
	switch {
	case err != nil:
		return "", err
	case len(raw) > maxInputBytes:
		return "", fmt.Errorf("%s exceeds %d MiB", path, maxInputBytes>>20)
	case len(bytes.TrimSpace(raw)) == 0: // the command before the pipe has probably failed
		return "", fmt.Errorf("%s is empty", path)
	}
	text, err := textfile.Decode(raw)
	if err != nil {
		return "", fmt.Errorf("%s %w", path, err)
	}
	return text, nil
}

// fileLoader adds the settings of one file.
type fileLoader struct {
	*loader
	path string
}

func (f *fileLoader) originAt(line int) origin { return origin{layerFile, f.path, line} }

func (f *fileLoader) addRoot(root *yaml.Node) {
	if isNull(root) {
		return
	}
	sections := f.sectionNames()
	f.eachPair(root, "the file", func(name string, at int, value *yaml.Node) {
		switch {
		case f.byPath[name].Path != "": // a top-level list such as channels
			f.addSetting(f.byPath[name], at, value)
		case slices.Contains(sections, name):
			if !isNull(value) { // a section with every key commented out
				f.addSection(name, value)
			}
		default:
			f.fail(f.originAt(at), "unknown section %q%s", name, spell.DidYouMean(name, sections))
		}
	})
}

func (f *fileLoader) addSection(section string, node *yaml.Node) {
	f.eachPair(node, "section "+section, func(name string, at int, value *yaml.Node) {
		path := section + "." + name
		if key, ok := f.byPath[path]; ok {
			f.addSetting(key, at, value)
			return
		}
		f.fail(f.originAt(at), "unknown key %s%s", quoteKey(path), f.suggestPath(section, name))
	})
}

// eachPair calls add for each key of a mapping. It reports an error if the node is not a
// mapping or has duplicate keys.
func (f *fileLoader) eachPair(node *yaml.Node, what string, add func(name string, line int, value *yaml.Node)) {
	node = deref(node)
	if node.Kind != yaml.MappingNode {
		f.fail(f.originAt(node.Line), "%s: expected key: value pairs, found %s", what, kindName(node))
		return
	}
	first := map[string]int{}
	for i := 0; i < len(node.Content); i += 2 {
		name, line := node.Content[i].Value, node.Content[i].Line
		if before, twice := first[name]; twice {
			f.fail(f.originAt(line), "duplicate key %q (first set on line %d)", name, before)
			continue
		}
		first[name] = line
		add(name, line, node.Content[i+1])
	}
}

// variable matches ${NAME} references, which hawser does not expand.
var variable = regexp.MustCompile(`\$\{[A-Za-z_][A-Za-z0-9_]*\}`)

func (f *fileLoader) addSetting(key Key, line int, value *yaml.Node) {
	value = deref(value)
	isRealSecret := key.Type == typeSecret && !secret.IsPlaceholder(value.Value)
	if value.Kind == yaml.ScalarNode && variable.MatchString(value.Value) && !isRealSecret {
		f.fail(f.originAt(line), "%s: %s is not expanded in this file; set the environment variable %s instead",
			key.Path, variable.FindString(value.Value), key.Env)
		return
	}
	f.add(setting{key, value, f.originAt(line)})
}

// suggestPath returns a "did you mean" hint for an unknown key. It tries these candidates
// in order:
//
//   - similar keys in the same section
//   - the same name in other sections
//   - the name without its first word ("origins" for "allowed_origins")
//   - any similar key
func (f *fileLoader) suggestPath(section, name string) string {
	var siblings []string
	for _, k := range f.keys {
		if k.Section() == section {
			siblings = append(siblings, k.name())
		}
	}
	if near := spell.Nearest(name, siblings); near != "" {
		return spell.DidYouMean(section+"."+near, []string{section + "." + near})
	}
	for _, k := range f.keys {
		if k.name() == name {
			return spell.DidYouMean(k.Path, []string{k.Path})
		}
	}
	if _, rest, ok := strings.Cut(name, "_"); ok && slices.Contains(siblings, rest) {
		return spell.DidYouMean(section+"."+rest, []string{section + "." + rest})
	}
	return spell.DidYouMean(section+"."+name, keyPaths(f.keys))
}

// sectionNames returns the top-level keys in file order.
func (f *fileLoader) sectionNames() []string {
	var all []string
	for _, k := range f.keys {
		all = append(all, k.Section())
	}
	return slices.Compact(all)
}

func isNull(n *yaml.Node) bool {
	n = deref(n)
	return n.Kind == yaml.ScalarNode && n.Tag == "!!null"
}

func (l *loader) addFlags(flags map[string]string) {
	for _, path := range slices.Sorted(maps.Keys(flags)) {
		from := origin{layer: layerFlag}
		if key, ok := l.byPath[path]; ok {
			l.add(setting{key, scalarNode(flags[path]), from})
		} else {
			l.fail(from, "%s: unknown flag%s", path, spell.DidYouMean(path, keyPaths(l.keys)))
		}
	}
}

func scalarNode(text string) *yaml.Node {
	return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: text}
}

// apply returns base with the collected settings of the given keys applied.
func (l *loader) apply(base Config, keys []Key) Config {
	target := reflect.ValueOf(&base).Elem()
	for _, key := range keys {
		s, ok := l.settings[key.Path] // a _file key is stored under its secret's path
		isForeignFile := ok && l.foreign && s.key.file
		if !ok || isForeignFile {
			continue
		}
		l.applying = key.Path
		field := target.FieldByIndex(key.index)
		if err := l.set(s, field); err != nil {
			var below *lineError
			errors.As(err, &below)
			path := s.key.Path
			if item := new(itemError); errors.As(err, &item) {
				path = fmt.Sprintf("%s[%d]", path, item.index)
			}
			l.fail(s.originAt(cmp.Or(below, &lineError{}).line), "%s: %w", path, err)
			continue
		}
		l.findFiles(s, field)
	}
	return base
}

func (l *loader) set(s setting, field reflect.Value) error {
	s.value = l.removeQuotes(s, field)
	if !s.key.file {
		return decode(s.value, field)
	}
	var path string
	if err := decode(s.value, reflect.ValueOf(&path).Elem()); err != nil || path == "" {
		return err
	}
	text, err := l.readSecret(s.key.Path, path)
	field.SetString(text)
	return err
}

// check validates c and records the origin of each invalid value.
func (l *loader) check(c Config) {
	for _, bad := range c.check() {
		l.fail(l.originOf(bad), "%w", bad)
	}
}

// originOf returns the source of an invalid value.
func (l *loader) originOf(bad *KeyError) origin {
	s := l.settings[bad.settingKey()] // zero if the key has its default value
	if s.value == nil {
		return s.origin
	}
	return s.originAt(bad.line(s.value))
}

// narrowNATS returns the value of nats.listen. If a file gives only a port, and nothing gives credentials,
// the server listens on loopback. The file of the container image thus also suits nodes without NATS backends.
func (l *loader) narrowNATS(n NATS) string {
	s := l.settings["nats.listen"]
	lacksCredentials := n.URL == "" && n.User == "" && n.Token == ""
	if !lacksCredentials || s.layer != layerFile || !strings.HasPrefix(n.Listen, ":") {
		return n.Listen
	}
	local := "127.0.0.1" + n.Listen
	l.warn(fmt.Sprintf("nats.listen %s: NATS has no credentials, so it listens only on %s; "+
		"if your backends use NATS, set nats.token", n.Listen, local))
	return local
}
