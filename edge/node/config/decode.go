package config

import (
	"encoding"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"hawser/proto/support/spell"
)

// decode sets v from a YAML node. Environment variables and flags are also converted to
// nodes, so that a value is parsed the same way in every source.
func decode(n *yaml.Node, v reflect.Value) error {
	n = deref(n)
	switch v.Interface().(type) {
	case []string, []Secret:
		return decodeList(n, v)
	case []ChannelRule:
		return decodeItems(n, v, "rule", `[{pattern: "news.>", subscribe: allow}]`, decodeRule)
	case []PathRule:
		return decodeItems(n, v, "path", `[{path: "kiosk/*", channels: ["news.>"]}]`, decodePath)
	case []AutoReply:
		return decodeItems(n, v, "message", `[{message: PING, reply: PONG}]`, decodeAutoReply)
	case []Webhook:
		return decodeItems(n, v, "webhook",
			`[{name: crm, url: "https://app.example.org/hawser", secrets: [whsec_...]}]`, decodeWebhook)
	case []Filter:
		return decodeItems(n, v, "filter", `[{name: chat, file: chat.wasm, publish: ["chat.>"]}]`, decodeFilter)
	case []Route:
		return decodeItems(n, v, "route", `[{rpc: "shop.*", grpc: "grpc://127.0.0.1:9000/shop.v1.Shop"}]`, decodeRoute)
	}
	if item := protocolItem(v.Type()); item != nil {
		what, required, example := item.Syntax()
		return decodeEachItem(n, v, what, example, func(n *yaml.Node, one reflect.Value) error {
			if n.Kind != yaml.MappingNode {
				return fmt.Errorf("expected a mapping with the keys %s, found %s", required, kindName(n))
			}
			return decodeFields(n, one)
		})
	}
	if n.Kind != yaml.ScalarNode {
		return fmt.Errorf("expected a single value, found %s", kindName(n))
	}
	if n.Tag == "!!null" {
		return errors.New(`missing value: specify a value, use "" for an empty value, or remove the key`)
	}
	return decodeText(n.Value, v)
}

func decodeText(text string, v reflect.Value) error {
	switch x := v.Addr().Interface().(type) {
	case encoding.TextUnmarshaler:
		return wrapValue(text, x.UnmarshalText([]byte(text)))
	case *time.Duration:
		d, err := parseDuration(text)
		*x = d
		return wrapValue(text, err)
	case *int:
		i, err := strconv.Atoi(strings.TrimSpace(text))
		if err != nil {
			return wrapValue(text, errors.New("must be a whole number"))
		}
		*x = i
		return nil
	case *bool:
		b, err := strconv.ParseBool(text)
		if err != nil {
			return wrapValue(text, errors.New("must be true or false"))
		}
		*x = b
		return nil
	}
	v.SetString(text)
	return nil
}

// lineError is an error inside a multi-line value. It records the line of the error, which
// is more precise than the line of the key.
type lineError struct {
	line int
	err  error
}

func (e *lineError) Error() string { return e.err.Error() }
func (e *lineError) Unwrap() error { return e.err }

// itemError is an error in one item of a list of mappings. It records the item's index, so
// that the loader can report a key such as channels[0].
type itemError struct {
	index int
	err   error
}

func (e *itemError) Error() string { return e.err.Error() }
func (e *itemError) Unwrap() error { return e.err }

// wrapValue prefixes err with the invalid text.
func wrapValue(text string, err error) error {
	if err != nil {
		err = fmt.Errorf("%q: %w", text, err)
	}
	return err
}

func decodeList(n *yaml.Node, v reflect.Value) error {
	var items []string
	switch {
	case n.Kind == yaml.SequenceNode:
		for _, item := range n.Content {
			item = deref(item)
			if item.Kind != yaml.ScalarNode || item.Tag == "!!null" {
				return fmt.Errorf("expected a list of strings, but an item is %s", kindName(item))
			}
			items = append(items, item.Value)
		}
	case n.Style&(yaml.SingleQuotedStyle|yaml.DoubleQuotedStyle) != 0: // variables and flags have no style
		if strings.TrimSpace(n.Value) != "" {
			items = []string{n.Value}
		}
	case n.Kind == yaml.ScalarNode && n.Tag != "!!null" && v.Type() == reflect.TypeFor[[]Secret]():
		items = splitList(n.Value) // quotes and brackets may be part of a secret
	case n.Kind == yaml.ScalarNode && n.Tag != "!!null":
		items = parseList(n.Value)
	default:
		return fmt.Errorf("expected a list such as [a, b], found %s", kindName(n))
	}
	v.SetZero() // an empty list is nil, to match Default
	for _, item := range items {
		v.Set(reflect.Append(v, reflect.ValueOf(item).Convert(v.Type().Elem())))
	}
	return nil
}

