package config

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"unicode"

	"go.yaml.in/yaml/v3"

	"hawser/proto/names"
)

// A Redactor returns the text that is shown in place of a secret. A nil Redactor shows secrets.
type Redactor func(secret string) string

// FormatShared returns a configuration file with the stored keys of c that do not have their default value.
func (c Config) FormatShared(redact Redactor) (string, error) {
	root, defaults := &yaml.Node{Kind: yaml.MappingNode}, Default()
	c = c.withDistinctRules()
	for _, k := range storedKeys() {
		if c.hasSameValue(defaults, k) {
			continue
		}
		section := root
		if n := len(root.Content); k.Path != k.Section() {
			if n == 0 || root.Content[n-2].Value != k.Section() {
				root.Content = append(root.Content, scalarNode(k.Section()), &yaml.Node{Kind: yaml.MappingNode})
			}
			section = root.Content[len(root.Content)-1]
		}
		section.Content = append(section.Content, scalarNode(k.name()), c.nodeOf(k, redact))
	}
	return formatYAML(root)
}

const channelsKey = "channels"

// Credentials returns the secrets, public keys and API keys in the stored keys of c, each with its Key.Path.
func (c Config) Credentials() map[string]string {
	all := map[string]string{}
	for _, k := range storedKeys() {
		c.nodeOf(k, func(secret string) string {
			all[secret] = k.Path
			return ""
		})
	}
	keyLists := map[string][]string{
		"auth.public_keys":  c.Auth.PublicKeys,
		"applications.keys": c.Applications.Keys,
	}
	for path, entries := range keyLists {
		for _, entry := range entries {
			all[entry] = path
		}
	}
	return all
}

// ParseShared reads the result of FormatShared of any release, and returns it on top of the default
// configuration. If "unredact" is not nil, it converts each value first.
func ParseShared(text string, unredact func(value string) (string, error)) (Config, error) {
	c, err := ParseEdited(text, unredact)
	if c.hasFormerDefault() {
		c.Channels = defaultRules()
	}
	return c, err
}

// ParseEdited is like ParseShared for a text from an operator, whose rules always apply as written.
func ParseEdited(text string, unredact func(value string) (string, error)) (Config, error) {
	c := Default()
	c.Source = FromCluster
	root, _, err := parseYAML(text)
	if err != nil || root == nil || isNull(root) {
		return c, err
	}
	if err := CheckYAMLTags(root); err != nil {
		return c, err
	}
	if unredact != nil {
		if err := convertScalars(root, unredact); err != nil {
			return c, err
		}
	}
	if err := c.decodeShared(root, ""); err != nil {
		return c, err
	}
	return c, c.checkSelfContained()
}

func convertScalars(n *yaml.Node, convert func(string) (string, error)) (err error) {
	if n.Kind == yaml.ScalarNode {
		n.Value, err = convert(n.Value)
	}
	for i := 0; err == nil && i < len(n.Content); i++ {
		err = convertScalars(n.Content[i], convert)
	}
	return err
}

func (c *Config) decodeShared(n *yaml.Node, prefix string) error {
	n = deref(n)
	if n.Kind != yaml.MappingNode {
		return fmt.Errorf("line %d: expected key: value pairs, found %s", n.Line, kindName(n))
	}
	seen := map[string]bool{}
	for pair := range slices.Chunk(n.Content, 2) {
		path := prefix + pair[0].Value
		i := slices.IndexFunc(storedKeys(), func(k Key) bool { return k.Path == path || k.Section() == path })
		switch {
		case seen[path]:
			return fmt.Errorf("duplicate key %q", path)
		case i < 0:
			return fmt.Errorf("%.100q is not a key that this release stores in the cluster; "+
				"edit the exported settings, which omit each node's own keys", path)
		case storedKeys()[i].Path != path:
			if err := c.decodeShared(pair[1], path+"."); err != nil {
				return err
			}
		default:
			if err := decode(pair[1], reflect.ValueOf(c).Elem().FieldByIndex(storedKeys()[i].index)); err != nil {
				return fmt.Errorf("%s: %w", path, err)
			}
		}
		seen[path] = true
	}
	return nil
}

