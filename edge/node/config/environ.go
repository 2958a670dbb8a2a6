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

// serviceLink matches the variables that Kubernetes adds to every container for a Service
// named hawser or hawser-*. They are not hawser settings. See
// https://kubernetes.io/docs/concepts/services-networking/service/#environment-variables.
var serviceLink = regexp.MustCompile(`^HAWSER_([A-Z0-9_]+_)?(SERVICE_HOST=.*|SERVICE_PORT(_[A-Z0-9_]+)?=.*|PORT(_[0-9]+_(TCP|UDP|SCTP))?=[a-z]+://.*|PORT_[0-9]+_(TCP|UDP|SCTP)_(PROTO|PORT|ADDR)=.*)$`)

func (l *loader) addEnviron(environ []string) {
	for _, entry := range slices.Sorted(slices.Values(environ)) {
		name, _, _ := strings.Cut(entry, "=")
		l.addVariable(entry, origin{layer: layerEnv, name: name})
	}
}

// addVariable adds an entry of the form NAME=value if NAME is a setting.
func (l *loader) addVariable(entry string, from origin) {
	name, value, _ := strings.Cut(entry, "=")
	if strings.HasPrefix(name, otlp.Prefix) {
		l.otel = append(l.otel, entry)
		return
	}
	if key, ok := l.byEnv[name]; ok && value != "" {
		l.add(setting{key, scalarNode(value), from})
	} else if meant, typo := detectTypo(entry, l.byEnv); typo {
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

// isForeign reports whether an environment entry has the HAWSER_ prefix but is not used by
// any hawser command.
func isForeign(entry string, byEnv map[string]Key) bool {
	name, value, _ := strings.Cut(entry, "=")
	if !strings.HasPrefix(name, envPrefix) || value == "" || serviceLink.MatchString(entry) {
		return false
	}
	_, known := byEnv[name]
	return !known && name != FileEnv && !slices.Contains(adminEnvs, name)
}

// detectTypo reports whether an unknown variable was probably meant as a setting. It also
// returns the name of that setting, or "" if the name is unclear. A variable counts as a
// typo in these cases:
//
//   - It is similar to a known name.
//   - It starts with a section name.
//   - It is a known name without its section.
//
// Other variables, such as HAWSER_VERSION or HAWSER_URL, are assumed to belong to a
// container image, a platform or an application.
func detectTypo(entry string, byEnv map[string]Key) (meant string, typo bool) {
	if !isForeign(entry, byEnv) {
		return "", false
	}
	name, _, _ := strings.Cut(entry, "=")
	word := strings.TrimPrefix(name, envPrefix)
	words := []string{strings.TrimPrefix(FileEnv, envPrefix)}
	section := false
	for _, env := range slices.Sorted(maps.Keys(byEnv)) {
		key := byEnv[env]
		// Applications use names such as HAWSER_API_KEY and HAWSER_TOKEN_SECRET for their own purposes.
		if strings.Contains(word, "_") && key.name() == strings.ToLower(word) && !key.hasCommonName() {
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

// EnvironWarnings returns a warning that lists the ignored variables with the HAWSER_
// prefix. The node logs it at startup, and `hawser config check` prints it.
func EnvironWarnings(environ []string) []string {
	byEnv := envNames(Keys(Default()))
	var ignored []string
	for _, entry := range slices.Sorted(slices.Values(environ)) {
		if _, typo := detectTypo(entry, byEnv); !typo && isForeign(entry, byEnv) {
			name, _, _ := strings.Cut(entry, "=")
			ignored = append(ignored, strings.Trim(strconv.Quote(name), `"`)) // escape control characters
		}
	}
	if len(ignored) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("environment: ignoring %s: no such setting; run \"hawser config doc\" to list all settings", strings.Join(ignored, ", "))}
}

// EnvFile returns the path of node.env, the environment file in the same directory as the
// configuration file. The node.env file contains the settings that differ between nodes, in
// the format of systemd's EnvironmentFile=. The systemd unit hawser.service passes the
// file's variables to the process. hawser also reads the file itself, so that the settings
// apply to reloads and to commands that are run from a shell.
func EnvFile(config string) string {
	if config == "" {
		return ""
	}
	return filepath.Join(filepath.Dir(config), "node.env")
}

// envFileMark is the entry with which WithoutEnvFile marks its result. It is passed to the next
// binary in an in-place upgrade.
const envFileMark = "_HAWSER_ENV_FILE=removed"

// WithoutEnvFile returns environ without the HAWSER_ settings that came from the file at
// path. Otherwise those variables would override later changes to the file. The variables can be
// recognized only until the file changes, so the result is marked, and a marked environment is
// returned unchanged.
func WithoutEnvFile(environ []string, path string) []string {
	text, err := textfile.Read(path)
	if path == "" || err != nil || slices.Contains(environ, envFileMark) {
		return environ
	}
	own := slices.Clone(environ)
	for _, v := range parseEnvFile(text) {
		own = slices.DeleteFunc(own, func(entry string) bool {
			return strings.HasPrefix(v.Name, envPrefix) && v.Name != FileEnv && entry == v.Name+"="+v.Value
		})
	}
	return append(own, envFileMark)
}

// addEnvFile adds the settings from an environment file, if the file exists. The file may be
// unreadable only if environ can still contain its settings.
func (l *loader) addEnvFile(path string, environ []string) {
	if path == "" {
		return
	}
	text, err := textfile.Read(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return
	case errors.Is(err, fs.ErrPermission) && !slices.Contains(environ, envFileMark):
		l.warn(path + ": permission denied; the settings in this file may not be applied, and changes to the file require a restart")
		return
	case err != nil:
		l.fail(origin{layer: layerEnvFile}, "%w", err)
		return
	}
	last := map[string]assignment{} // the last assignment wins, as in systemd
	for _, v := range parseEnvFile(text) {
		last[v.Name] = v
		if mistake := v.describeMistake(text); mistake != "" {
			l.warn(fmt.Sprintf("%s:%d: %s", path, v.Line, mistake))
		}
	}
	for _, v := range last {
		l.addVariable(v.Name+"="+v.Value, origin{layer: layerEnvFile, name: path, line: v.Line})
	}
}
