package config

import (
	"strings"
	"testing"
	"time"
)

func TestHooks(t *testing.T) {
	for name, test := range map[string]struct {
		change func(*Config)
		want   string // "" if the configuration is valid
	}{
		"cookie login without a key":           {func(c *Config) { c.Auth.HMACSecret = "" }, ""},
		"gRPC":                                 {func(c *Config) { c.Hooks.URL = "grpc://127.0.0.1:9000" }, ""},
		"a rule without application":           {func(c *Config) { c.Hooks = Default().Hooks }, "hooks.url"},
		"publish_to a hook that is not called": {func(c *Config) { c.Channels[0].Publish, c.Channels[0].PublishTo = Allow, ToHook }, `requires "publish: app"`},
		"a header with a bracket":              {func(c *Config) { c.Hooks.Headers = []string{"[Cookie"} }, "must be a header name"},
		"no scheme":                            {func(c *Config) { c.Hooks.URL = "app.example.org/hawser" }, "hooks.url"},
		"slower than a connect":                {func(c *Config) { c.Hooks.Timeout = 10 * time.Second }, "less than edge.connect_timeout (10s)"},
		"a header of the node":                 {func(c *Config) { c.Hooks.Headers = []string{"authorization", "hw-session"} }, "start with Hw-"},
		"a header with its value":              {func(c *Config) { c.Hooks.Headers = []string{"Cookie: sid"} }, "must be a header name"},
		"another word for an outage":           {func(c *Config) { c.Hooks.Outage = "deny" }, "refuse or allow"},
		"connects without the address":         {func(c *Config) { c.Hooks.URL, c.Channels = "", nil }, "hooks.connect"},
	} {
		t.Run(name, func(t *testing.T) {
			c := Default()
			c.Auth.HMACSecret = "0123456789abcdef0123456789abcdef"
			c.Hooks.URL, c.Hooks.Connect, c.Hooks.Headers = "https://app.example.org/hawser", true, []string{"Cookie"}
			c.Channels = []ChannelRule{{Pattern: ">", Subscribe: ByApp}}
			test.change(&c)
			err := c.Validate()
			if test.want == "" && err != nil || test.want != "" && (err == nil || !strings.Contains(err.Error(), test.want)) {
				t.Errorf("got %v, want %q", err, test.want)
			}
		})
	}
}
