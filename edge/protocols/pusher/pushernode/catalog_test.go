package pushernode

import (
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"

	"hawser/edge/protocols/module"
	"hawser/edge/protocols/pusher"
	"hawser/proto/codec"
	"hawser/proto/support/channelrule"
)

// noClients is a node without connections.
type noClients struct{ module.Cluster }

func (noClients) Reauthenticate(map[string]bool, ...codec.Protocol) {}

func newTestCatalog(isLoading *bool) *catalog {
	read := func() bool { return *isLoading }
	return newCatalog(module.Host{Cluster: noClients{}, IsLoading: read, IsCatchingUp: read})
}

func tenantWith(name, id, key, more string) module.Tenant {
	return module.Tenant{Name: name, Settings: fmt.Appendf(nil, `{"pusher":{"id":%q,"key":%q,"secret":"own"%s}}`, id, key, more)}
}

func (c *catalog) store(changed ...module.Tenant) {
	c.Protect(changed)
	c.Apply(changed)
}

func sectionWith(tenant, id, key string) *Section {
	return &Section{Apps: []App{{ID: id, Key: key, Tenant: tenant, Secret: "configured"}}}
}

func wantError(t *testing.T, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
		t.Errorf("got %v, want %q", err, want)
	}
}

func TestChecks(t *testing.T) {
	c := newTestCatalog(new(bool))
	commit, _ := c.stage(sectionWith("blog", "1", "b"), nil)
	commit()
	c.store(tenantWith("shop", "2", "s", ""))
	for want, tenant := range map[string]module.Tenant{
		"":                                       tenantWith("blog", "1", "b", ""),
		"id 1 is already used by pusher.apps[0]": tenantWith("new", "1", "n", ""),
		"tenant blog is already used":            tenantWith("blog", "3", "n", ""),
		"key s is already used by the app":       tenantWith("new", "3", "s", ""),
		"are required":                           tenantWith("new", "", "n", ""),
		"must consist of":                        tenantWith("new", "3", "n:", ""),
		"between 1KiB and 64MiB":                 tenantWith("new", "3", "n", `,"max_event_bytes":-1`),
		"webhook_url is required":                tenantWith("new", "3", "n", `,"webhook_events":["cache_miss"]`),
		`contains "x"`:                           tenantWith("new", "3", "n", `,"webhook_url":"http://app.example","webhook_events":["x"]`),
	} {
		wantError(t, c.Check(tenant), want)
	}
	for want, section := range map[string]*Section{
		"":                           sectionWith("shop", "2", "s"),
		"pusher.apps[0].id 2":        sectionWith("new", "2", "n"),
		"pusher.apps[0].key s":       sectionWith("new", "3", "s"),
		"pusher.apps[0].tenant shop": sectionWith("shop", "3", "n"),
	} {
		_, err := c.stage(section, nil)
		wantError(t, err, want)
	}
	if c.store(tenantWith("blog", "1", "b", "")); c.served.ByKey("b").Secret != "own" {
		t.Error("the tenant's app has not replaced the configured app")
	}
}

// TestConflictFailsClosed adds a tenant between the two steps of a reload.
func TestConflictFailsClosed(t *testing.T) {
	c, section, shop := newTestCatalog(new(bool)), sectionWith("blog", "1", "k"), tenantWith("shop", "2", "k", "")
	commit, _ := c.stage(section, nil)
	c.store(shop, tenantWith("invalid", "3", "i", `,"secret":""`))
	commit()
	if c.served.Len() > 0 || !strings.Contains(c.Trouble(), "(3 in total): tenant blog: another app has the key k") {
		t.Errorf("got %d apps and the problem %q, want no apps and the conflict", c.served.Len(), c.Trouble())
	}
	rules := c.ImplyRules(section, []channelrule.Rule{{Pattern: ">", Subscribe: channelrule.Allow}})
	for tenant, want := range map[string]channelrule.Access{"blog": "token", "shop": "token", "invalid": "token", "other": "allow"} {
		if r, _ := channelrule.Find(rules, tenant, "private-a"); r.Subscribe != want {
			t.Errorf("%s: got %q, want %q", tenant, r.Subscribe, want)
		}
	}
	_, err := c.stage(section, nil)
	wantError(t, err, "")
	wantError(t, c.Check(shop), "")
	if c.store(module.Tenant{Name: "shop"}, module.Tenant{Name: "invalid"}); c.served.ByKey("k") == nil || c.Trouble() != "" {
		t.Errorf("got the problem %q after the repair", c.Trouble())
	}
}

// TestUnknownKeyWhileLoading verifies that a node without the latest tenants asks clients to retry.
func TestUnknownKeyWhileLoading(t *testing.T) {
	for isLoading, want := range map[bool]uint16{true: 4100, false: 4001} {
		c := newTestCatalog(&isLoading)
		c.store(tenantWith("shop", "1", "k", ""))
		if m, _ := pusher.New(&c.served, nil).Match(httptest.NewRequest("GET", "/app/new", nil)); m.Reject.Code != want {
			t.Errorf("got %d, want %d", m.Reject.Code, want)
		}
	}
}
