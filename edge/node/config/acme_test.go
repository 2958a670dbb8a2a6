package config

import (
	"slices"
	"strings"
	"testing"
)

func acmeConfig() Config {
	c := Dev()
	c.ACME.Domains, c.ACME.Directory = []string{"WS.example.test"}, "https://127.0.0.1:14000/dir"
	return c
}

func TestACMEValidation(t *testing.T) {
	for key, change := range map[string]func(*Config){
		"acme.domains":     func(c *Config) { c.ACME.Domains = []string{"*.example.test"} },
		"acme.directory":   func(c *Config) { c.ACME.Directory = "http://127.0.0.1:14000/dir" },
		"acme.email":       func(c *Config) { c.ACME.Email = "ops" },
		"acme.eab_key_id":  func(c *Config) { c.ACME.EABKeyID = "id" },
		"acme.eab_key":     func(c *Config) { c.ACME.EABKeyID, c.ACME.EABKey = "id", "not base64url!" },
		"acme.http_listen": func(c *Config) { c.ACME.Domains, c.ACME.HTTPListen = nil, "127.0.0.1:0" },
	} {
		c := acmeConfig()
		change(&c)
		if err := c.Validate(); err == nil || !strings.HasPrefix(err.Error(), key+" ") || strings.Contains(err.Error(), "not base64url!") {
			t.Errorf("got %v, want an error for %s that does not reveal a secret", err, key)
		}
	}
	c := acmeConfig()
	c.ACME.Domains = []string{"ws.example.test."}
	if err := c.Validate(); err == nil || !strings.Contains(err.Error(), "must not end with a dot") {
		t.Errorf("got %v, want an error about the trailing dot", err)
	}
	c = acmeConfig()
	c.Edge.HTTP2, c.Edge.HTTP3 = "on", "on"
	if err := c.Validate(); err != nil {
		t.Errorf("HTTP/2 and HTTP/3 with ACME: %v", err)
	}
}

func TestACMENames(t *testing.T) {
	for public, want := range map[string][]string{
		"":                               {"ws.example.test"},
		"wss://ws.example.test:8443":     {"ws.example.test"},
		"wss://192.0.2.1":                {"ws.example.test"},
		"wss://Node-1.example.test:8443": {"ws.example.test", "node-1.example.test"},
	} {
		c := acmeConfig()
		c.Cluster.PublicURL = public
		if got, err := c.ACMEClient(); err != nil || !slices.Equal(got.Names, want) {
			t.Errorf("public URL %q: got %q, %v, want %q", public, got.Names, err, want)
		}
		if got := c.PublicURL("127.0.0.1:8080"); got != public {
			t.Errorf("got the public URL %q, want %q", got, public)
		}
	}
}

func TestReloadDoesNotToggleACME(t *testing.T) {
	on, off, renamed := acmeConfig(), acmeConfig(), acmeConfig()
	off.ACME.Domains, renamed.ACME.Domains = nil, []string{"other.example.test"}
	for _, tt := range []struct {
		from, to Config
		live     bool
	}{{on, off, false}, {off, on, false}, {on, renamed, true}} {
		live, restart := tt.from.Changed(tt.to)
		applied := slices.Equal(tt.from.WithLive(tt.to).ACME.Domains, tt.to.ACME.Domains)
		if applied != tt.live || (len(live) == 1) != tt.live || (len(restart) == 1) == tt.live {
			t.Errorf("%q to %q: got applied %v, live %q and restart %q", tt.from.ACME.Domains, tt.to.ACME.Domains, applied, live, restart)
		}
	}
}
