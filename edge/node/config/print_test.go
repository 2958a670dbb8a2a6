package config

import (
	"bytes"
	"reflect"
	"strings"
	"testing"

	"hawser/proto/support/channelrule"
)

func TestMarkdownItemRows(t *testing.T) {
	var doc bytes.Buffer
	if err := WriteMarkdown(&doc); err != nil {
		t.Fatal(err)
	}
	for _, row := range []string{
		"| `channels[].pattern` ↻ ◆ |  | pattern |",
		"| `channels[].subscribe` ↻ ◆ |  | allow,",
		"| `channels[].presence` ↻ ◆ | `false` | true or false |",
		"| `channels[].class` ◆ | `fire` | fire, history or state |",
		"| `channels[].history_messages` ◆ | `256` | 1 to 100000 |",
		"| `paths[].channels` ↻ ◆ |  | list |",
		"| `webhooks[].secrets` ↻ ◆ |  | list |",
		"| `webhooks[].secrets_file` ↻ ◆ |  | path |",
		"| `webhooks[].timeout` ↻ ◆ | `15s` | 1s to 1m |",
		"| `routes[].authenticates` ↻ ◆ | `false` | true or false |",
	} {
		if !strings.Contains(doc.String(), row) {
			t.Errorf("no row starts with %s", row)
		}
	}
}

// TestItemDefaults verifies that the defaults stated in the comments of list items match
// the actual defaults.
func TestItemDefaults(t *testing.T) {
	for _, list := range Keys(Default()) {
		if list.Type != typeRules {
			continue
		}
		for _, k := range itemKeys(list) {
			if m := defaultWord.FindStringSubmatch(k.Doc); m != nil && m[1] != k.Default {
				t.Errorf("%s: the comment says Default %q, but the default is %q", k.Path, m[1], k.Default)
			}
		}
	}
}

// TestChannelReloadMarks verifies that a key of a channel rule is marked as reloadable if
// and only if changing it affects neither the JetStream streams nor which channels are shared.
// The pattern key is an exception: it is reloadable except in a history rule, as the documentation of the class
// key explains.
func TestChannelReloadMarks(t *testing.T) {
	for _, k := range itemKeys(Key{Path: "channels", Live: true})[1:] {
		base := ChannelRule{Pattern: ">", Subscribe: Allow, Class: History}.Resolve()
		if strings.HasPrefix(k.name(), "state_") {
			base = ChannelRule{Pattern: ">", Subscribe: Allow, Class: State}.Resolve()
		}
		changed := base
		switch field := reflect.ValueOf(&changed).Elem().FieldByIndex(k.index); {
		case k.name() == "storage":
			changed.Storage = channelrule.InMemory
		case field.CanInt():
			field.SetInt(field.Int() + 1)
		case field.Kind() == reflect.Bool:
			field.SetBool(true)
		default:
			field.SetString("other")
		}
		before, after := Config{Channels: []ChannelRule{base}}, Config{Channels: []ChannelRule{changed}}
		if live := reflect.DeepEqual(before.Streams(), after.Streams()) && reflect.DeepEqual(before.Sharing(), after.Sharing()); live != k.Live {
			t.Errorf("%s: marked as live: %v, want %v", k.Path, k.Live, live)
		}
	}
}

// TestInvisibleCharacters verifies that an error mentions an invisible character on the
// affected line of a valid YAML file.
func TestInvisibleCharacters(t *testing.T) {
	for name, test := range map[string]struct{ text, want string }{
		"after the only key": {"auth:\n  hmac_secret_file:\u00a0secret", "line 2 contains a no-break space (U+00A0)"},
		"as indentation":     {"edge:\n\u00a0\u00a0demo: true", "line 2 contains a no-break space"},
		"in a rule":          {"channels:\n  - {pattern: a, subscribe:\u202fallow}", "line 2 contains an unusual space character (U+202F)"},
		"after a value":      {"edge:\n  demo: true\u200b", "line 2 contains an invisible character (U+200B)"},
		"after a word":       {"node:\n  log_level: info\u00a0", "line 2 contains a no-break space"},
		"in a comment":       {"# a\u00a0b\nedge: [ # c\u00a0d\n", "hawser.yml: yaml: line"},
	} {
		_, err := Load(Sources{Base: good(), File: writeFile(t, "hawser.yml", test.text)})
		if err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: got %v, want …%s…", name, err, test.want)
		}
	}
	if _, err := Load(Sources{Base: good(), File: writeFile(t, "hawser.yml", "auth:\n  audience: [a\u00a0b]")}); err != nil {
		t.Errorf("a valid value with a no-break space: %v", err)
	}
}
