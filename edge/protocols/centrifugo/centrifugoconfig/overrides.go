package centrifugoconfig

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// This file applies the flags and the variables, which override the file in that order of precedence.
// The rules are those of main.go in Centrifugo 5.4.9 and of internal/config in Centrifugo 6.9.1.

const (
	variablePrefix = "CENTRIFUGO_"
	customPrefix   = variablePrefix + "VAR_" // for references in the values of version 6

	unresolvedReference = `refers to a variable that is not set; define that variable in the environment file, ` +
		`or write a literal "$" as "$$" in a Compose file and within single quotes in an environment file`
)

var pathToName = strings.NewReplacer(".", "_", "-", "_")

// namedLists are the lists whose items have variables of their own in version 6.
var namedLists = []string{"channel.namespaces", "rpc.namespaces", "proxies", "consumers"}

// variableOf returns the name of a setting's variable, or "" if it has none.
func (s *source) variableOf(path string) string {
	if end := strings.LastIndex(path, "]."); end >= 0 {
		item, isNamed := s.itemNames[path[:end+2]]
		if !isNamed {
			return ""
		}
		path = item + "." + path[end+2:]
	}
	return variablePrefix + strings.ToUpper(pathToName.Replace(path))
}

// takeVariable returns the value of a setting's variable on the first call, and "" on later calls.
// Looking variables up by path avoids a copy of Centrifugo's list of settings.
func (s *source) takeVariable(path string) string {
	name := s.variableOf(path)
	v, found := s.unused[name]
	delete(s.unused, name)
	if !found || s.origins[path] != "" {
		return ""
	}
	if v.isUnresolved {
		s.errs = append(s.errs, fmt.Errorf("%s %s", name, unresolvedReference))
		return ""
	}
	s.origins[path] = name
	return v.value
}

// value returns a setting that is not a list of objects, or nil.
func (s *source) value(path string) any {
	if text := s.takeVariable(path); text != "" {
		s.values[path] = text
	}
	return s.values[path]
}

func (s *source) applyFlags(flags map[string]string) {
	server := s.path("http_server.", "")
	short := map[string]string{"p": server + "port", "a": server + "address"}
	for name, value := range flags {
		if path := cmp.Or(short[name], name); name != "c" && name != "config" {
			s.values[path], s.origins[path] = value, "--"+path
		}
	}
}

// takeJSON returns the text of a list or a map in JSON. Version 5 also accepts such a text in the file.
func (s *source) takeJSON(path string) string {
	text := s.takeVariable(path)
	if inFile, isText := s.values[path].(string); isText && !s.isV6 {
		delete(s.values, path)
		return cmp.Or(text, inFile)
	}
	return text
}

func (s *source) removeUnder(prefix string) {
	maps.DeleteFunc(s.values, func(path string, _ any) bool { return strings.HasPrefix(path, prefix) })
	maps.DeleteFunc(s.counts, func(path string, _ int) bool { return strings.HasPrefix(path, prefix) })
}

// overrideList applies the variable of a list of objects.
func (s *source) overrideList(path string) {
	text, isNamed := s.takeJSON(path), s.isV6 && slices.Contains(namedLists, path)
	var items []map[string]any
	switch isArray := strings.HasPrefix(text, "[") && strings.HasSuffix(text, "]"); {
	case text == "":
	case isNamed && !isArray: // names to append
		for name := range strings.SplitSeq(text, " ") {
			s.values[fmt.Sprintf("%s[%d].name", path, s.counts[path])] = name
			s.counts[path]++
		}
	case unmarshalJSON(text, &items):
		s.replaceItems(path, items, isNamed)
	default:
		s.fail(path, "a JSON list of objects")
	}
	if !isNamed {
		return
	}
	for i := range s.counts[path] {
		if prefix := fmt.Sprintf("%s[%d].", path, i); s.itemNames[prefix] == "" {
			s.itemNames[prefix] = fmt.Sprint(path, ".", s.values[prefix+"name"])
		}
	}
}

// replaceItems replaces a list of the file. Version 6 decodes its named lists into the items of the
// file, so an item inherits the other options of the file's item at the same index.
func (s *source) replaceItems(path string, items []map[string]any, inherits bool) {
	for i := range s.counts[path] {
		if !inherits || i >= len(items) {
			s.removeUnder(fmt.Sprintf("%s[%d].", path, i))
		}
	}
	added := newSource(&input{}, s.isV6)
	for i, item := range items {
		added.add(fmt.Sprintf("%s[%d]", path, i), item)
	}
	maps.Copy(s.values, added.values)
	maps.Copy(s.counts, added.counts)
	s.counts[path], s.errs = len(items), append(s.errs, added.errs...)
}

var customReference = regexp.MustCompile(`\$\{` + customPrefix + `[^}]+}`)

// textMap returns a map of strings. Version 6 also accepts a list of keys and values.
func (s *source) textMap(path string) map[string]string {
	all := map[string]string{}
	if text := s.takeJSON(path); text != "" {
		s.removeUnder(path + ".")
		s.removeUnder(path + "[")
		delete(s.counts, path)
		var members map[string]string
		if !unmarshalJSON(text, &members) {
			s.fail(path, "a JSON object of strings")
		}
		for key, value := range members {
			s.values[path+"."+key] = value
		}
	}
	for _, member := range s.under(path + ".") {
		all[strings.TrimPrefix(member, path+".")], s.read[member] = s.expand(path, fmt.Sprint(s.values[member])), true
	}
	for i := range s.counts[path] {
		all[s.text(fmt.Sprintf("%s[%d].key", path, i))] = s.text(fmt.Sprintf("%s[%d].value", path, i))
	}
	return all
}

// expand replaces the references to custom variables in a setting's value, as Centrifugo 6.11 does in
// every string.
func (s *source) expand(path, text string) string {
	if !s.isV6 {
		return text
	}
	return customReference.ReplaceAllStringFunc(text, func(match string) string {
		if v, found := s.unused[match[2:len(match)-1]]; found && !v.isUnresolved {
			return v.value
		}
		s.undefined[path] = match
		return match
	})
}

// blockUndefined adds a note for each setting that still has a reference to a custom variable.
func (t *translation) blockUndefined() {
	for _, path := range slices.Sorted(maps.Keys(t.undefined)) {
		t.block(path, escape(t.undefined[path])+" is not set; set that variable, and translate again")
	}
}

// unusedVariables returns the sorted names of the variables that nothing has asked for.
func (s *source) unusedVariables() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.unused)), func(name string) bool {
		v := s.unused[name]
		mayHaveEffect := v.isUnresolved || hasEffect(v.value)
		return strings.HasPrefix(name, customPrefix) || !mayHaveEffect
	})
}
