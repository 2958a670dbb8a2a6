package config

import (
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"hawser/proto/support/channelrule"
	"hawser/proto/textfile"
)

// Key describes one setting of Config, for flags, files and documentation.
type Key struct {
	Path    string // section.key, which is also the name of the flag
	Env     string // name of the environment variable
	Type    string // human-readable type, such as "duration" or "size"
	Default string // default value in configuration syntax
	Accepts string // accepted range or values; empty if any value of Type is accepted
	Doc     string // one paragraph, taken from the field's comment
	Live    bool   // whether SIGHUP reloads the key

	index    []int  // index of the field in Config
	scopeTag string // see taggedScopes
	file     bool   // whether the value is the path of a file that holds a Secret
}

// Section returns the first component of the key's path.
func (k Key) Section() string {
	section, _, _ := strings.Cut(k.Path, ".")
	return section
}

// name returns the last component of the key's path.
func (k Key) name() string {
	return k.Path[strings.LastIndexByte(k.Path, '.')+1:]
}

// settingKey identifies the field that the key sets. A secret and its _file key have the same
// slot.
func (k Key) settingKey() string {
	if k.file {
		return strings.TrimSuffix(k.Path, fileSuffix)
	}
	return k.Path
}

// IsBool reports whether the key is a boolean. The flag for a boolean key does not require
// a value.
func (k Key) IsBool() bool { return k.Type == typeBool }

// IsList reports whether the key accepts a comma-separated list.
func (k Key) IsList() bool { return k.Type == typeList }

// Values of Key.Type.
const (
	typeBool     = "true or false"
	typeDuration = "duration"
	typeInt      = "whole number"
	typeList     = "list"
	typePath     = "path"
	typeRules    = "rules"
	typeSecret   = "secret"
	typeSize     = "size"
	typeText     = "text"
)

const (
	envPrefix  = "HAWSER_"
	fileSuffix = "_file"
)

// Keys returns all keys in file order, with defaults taken from the base configuration.
// Each secret is followed by its _file key.
func Keys(base Config) []Key {
	defaults := reflect.ValueOf(base)
	docs := fieldDocs()
	var keys []Key
	for _, section := range reflect.VisibleFields(defaults.Type()) {
		if yamlName(section) == "-" {
			continue
		}
		if section.Type.Kind() != reflect.Struct {
			keys = append(keys, newKey("", docs["config.Config"], section, defaults))
			continue
		}
		for _, field := range reflect.VisibleFields(section.Type) {
			prefix := yamlName(section) + "."
			doc := docs[section.Type.String()]
			field.Index = append(section.Index[:1:1], field.Index...)
			key := newKey(prefix, doc, field, defaults)
			keys = append(keys, key)
			if key.Type == typeSecret {
				keys = append(keys, fileKey(key))
			}
		}
	}
	return keys
}

func keyPaths(keys []Key) []string {
	all := make([]string, len(keys))
	for i, k := range keys {
		all[i] = k.Path
	}
	return all
}

func newKey(prefix string, docs map[string]string, field reflect.StructField, defaults reflect.Value) Key {
	path := prefix + yamlName(field)
	return Key{
		Path:     path,
		Env:      envName(path),
		Type:     typeName(field),
		Default:  format(defaults.FieldByIndex(field.Index)),
		Accepts:  describeAcceptedValues(field),
		Doc:      docs[field.Name],
		Live:     field.Tag.Get("reload") == "live",
		index:    field.Index,
		scopeTag: field.Tag.Get("scope"),
	}
}

// fileKey returns the _file key for a secret.
func fileKey(secret Key) Key {
	k := secret
	k.Path += fileSuffix
	k.Env = envName(k.Path)
	k.Type = typePath
	k.Doc = "A file that contains " + secret.name() + "."
	k.file = true
	return k
}

func envName(path string) string {
	return envPrefix + strings.ToUpper(strings.ReplaceAll(path, ".", "_"))
}

func yamlName(field reflect.StructField) string {
	name, _, _ := strings.Cut(field.Tag.Get("yaml"), ",")
	return name
}

func typeName(field reflect.StructField) string {
	if isItemList(field.Type) {
		return typeRules
	}
	switch field.Type {
	case reflect.TypeFor[time.Duration]():
		return typeDuration
	case reflect.TypeFor[Size]():
		return typeSize
	case reflect.TypeFor[Secret]():
		return typeSecret
	case reflect.TypeFor[[]string](), reflect.TypeFor[[]Secret]():
		return typeList
	case reflect.TypeFor[bool]():
		return typeBool
	case reflect.TypeFor[int]():
		return typeInt
	}
	if name := yamlName(field); strings.HasSuffix(name, fileSuffix) || strings.HasSuffix(name, "_dir") {
		return typePath
	}
	return typeText
}

// describeAcceptedValues describes the values that the accepts, enum or range tag allows.
func describeAcceptedValues(field reflect.StructField) string {
	if text := field.Tag.Get("accepts"); text != "" {
		return text
	}
	if words := field.Tag.Get("enum"); words != "" {
		return orWords(strings.Split(words, ","))
	}
	low, high, _ := strings.Cut(field.Tag.Get("range"), "..")
	if low == "" {
		return ""
	}
	return low + " to " + high
}

// orWords joins words in the form "a, b or c".
func orWords(words []string) string {
	last := len(words) - 1
	if last == 0 {
		return words[0]
	}
	return strings.Join(words[:last], ", ") + " or " + words[last]
}

// format returns v in configuration syntax, on one line.
func format(v reflect.Value) string {
	switch x := v.Interface().(type) {
	case time.Duration:
		return channelrule.FormatDuration(x)
	case Size:
		return x.String()
	case Secret:
		return x.String()
	case int:
		return strconv.Itoa(x)
	case bool:
		return strconv.FormatBool(x)
	case []string:
		return strings.Join(mapItems(x, textfile.Name), ",")
	case []Secret:
		return strings.Trim(fmt.Sprint(x), "[]")
	}
	if isItemList(v.Type()) {
		return formatItems(v.Interface())
	}
	return textfile.Name(v.String())
}

// isItemList reports whether t is a list of mappings.
func isItemList(t reflect.Type) bool {
	return t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Struct
}

// formatItems returns a list of mappings as one line of YAML.
func formatItems(items any) string {
	var list yaml.Node
	if err := list.Encode(items); err != nil {
		panic("config: cannot encode list: " + err.Error()) // encoding strings cannot fail
	}
	list.Style = yaml.FlowStyle
	text, err := yaml.Marshal(&list)
	if err != nil {
		panic("config: cannot encode list: " + err.Error())
	}
	return strings.ReplaceAll(strings.TrimSpace(string(text)), channelrule.Forever.String(), channelrule.ForeverText)
}
