package config

import (
	"strings"
	"testing"

	"hawser/edge/protocols/centrifugo/centrifugonode"
)

func TestCentrifugoSection(t *testing.T) {
	long := Secret(strings.Repeat("s", minSecretBytes))
	for want, change := range map[string]func(*Config){
		"":                               func(*Config) {},
		`centrifugo.tenant "": required`: func(c *Config) { c.Centrifugo.Tenant = "" },
		"must be an http or https URL": func(c *Config) {
			c.Centrifugo.Proxies = []centrifugonode.Proxy{{Type: "rpc", URL: "grpc://a:1"}}
		},
		"channel_regex": func(c *Config) {
			c.Centrifugo.Namespaces = []centrifugonode.Namespace{{ChannelRegex: "("}}
		},
		"must be a single name":      func(c *Config) { c.Centrifugo.Tenant = "a.b" },
		"must differ from auth.hmac": func(c *Config) { c.Auth.HMACSecret = long },
		"requires centrifugo.token_secret": func(c *Config) {
			c.Centrifugo.TokenSecret, c.Centrifugo.TokenPreviousSecret = "", long
		},
		`token_secret "": required unless`: func(c *Config) { c.Centrifugo.TokenSecret = "" },
	} {
		c := Default()
		c.Centrifugo = centrifugonode.Section{Tenant: "shop", TokenSecret: long, Anonymous: "token"}
		change(&c)
		err := c.Validate()
		hasWrongText := err != nil && !strings.Contains(err.Error(), want)
		if (err == nil) != (want == "") || hasWrongText {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestCentrifugoWarnings(t *testing.T) {
	c := Default()
	c.Edge.Listen = "192.0.2.1:8080"
	c.Centrifugo = centrifugonode.Section{Tenant: "shop", TokenSecret: "short", APIKey: "short"}
	c.Channels = []ChannelRule{{Pattern: ">", Subscribe: Allow}}
	if got := c.Centrifugo.Warnings(c.Surroundings()); len(got) != 3 {
		t.Errorf("got %q, want warnings about the secret, the key and the rule", got)
	}
	long := Secret(strings.Repeat("s", minSecretBytes))
	c.Centrifugo.TokenSecret, c.Centrifugo.APIKey = long, long
	c.Channels = append([]ChannelRule{{Pattern: "$*", Subscribe: Refuse}}, c.Channels...)
	if got := c.Centrifugo.Warnings(c.Surroundings()); len(got) != 0 {
		t.Errorf("got %q, want no warnings", got)
	}
}
