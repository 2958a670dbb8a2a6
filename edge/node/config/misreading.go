package config

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"hawser/proto/support/secret"
	"hawser/proto/textfile"
)

// A Misreading is a value that does not mean what its author intended: a placeholder in place of a
// secret, or a value that YAML takes for a tag. A node never runs with either.
type Misreading struct {
	Key   string // such as pusher.apps[0].secret
	IsTag bool

	origin  origin // set only for a tag
	problem string // set only for a placeholder
}

const tagProblem = "starts with !, so YAML reads an unknown tag instead of the value; put the value in quotes"

// String describes the mistake. It omits the value, which may be a secret.
func (m Misreading) String() string {
	if m.IsTag {
		return m.Key + " " + tagProblem
	}
	return m.Key + " " + m.problem
}

// Placeholders returns the placeholders among the secrets of c. It reads the files that hold secrets.
func (c Config) Placeholders() []Misreading {
	c, _ = c.replaceTextFiles(textfile.Read) // CheckFiles reports an unreadable file
	return findPlaceholders(reflect.ValueOf(c), "")
}

// errPlaceholder marks a version of the stored settings that a node refuses to apply. The leader stores no
// new version with a placeholder, but the history of the settings may contain one.
var errPlaceholder = errors.New(`replace the secret with "hawser config apply"`)

// checkStoredSecrets returns an error if a stored key of c holds a placeholder.
func (c Config) checkStoredSecrets() error {
	if found := Default().WithSharedOf(c).Placeholders(); len(found) > 0 {
		return fmt.Errorf("%s; %w", found[0], errPlaceholder)
	}
	return nil
}

func findPlaceholders(v reflect.Value, key string) (all []Misreading) {
	switch {
	case v.Type() == reflect.TypeFor[Secret]() && secret.IsPlaceholder(v.String()):
		return []Misreading{{Key: key, problem: secret.PlaceholderProblem(v.String())}}
	case v.Kind() == reflect.Slice:
		for i := range v.Len() {
			all = append(all, findPlaceholders(v.Index(i), fmt.Sprintf("%s[%d]", key, i))...)
		}
	case v.Kind() == reflect.Struct:
		for i, name := range keysOf(v.Type()) {
			all = append(all, findPlaceholders(v.Field(i), joinKey(key, name))...)
		}
	}
	return all
}

func joinKey(parent, name string) string { return strings.TrimPrefix(parent+"."+name, ".") }

// refuseMisreadings reports an error for each misreading.
func (l *loader) refuseMisreadings(all []Misreading) {
	for _, m := range all {
		if !m.IsTag {
			m.origin = l.originOf(&KeyError{Key: m.Key})
		}
		l.fail(m.origin, "%s", m)
	}
}

// standardTags are the tags that YAML itself defines.
var standardTags = []string{
	"!!str", "!!int", "!!float", "!!bool", "!!null", "!!map", "!!seq", "!!binary", "!!timestamp", "!!merge",
}

// visitUnknownTags calls visit for each node below n whose tag is not a standard one.
func visitUnknownTags(n *yaml.Node, key string, visit func(n *yaml.Node, key string)) {
	if n.Style&yaml.TaggedStyle != 0 && !slices.Contains(standardTags, n.ShortTag()) {
		visit(n, key)
	}
	for i, child := range n.Content {
		switch n.Kind {
		case yaml.MappingNode:
			name, _, _ := strings.Cut(n.Content[i-i%2].Value, ":") // see quoteKey
			visitUnknownTags(child, joinKey(key, name), visit)
		case yaml.SequenceNode:
			visitUnknownTags(child, fmt.Sprintf("%s[%d]", key, i), visit)
		default:
			visitUnknownTags(child, key, visit)
		}
	}
}

func describeTag(key string) Misreading {
	if key == "" {
		key = "the text"
	}
	return Misreading{Key: key, IsTag: true}
}

// CheckYAMLTags returns an error if a document has an unknown tag.
func CheckYAMLTags(document *yaml.Node) (err error) {
	visitUnknownTags(document, "", func(n *yaml.Node, key string) {
		if err == nil {
			err = fmt.Errorf("line %d: %s", n.Line, describeTag(key))
		}
	})
	return err
}

// addTags records the unknown tags below a node.
func (l *loader) addTags(root *yaml.Node, key string, originAt func(line int) origin) {
	visitUnknownTags(root, key, func(n *yaml.Node, key string) {
		tag := describeTag(key)
		tag.origin = originAt(n.Line)
		l.tags = append(l.tags, tag)
	})
}

// addEmbeddedTags records the unknown tags in the lists that are given as YAML in a string.
func (l *loader) addEmbeddedTags() {
	for _, k := range l.keys {
		s := l.settings[k.Path]
		if k.Type != typeRules || s.value == nil || s.value.Kind != yaml.ScalarNode {
			continue
		}
		if list, ok := parseEmbedded(scalarNode(Unquote(s.value.Value))); ok {
			l.addTags(list, k.Path, func(int) origin { return s.origin })
		}
	}
}
