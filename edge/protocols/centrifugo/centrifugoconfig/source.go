package centrifugoconfig

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"
)

// source holds the settings of a Centrifugo configuration by their paths, such as
// "channel.namespaces[0].name". Like Centrifugo, it ignores the case of keys, and accepts numbers
// and booleans in quotes.
type source struct {
	values map[string]any
	counts map[string]int // the length of each list of objects
	read   map[string]bool
	isV6   bool
	errs   []error
}

// sections lists keys that are objects only since version 6.
var sections = []string{"client", "channel", "rpc", "http_api", "http_server", "engine", "admin", "log", "websocket", "health", "prometheus"}

func parse(text []byte) (*source, error) {
	var root map[string]any
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	if err := decoder.Decode(&root); err != nil || root == nil || !json.Valid(text) {
		where := ""
		if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
			where = fmt.Sprintf(" (line %d)", 1+bytes.Count(text[:min(int(syntax.Offset), len(text))], []byte("\n")))
		}
		return nil, fmt.Errorf("the file is not a valid JSON object%s; convert YAML or TOML to JSON first", where)
	}
	s := &source{values: map[string]any{}, counts: map[string]int{}, read: map[string]bool{}}
	for key, value := range root {
		_, isObject := value.(map[string]any)
		section, _, isNested := strings.Cut(strings.ToLower(key), ".")
		s.isV6 = s.isV6 || (isObject || isNested) && slices.Contains(sections, section)
		s.add(strings.ToLower(key), value)
	}
	return s, nil
}

func (s *source) add(path string, value any) {
	switch v := value.(type) {
	case nil:
		return
	case map[string]any:
		for key, member := range v {
			s.add(path+"."+strings.ToLower(key), member)
		}
		return
	case []any:
		if !slices.ContainsFunc(v, func(item any) bool { _, isObject := item.(map[string]any); return !isObject }) {
			s.counts[path] = len(v)
			for i, item := range v {
				s.add(fmt.Sprintf("%s[%d]", path, i), item)
			}
			return
		}
	}
	if s.values[path] != nil {
		s.fail(path, "set only once")
	}
	s.values[path] = value
}

func (s *source) fail(path, want string) {
	s.errs = append(s.errs, fmt.Errorf("%q must be %s", path, want))
}

// path selects the name that a setting has in the file's version.
func (s *source) path(v6, v5 string) string {
	if s.isV6 {
		return v6
	}
	return v5
}

func (s *source) text(path string) string {
	s.read[path] = true
	if _, isList := s.values[path].([]any); isList || s.counts[path] > 0 || len(s.under(path+".")) > 0 {
		s.fail(path, "a single value")
	} else if v := s.values[path]; v != nil {
		return fmt.Sprint(v)
	}
	return ""
}

func convert[T any](s *source, path, want string, parse func(string) (T, error)) (value T) {
	if text := s.text(path); text != "" {
		var err error
		if value, err = parse(text); err != nil {
			s.fail(path, want)
		}
	}
	return value
}

func (s *source) flag(path string) bool  { return convert(s, path, "true or false", strconv.ParseBool) }
func (s *source) number(path string) int { return convert(s, path, "a whole number", strconv.Atoi) }

func (s *source) duration(path string) time.Duration {
	return convert(s, path, `a duration such as "30s"`, time.ParseDuration)
}

func (s *source) list(path string) (all []string) {
	items, isList := s.values[path].([]any)
	if !isList {
		return strings.Fields(s.text(path))
	}
	s.read[path] = true
	for _, item := range items {
		all = append(all, fmt.Sprint(item))
	}
	return all
}

// items returns the prefix of the paths in each item of a list of objects.
func (s *source) items(path string) (prefixes []string) {
	if s.isSet(path) || len(s.under(path+".")) > 0 {
		s.fail(path, "a list of objects")
	}
	for i := range s.counts[path] {
		prefixes = append(prefixes, fmt.Sprintf("%s[%d].", path, i))
	}
	return prefixes
}

// under returns the sorted paths that start with the prefix.
func (s *source) under(prefix string) (paths []string) {
	for path := range s.values {
		if strings.HasPrefix(path, prefix) {
			paths = append(paths, path)
		}
	}
	slices.Sort(paths)
	return paths
}

func (s *source) isSet(path string) bool {
	v := s.values[path]
	return v != nil && v != false && v != "" && v != "0s" && v != json.Number("0")
}

// unread returns the settings that have an effect and that nothing has asked for.
func (s *source) unread() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.values)), func(path string) bool {
		for i, r := range path {
			if r == '.' && s.values[path[:i]+".enabled"] == false {
				return true
			}
		}
		return s.read[path] || !s.isSet(path)
	})
}
