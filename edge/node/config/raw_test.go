package config

import (
	"reflect"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

func decodePaths(text string) (paths []PathRule, err error) {
	err = decode(&yaml.Node{Kind: yaml.ScalarNode, Value: text}, reflect.ValueOf(&paths).Elem())
	return paths, err
}

func TestRawPathSettings(t *testing.T) {
	const valid = `raw: text, hooks: "https://app.example.org/ocpp", `
	for settings, want := range map[string]string{
		valid +
			`heartbeat: "\n", heartbeat_interval: 10s, login_timeout: 5s, auto_replies: [{message: "\n"}, {message: "2", reply: "3"}]`: "",

		`raw: binary, hooks: "nats://mqtt", auto_replies: [{message: wAA=, reply: 0AA=}]`: "",

		`raw: text`:                        "auth.hmac_secret",
		`hooks: "https://app.example.org"`: `paths[0].hooks https://app.example.org: requires "raw: text"`,
		`login_timeout: 5s`:                `paths[0].login_timeout 5s: requires "raw: text"`,
		`heartbeat: ping`:                  `paths[0].heartbeat ping: requires "raw: text"`,
		`auto_replies: [{message: PING}]`:  `requires "raw: text"`,
		`raw: text, hooks: app`:            "paths[0].hooks app: must be a URL",
		`raw: binary, heartbeat: "{}"`:     "must be base64",

		valid + `heartbeat_interval: 5s`:                     "requires a heartbeat",
		valid + `heartbeat: a, heartbeat_interval: 10ms`:     "must be at least 1s",
		valid + `heartbeat: ` + strings.Repeat("a", 1025):    "must be at most 1024 bytes",
		valid + `auto_replies: [{reply: PONG}]`:              "auto_replies[0].message",
		valid + `auto_replies: [{message: a}, {message: a}]`: "is listed twice",
		valid + `auto_replies: [PING]`:                       `expected a mapping with the keys "message" and "reply"`,
	} {
		c := Default()
		paths, err := decodePaths("[{path: app, " + settings + "}]")
		c.Paths = paths
		if err == nil {
			err = c.Validate()
		}
		hasWrongText := err != nil && !strings.Contains(err.Error(), want)
		if (err == nil) != (want == "") || hasWrongText {
			t.Errorf("%.80s: got %v, want %q", settings, err, want)
		}
		if again, err := decodePaths(formatItems(paths)); err != nil || !reflect.DeepEqual(again, paths) {
			t.Errorf("%.80s: formatting and decoding gives %+v and the error %v", settings, again, err)
		}
	}
}

// TestPathHooksUseHookSettings verifies that the hooks section is checked although hooks.url is empty.
func TestPathHooksUseHookSettings(t *testing.T) {
	c := Default()
	c.Paths = []PathRule{{Path: "app", Raw: RawText, Hooks: "http://app.example.org"}}
	got := strings.Join(c.hookWarnings(), "\n")
	if !strings.Contains(got, "paths[0].hooks http://app.example.org does not use TLS") {
		t.Errorf("got the warnings %q, want one about TLS", got)
	}
	c.Hooks.Timeout = c.Edge.ConnectTimeout
	if err := c.Validate(); err == nil || !strings.Contains(err.Error(), "hooks.timeout") {
		t.Errorf("got %v, want an error about hooks.timeout", err)
	}
}
