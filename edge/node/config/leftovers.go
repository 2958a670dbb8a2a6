package config

import (
	"encoding/json"
	"os"
	"reflect"
	"strings"

	"go.yaml.in/yaml/v3"
)

// This file handles syntax that another tool has left in a value. A list of variables in Docker
// Compose and "docker run --env-file", for example, keep the quotes that a shell would remove.

// Unquote returns text without the pair of quotes that encloses it, if there is one.
func Unquote(text string) string {
	trimmed := strings.TrimSpace(text)
	for _, pair := range [][2]string{{`"`, `"`}, {`'`, `'`}, {"“", "”"}, {"‘", "’"}} {
		inner, opened := strings.CutPrefix(trimmed, pair[0])
		inner, closed := strings.CutSuffix(inner, pair[1])
		if opened && closed {
			return inner
		}
	}
	return text
}

// isBracketed reports whether text is written like a JSON list.
func isBracketed(text string) bool {
	return strings.HasPrefix(text, "[") && strings.HasSuffix(text, "]")
}

// splitList splits a list that is separated by commas, and drops empty items.
func splitList(text string) (items []string) {
	for item := range strings.SplitSeq(text, ",") {
		if item = strings.TrimSpace(item); item != "" {
			items = append(items, item)
		}
	}
	return items
}

// parseList is like splitList, but also accepts quotes and brackets around the list, and quotes
// around its items.
func parseList(text string) (items []string) {
	text = strings.TrimSpace(text)
	if inner := Unquote(text); inner != text && (isBracketed(inner) || !strings.Contains(inner, text[:1])) { // not "a","b"
		text = inner
	}
	if json.Unmarshal([]byte(text), &items) == nil && items != nil {
		return items
	}
	if isBracketed(text) {
		text = text[1 : len(text)-1]
	}
	return mapItems(splitList(text), Unquote)
}

// removeQuotes returns the value of an environment variable or a flag without its quotes. It keeps
// the quotes, and warns about them, if they may be part of a value that works.
func (l *loader) removeQuotes(s setting, field reflect.Value) *yaml.Node {
	if s.layer <= layerFile {
		return s.value
	}
	text := s.value.Value
	bare := Unquote(text)
	isSecret := !s.key.file && (s.key.Type == typeSecret || s.key.Path == "nats.user") || field.Type() == reflect.TypeFor[[]Secret]()
	switch {
	case isSecret && bare == "" && text != "": // anyone could guess this secret
		l.warn(s.prefix() + s.key.Path + ": the value consists only of quotes, so it is treated as empty")
		return scalarNode("")
	case isSecret && bare != text:
		l.warn(s.prefix() + s.key.Path + ": the value is enclosed in quotes, which are treated as part of it; remove them unless the other side uses them too")
	case isSecret, bare == text, s.key.Type == typeList: // decodeList handles lists
	case s.key.Type == typePath && pathExists(text):
		l.warn(s.prefix() + s.key.Path + ": the value is enclosed in quotes, which are treated as part of the path because that path exists")
	default:
		return scalarNode(bare)
	}
	return s.value
}

func pathExists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}