// decodeItems decodes a list of mappings. It also accepts a string that contains the list
// in YAML, which is the form used by environment variables and flags.
func decodeItems[T any](
	n *yaml.Node,
	v reflect.Value,
	what, example string,
	decodeOne func(*yaml.Node, *T) error,
) error {
	return decodeEachItem(n, v, what, example, func(n *yaml.Node, one reflect.Value) error {
		return decodeOne(n, one.Addr().Interface().(*T))
	})
}

func decodeEachItem(
	n *yaml.Node,
	v reflect.Value,
	what, example string,
	decodeOne func(*yaml.Node, reflect.Value) error,
) error {
	n, ok := parseEmbedded(n)
	if !ok {
		return errors.New("expected a list such as " + example)
	}
	if n.Kind != yaml.SequenceNode {
		return fmt.Errorf("expected a list of %ss, found %s", what, kindName(n))
	}
	items := reflect.Zero(v.Type()) // an empty list is nil, to match Default
	for i, item := range n.Content {
		one := reflect.New(v.Type().Elem()).Elem()
		if err := decodeOne(deref(item), one); err != nil {
			return &itemError{i, err}
		}
		items = reflect.Append(items, one)
	}
	v.Set(items)
	return nil
}

// parseEmbedded parses the YAML in a string. It returns other nodes unchanged.
func parseEmbedded(n *yaml.Node) (parsed *yaml.Node, ok bool) {
	if n.Kind != yaml.ScalarNode || n.Tag == "!!null" {
		return n, true
	}
	var document yaml.Node
	if err := yaml.Unmarshal([]byte(n.Value), &document); err != nil || len(document.Content) == 0 {
		return n, false
	}
	return deref(document.Content[0]), true
}

func decodeRule(n *yaml.Node, rule *ChannelRule) error {
	if n.Kind != yaml.MappingNode {
		return fmt.Errorf("expected a mapping with the keys \"pattern\" and \"subscribe\", found %s", kindName(n))
	}
	*rule = ChannelRule{Publish: Refuse}
	if err := decodeFields(n, reflect.ValueOf(rule).Elem()); err != nil {
		return err
	}
	for i := 0; i < len(n.Content); i += 2 { // after decoding, "shared: false" looks the same as a missing key
		if key := n.Content[i]; key.Value == "shared" && !rule.Shared && rule.Home != "" {
			return &lineError{
				key.Line,
				errors.New("shared: must not be false if home is set; remove home to make the channels local"),
			}
		}
	}
	if rule.PublishTo == "" && rule.Publish != Refuse && rule.Class != State {
		rule.PublishTo = ToApp
	}
	return nil
}

func decodePath(n *yaml.Node, rule *PathRule) error {
	if n.Kind != yaml.MappingNode {
		return fmt.Errorf("expected a mapping with the key \"path\", found %s", kindName(n))
	}
	return decodeFields(n, reflect.ValueOf(rule).Elem())
}

// decodeFields sets the fields of a struct from a mapping.
func decodeFields(n *yaml.Node, v reflect.Value) error {
	keys, seen := keysOf(v.Type()), map[string]bool{}
	for i := 0; i < len(n.Content); i += 2 {
		name := n.Content[i].Value
		index := slices.Index(keys, name)
		if index < 0 {
			return &lineError{
				n.Content[i].Line,
				fmt.Errorf("unknown key %s%s", quoteKey(name), spell.DidYouMean(name, keys)),
			}
		}
		if seen[name] {
			return &lineError{n.Content[i].Line, fmt.Errorf("duplicate key %q", name)}
		}
		seen[name] = true
		if err := decode(n.Content[i+1], v.Field(index)); err != nil {
			if errors.Is(err, errNotDuration) && acceptsForever(v.Type().Field(index)) {
				err = fmt.Errorf(`%w, or "forever"`, err)
			}
			return &lineError{n.Content[i].Line, fmt.Errorf("%s: %w", name, err)}
		}
	}
	return nil
}

// keysOf returns the YAML keys of a struct type in field order. Fields without a key must come last.
func keysOf(t reflect.Type) (keys []string) {
	for _, field := range reflect.VisibleFields(t) {
		if yamlName(field) == "-" {
			break
		}
		keys = append(keys, yamlName(field))
	}
	return keys
}

// deref resolves a YAML alias (*name) to its anchor.
func deref(n *yaml.Node) *yaml.Node {
	for n.Kind == yaml.AliasNode {
		n = n.Alias
	}
	return n
}

func kindName(n *yaml.Node) string {
	switch {
	case n.Kind == yaml.MappingNode:
		return "a mapping"
	case n.Kind == yaml.SequenceNode:
		return "a list"
	case n.Tag == "!!null":
		return "an empty value"
	}
	return "a single value"
}