// A Difference describes how the value of a stored key changes. For a list, it has one line for each
// item from the first to the last that differs.
type Difference struct {
	Key            string
	Removed, Added []string
}

// defaultRuleLine stands for the default rule, whose access level depends on the other keys.
const defaultRuleLine = "(the default rule)"

// Differences compares the stored keys of two results of ParseShared.
func (c Config) Differences(next Config, redact Redactor) (all []Difference) {
	for _, k := range storedKeys() {
		if c.hasSameValue(next, k) {
			continue
		}
		removed, added := linesOf(c.nodeOf(k, redact)), linesOf(next.nodeOf(k, redact))
		if k.Path == channelsKey && c.HasDefaultRules() {
			removed = []string{defaultRuleLine}
		} else if k.Path == channelsKey && next.HasDefaultRules() {
			added = []string{defaultRuleLine}
		}
		for len(removed) > 0 && len(added) > 0 && removed[0] == added[0] {
			removed, added = removed[1:], added[1:]
		}
		for len(removed) > 0 && len(added) > 0 && removed[len(removed)-1] == added[len(added)-1] {
			removed, added = removed[:len(removed)-1], added[:len(added)-1]
		}
		all = append(all, Difference{k.Path, removed, added})
	}
	return all
}

func linesOf(n *yaml.Node) []string {
	items := n.Content
	if n.Value != "" {
		items = []*yaml.Node{n}
	}
	return mapItems(items, func(item *yaml.Node) string {
		text, _ := formatYAML(item) // the value was parsed from YAML
		return strings.TrimSpace(text)
	})
}

func (c Config) hasSameValue(other Config, k Key) bool {
	if k.Path == channelsKey && (c.HasDefaultRules() || other.HasDefaultRules()) {
		return c.HasDefaultRules() == other.HasDefaultRules()
	}
	return reflect.DeepEqual(c.nodeOf(k, nil), other.nodeOf(k, nil))
}

func (c Config) nodeOf(k Key, redact Redactor) *yaml.Node {
	return encodeNode(k.name(), reflect.ValueOf(c).FieldByIndex(k.index), redact)
}

// encodeNode is the inverse of decode. The name is the last part of the value's key.
func encodeNode(name string, v reflect.Value, redact Redactor) *yaml.Node {
	switch v.Kind() {
	case reflect.Slice:
		list := &yaml.Node{Kind: yaml.SequenceNode}
		for i := range v.Len() {
			list.Content = append(list.Content, encodeNode(name, v.Index(i), redact))
		}
		return list
	case reflect.Struct:
		item := &yaml.Node{Kind: yaml.MappingNode, Style: yaml.FlowStyle}
		for i, key := range keysOf(v.Type()) {
			if !v.Field(i).IsZero() {
				item.Content = append(item.Content, scalarNode(key), encodeNode(key, v.Field(i), redact))
			}
		}
		return item
	case reflect.String:
		n := scalarNode(v.String())
		if redact != nil && mayBeSecret(name, v) {
			n.Value = redact(n.Value)
		}
		if strings.ContainsFunc(n.Value, func(r rune) bool { return !unicode.IsPrint(r) }) {
			// Commands print unprintable characters as escapes.
			n.Style = yaml.DoubleQuotedStyle
		}
		return n
	}
	return &yaml.Node{Kind: yaml.ScalarNode, Value: format(v)}
}

// mayBeSecret reports whether a text is a secret, the settings of a filter, or a URL that can contain a secret.
func mayBeSecret(name string, v reflect.Value) bool {
	switch text := v.String(); {
	case text == "" || name == "origins":
		return false
	case v.Type() == reflect.TypeFor[Secret]() || name == "settings":
		return true
	case name == "url" || name == "webhook_url":
		_, path := names.CutPath(text)
		if names.MayBeSecretPath(path) {
			return true
		}
		fallthrough
	default:
		return strings.Contains(text, "://") && names.RedactURLs(text) != text
	}
}

func formatYAML(n *yaml.Node) (string, error) {
	var b strings.Builder
	encoder := yaml.NewEncoder(&b)
	encoder.SetIndent(2)
	err := errors.Join(encoder.Encode(n), encoder.Close())
	return b.String(), err
}
