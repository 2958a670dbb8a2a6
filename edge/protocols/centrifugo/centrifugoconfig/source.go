package centrifugoconfig

import (
	"cmp"
	"encoding/json"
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
	values    map[string]any    // call value instead of reading this map, so that variables apply
	counts    map[string]int    // the length of each list of objects
	unused    variables         // the variables that no setting has taken yet
	origins   map[string]string // the variable or the flag that has set a path
	itemNames map[string]string // for example, "channel.namespaces.chat" for "channel.namespaces[0]."
	undefined map[string]string // a reference to a custom variable that is not set, by the path of its setting
	read      map[string]bool
	isV6      bool
	isYAML    bool
	errs      []error
}

func newSource(in *input, isV6 bool) *source {
	s := &source{
		values:    map[string]any{},
		counts:    map[string]int{},
		unused:    maps.Clone(in.variables),
		origins:   map[string]string{},
		itemNames: map[string]string{},
		undefined: map[string]string{},
		read:      map[string]bool{},
		isV6:      isV6,
		isYAML:    in.isYAML,
	}
	for key, value := range in.root {
		s.add(strings.ToLower(key), value)
	}
	s.applyFlags(in.flags)
	return s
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
	case map[any]any: // a YAML mapping with a key that is not a string
		for key, member := range v {
			s.add(path+"."+strings.ToLower(fmt.Sprint(key)), member)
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
	s.errs = append(s.errs, fmt.Errorf("%q must be %s", s.nameOf(path), want))
}

// nameOf returns the name under which the user has set a setting.
func (s *source) nameOf(path string) string { return cmp.Or(s.origins[path], path) }

// path selects the name that a setting has in the file's version.
func (s *source) path(v6, v5 string) string {
	if s.isV6 {
		return v6
	}
	return v5
}

func (s *source) text(path string) string {
	s.read[path] = true
	if _, isList := s.value(path).([]any); isList || s.counts[path] > 0 || len(s.under(path+".")) > 0 {
		s.fail(path, "a single value")
	} else if v := s.values[path]; v != nil {
		return s.expand(path, formatScalar(v))
	}
	return ""
}

// formatScalar converts a value to text as Centrifugo does. A long number without quotes, such as a secret
// of 40 digits, is rounded.
func formatScalar(value any) string {
	if text, isJSON := value.(json.Number); isJSON {
		value, _ = text.Float64() // the decoder has checked the syntax
	}
	if number, isFloat := value.(float64); isFloat {
		return strconv.FormatFloat(number, 'f', -1, 64)
	}
	return fmt.Sprint(value)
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

// yamlBooleans are the additional booleans of the YAML library in version 5.
var yamlBooleans = map[string]bool{"y": true, "yes": true, "on": true, "n": false, "no": false, "off": false}

func (s *source) flag(path string) bool {
	return convert(s, path, "true or false", func(text string) (bool, error) {
		if value, found := yamlBooleans[strings.ToLower(text)]; found && s.isYAML && !s.isV6 && s.origins[path] == "" {
			return value, nil
		}
		return strconv.ParseBool(text)
	})
}

func (s *source) number(path string) int {
	return convert(s, path, "a whole number", func(text string) (int, error) {
		n, err := strconv.ParseInt(text, 0, 0)
		return int(n), err
	})
}

func (s *source) duration(path string) time.Duration {
	return convert(s, path, `a duration such as "30s"`, time.ParseDuration)
}

func (s *source) list(path string) (all []string) {
	items, isList := s.value(path).([]any)
	if !isList {
		text := s.text(path)
		if s.isV6 && s.origins[path] == "" && text != "" { // version 6 splits only variables
			return []string{text}
		}
		return strings.Fields(text)
	}
	s.read[path] = true
	for _, item := range items {
		all = append(all, s.expand(path, fmt.Sprint(item)))
	}
	return all
}

// items returns the prefix of the paths in each item of a list of objects.
func (s *source) items(path string) (prefixes []string) {
	s.overrideList(path)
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

// ignore accepts any value of a setting without a note.
func (s *source) ignore(path string) {
	s.takeVariable(path)
	s.read[path] = true
}

func (s *source) isSet(path string) bool { return hasEffect(s.value(path)) }

func hasEffect(value any) bool {
	return value != nil && !slices.Contains([]string{"", "false", "False", "FALSE", "0", "0s"}, fmt.Sprint(value))
}

// unread returns the settings that have an effect and that nothing has asked for.
func (s *source) unread() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.values)), func(path string) bool {
		for i, r := range path {
			if enabled := path[:i] + ".enabled"; r == '.' && s.values[enabled] != nil && !s.isSet(enabled) {
				return true
			}
		}
		return s.read[path] || !s.isSet(path)
	})
}
