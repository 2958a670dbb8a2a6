package config

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"hawser/cluster/membership"
	"hawser/proto/support/secret"
	"hawser/proto/textfile"
)

// A Misreading is a value that does not mean what its author intended: a placeholder in place of a
// secret, or a value that YAML takes for a tag. Releases up to 0.6.0 accepted both, so Load refuses a
// misreading only if the node does not already run with it.
type Misreading struct {
	Key   string // such as pusher.apps[0].secret
	ID    string // identifies the key and the value, regardless of their position in a list
	IsTag bool

	origin  origin // set only for a tag
	problem string // set only for a placeholder
}

// MisreadingsFile lists the IDs of the misreadings that a node runs with. It is in node.data_dir, and
// exists only while there are any.
const MisreadingsFile = "tolerated-settings"

// firstStrictMinorVersion is that of the first release that refuses misreadings.
const firstStrictMinorVersion = 7

const tagProblem = "starts with !, so YAML reads an unknown tag instead of the value; put the value in quotes"

// String describes the mistake. It omits the value, which may be a secret.
func (m Misreading) String() string {
	if m.IsTag {
		return m.Key + " " + tagProblem
	}
	return m.Key + " " + m.problem
}

var listIndex = regexp.MustCompile(`\[\d+\]`)

func misreadingID(key, value string) string {
	return fmt.Sprintf("%x", sha256.Sum256([]byte(listIndex.ReplaceAllString(key, "")+"\x00"+value)))
}

// MisreadingIDs returns the sorted IDs without duplicates.
func MisreadingIDs(all []Misreading) []string {
	return slices.Compact(slices.Sorted(slices.Values(mapItems(all, func(m Misreading) string { return m.ID }))))
}

// Misreadings returns the unknown tags in the sources of c, and the placeholders among its secrets. It reads
// the files that hold secrets.
func (c Config) Misreadings() []Misreading {
	c, _ = c.replaceTextFiles(textfile.Read) // CheckFiles reports an unreadable file
	return slices.Concat(c.UnknownTags, findPlaceholders(reflect.ValueOf(c), ""))
}

func findPlaceholders(v reflect.Value, key string) (all []Misreading) {
	switch {
	case v.Type() == reflect.TypeFor[Secret]() && secret.IsPlaceholder(v.String()):
		return []Misreading{{Key: key, ID: misreadingID(key, v.String()), problem: secret.PlaceholderProblem(v.String())}}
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

func (c Config) misreadingWarnings() []string { return mapItems(c.Misreadings(), Misreading.String) }

// refuseMisreadings reports an error for each misreading that the node does not already run with.
func (l *loader) refuseMisreadings(c Config, all []Misreading) {
	if len(all) == 0 || membership.LastRanBefore(c.Node.DataDir, firstStrictMinorVersion) {
		return
	}
	text, _ := os.ReadFile(filepath.Join(c.Node.DataDir, MisreadingsFile)) // without the file, all are refused
	tolerated := strings.Fields(string(text))
	for _, m := range all {
		at := &KeyError{Key: m.Key}
		switch {
		case slices.Contains(tolerated, m.ID):
		case m.IsTag:
			l.fail(m.origin, "%s", m)
		case c.Source == FromCluster && isStoredKey(at.settingKey()): // the leader refuses new ones
		default:
			l.fail(l.originOf(at), "%s", m)
		}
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

func describeTag(n *yaml.Node, key string) Misreading {
	if key == "" {
		key = "the text"
	}
	return Misreading{Key: key, ID: misreadingID(key, n.Tag), IsTag: true}
}

// CheckYAMLTags returns an error if a document has an unknown tag.
func CheckYAMLTags(document *yaml.Node) (err error) {
	visitUnknownTags(document, "", func(n *yaml.Node, key string) {
		if err == nil {
			err = fmt.Errorf("line %d: %s", n.Line, describeTag(n, key))
		}
	})
	return err
}

// addTags records the unknown tags below a node.
func (l *loader) addTags(root *yaml.Node, key string, originAt func(line int) origin) {
	visitUnknownTags(root, key, func(n *yaml.Node, key string) {
		tag := describeTag(n, key)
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
