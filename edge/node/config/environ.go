package config

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"hawser/edge/observe/otlp"
	"hawser/proto/support/spell"
	"hawser/proto/textfile"
)

// serviceLink matches the variables that Kubernetes puts into every container
// for a Service named hawser or hawser-*; they are not meant for us.
// https://kubernetes.io/docs/concepts/services-networking/service/#environment-variables
var serviceLink = regexp.MustCompile(`^HAWSER_([A-Z0-9_]+_)?(SERVICE_HOST=.*|SERVICE_PORT(_[A-Z0-9_]+)?=.*|PORT(_[0-9]+_(TCP|UDP|SCTP))?=[a-z]+://.*|PORT_[0-9]+_(TCP|UDP|SCTP)_(PROTO|PORT|ADDR)=.*)$`)

func (l *loader) addEnviron(environ []string) {
	for _, entry := range slices.Sorted(slices.Values(environ)) {
		name, _, _ := strings.Cut(entry, "=")
		l.addVariable(entry, origin{layer: layerEnv, name: name})
	}
}

// addVariable adds a NAME=value, if it is a setting.
func (l *loader) addVariable(entry string, from origin) {
	name, value, _ := strings.Cut(entry, "=")
	if strings.HasPrefix(name, otlp.Prefix) {
		l.otel = append(l.otel, entry)
		return
	}
	if key, ok := l.byEnv[name]; ok && value != "" {
		l.add(setting{key, scalar(value), from})
	} else if meant, slip := slipOf(entry, l.byEnv); slip {
		l.fail(from, "unknown environment variable%s", spell.DidYouMean(meant, []string{meant}))
	}
}

func envNames(keys []Key) map[string]Key {
	byEnv := map[string]Key{}
	for _, k := range keys {
		byEnv[k.Env] = k
	}
	return byEnv
}

// isForeign reports whether a NAME=value of the environment is neither a
// setting nor a variable of another command.
func isForeign(entry string, byEnv map[string]Key) bool {
	name, value, _ := strings.Cut(entry, "=")
	if !strings.HasPrefix(name, envPrefix) || value == "" || serviceLink.MatchString(entry) {
		return false
	}
	_, known := byEnv[name]
	return !known && name != FileEnv && !slices.Contains(adminEnvs, name)
}

// slipOf reports whether a variable that is no setting must have been meant as
// one, and as which; "" when that is not clear. It looks like one when it is
// misspelt, begins with a section, or only lacks its section. Images, platforms
// and applications have variables of their own, such as HAWSER_VERSION or
// HAWSER_URL: a single word is one of those.
func slipOf(entry string, byEnv map[string]Key) (meant string, slip bool) {
	if !isForeign(entry, byEnv) {
		return "", false
	}
	name, _, _ := strings.Cut(entry, "=")
	word := strings.TrimPrefix(name, envPrefix)
	words := []string{strings.TrimPrefix(FileEnv, envPrefix)}
	section := false
	for _, env := range slices.Sorted(maps.Keys(byEnv)) {
		key := byEnv[env]
		if strings.Contains(word, "_") && key.name() == strings.ToLower(word) {
			return env, true
		}
		section = section || strings.HasPrefix(word, strings.ToUpper(key.Section())+"_")
		words = append(words, strings.TrimPrefix(env, envPrefix))
	}
	if near := spell.Nearest(word, words); near != "" {
		return envPrefix + near, true
	}
	return "", section
}

// EnvironWarnings names the variables that begin with HAWSER_ and are taken to
// be another program's, for the log at start and for config check.
func EnvironWarnings(environ []string) []string {
	byEnv := envNames(Keys(Default()))
	var ignored []string
	for _, entry := range slices.Sorted(slices.Values(environ)) {
		if _, slip := slipOf(entry, byEnv); !slip && isForeign(entry, byEnv) {
			name, _, _ := strings.Cut(entry, "=")
			ignored = append(ignored, strings.Trim(strconv.Quote(name), `"`)) // for a terminal
		}
	}
	if len(ignored) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("environment: %s: no setting has this name, so it is ignored; hawser config doc lists them all", strings.Join(ignored, ", "))}
}

// EnvFile is the file of variables that belongs to a configuration file: beside
// it, in the format of systemd's EnvironmentFile=. It has what differs from node
// to node. hawser.service gives it to the process as well; read here, it also
// counts for a command in a shell, and is read again by a reload.
func EnvFile(config string) string {
	if config == "" {
		return ""
	}
	return filepath.Join(filepath.Dir(config), "node.env")
}

// WithoutEnvFile is environ without what the file at path has put into it, so
// that the file counts when it changes later.
func WithoutEnvFile(environ []string, path string) []string {
	text, err := textfile.Read(path)
	if path == "" || err != nil {
		return environ
	}
	own := slices.Clone(environ)
	for _, v := range parseEnvFile(text) {
		own = slices.DeleteFunc(own, func(entry string) bool {
			return strings.HasPrefix(v.Name, envPrefix) && entry == v.Name+"="+v.Value
		})
	}
	return own
}

// addEnvFile adds the settings of an environment file, if there is one.
func (l *loader) addEnvFile(path string) {
	if path == "" {
		return
	}
	text, err := textfile.Read(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return
	case errors.Is(err, fs.ErrPermission):
		l.warn(path + ": not allowed to read it: what it sets may be missing, and changes need a restart")
		return
	case err != nil:
		l.fail(origin{layer: layerEnvFile}, "%w", err)
		return
	}
	last := map[string]assignment{} // of two, the second counts, as in systemd
	for _, v := range parseEnvFile(text) {
		last[v.Name] = v
	}
	for _, v := range last {
		l.addVariable(v.Name+"="+v.Value, origin{layer: layerEnvFile, name: path, line: v.Line})
	}
}
