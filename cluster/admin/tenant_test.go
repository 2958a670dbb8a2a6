package admin_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"hawser/cluster/admin"
	"hawser/cluster/admin/api"
	"hawser/cluster/ring"
	"hawser/cluster/tenants"
	clusterv1 "hawser/proto/cluster/v1"
)

const tenantSecret = "hidden-0123456789012345678901234567890123456789"

var acme = `{"name":"acme","settings":{"auth":{"hmac_secret":"` + tenantSecret + `"}}}`

func (g *rig) storedTenant(name string) *tenants.Tenant {
	return tenants.FromRecord(ring.FindTenant(g.cluster.View().State.GetTenants(), name))
}

func TestTenantSecrets(t *testing.T) {
	dir := t.TempDir()
	g := newRig(t, func(cfg *admin.Config, _ *admin.Deps) { cfg.AuditFile = filepath.Join(dir, cfg.NodeID) }, "n1", "n2")
	answers := []answer{g.ask("n2", "POST", "/v1/tenants?dry_run=1", acme), g.ask("n2", "POST", "/v1/tenants", acme), g.ask("n2", "POST", "/v1/tenants", acme),
		g.ask("n2", "PATCH", "/v1/tenants/acme", `{"auth":{"hmac_secret":"`+tenantSecret+`","hmac":1}}`),
		g.ask("n2", "GET", "/v1/tenants", nil), g.ask("n2", "GET", "/v1/ring", nil), g.ask("n2", "GET", "/v1/tenants/acme", nil)}
	for _, a := range answers {
		if strings.Contains(string(a.body), "hidden") {
			t.Errorf("a response contains the secret: %s", a.body)
		}
	}
	shown := into[api.Tenant](t, answers[len(answers)-1])
	if got := into[api.TenantOutcome](t, g.ask("n2", "PUT", "/v1/tenants/acme", shown.Settings)); got.Outcome != "unchanged" {
		t.Errorf("writing the placeholders back: got %+v", got)
	}
	wantReason(t, g.ask("n2", "PUT", "/v1/tenants/copy", shown.Settings), api.ReasonInvalid)
	rotation := map[string]any{"auth": map[string]any{"hmac_secret": tenantSecret + "2", "hmac_previous": shown.Settings["auth"].(map[string]any)["hmac_secret"]}}
	into[api.TenantOutcome](t, g.ask("n2", "PATCH", "/v1/tenants/acme", rotation))
	if got := g.storedTenant("acme").Auth; got.HMACPrevious != tenantSecret || got.HMACSecret != tenantSecret+"2" {
		t.Error("the rotation did not store the two secrets")
	}
	if export := g.ask("n2", "POST", "/v1/tenants-export?tenant=acme", nil); !strings.Contains(string(export.body), tenantSecret) {
		t.Errorf("the export lacks the secret: %s", export.body)
	}
	files, _ := filepath.Glob(filepath.Join(dir, "*"))
	var audit string
	for _, file := range files {
		_, text := readAudit(t, file)
		audit += text
	}
	if strings.Contains(audit, "hidden") || !strings.Contains(audit, "auth.hmac_previous") || !strings.Contains(audit, "exportTenants") {
		t.Errorf("got the audit log %s", audit)
	}
}

func TestTenantChanges(t *testing.T) {
	g := newRig(t, nil, "n1")
	ask := func(method, path string, body any, headers ...string) answer {
		return g.ask("n1", method, "/v1/tenants"+path, body, headers...)
	}
	wantReason(t, ask("DELETE", "/acme", nil), api.ReasonNotFound)
	wantReason(t, ask("PATCH", "/acme", `{}`), api.ReasonNotFound)
	for _, bad := range []string{`{"pool":"a.b"}`, `{"Pool":"a"}`, `{"limits":{"connections":-1}}`, `{"limit":null}`, `{"reason":"a\nb"}`} {
		wantReason(t, ask("PUT", "/acme", bad), api.ReasonInvalid)
	}
	wantReason(t, ask("PUT", "/acme", `null`), api.ReasonBadRequest)
	wantReason(t, ask("PUT", "/acme", `{"pool":"`+strings.Repeat("a", tenants.MaxSettingsBytes)+`"}`), api.ReasonTooLarge)
	dry := into[api.TenantOutcome](t, ask("POST", "?dry_run=1", acme))
	if dry.Tenant.Name != "acme" || dry.Message != "" {
		t.Errorf("got %+v, want the tenant without a note", dry)
	}
	if stored := g.cluster.View().State.GetTenants(); len(stored) > 0 {
		t.Errorf("got the tenants %v after refused requests and a dry run", stored)
	}

	added := into[api.TenantOutcome](t, ask("POST", "", acme, "Idempotency-Key", "k"))
	into[api.TenantOutcome](t, ask("POST", "", acme, "Idempotency-Key", "k"))
	wantReason(t, ask("POST", "", acme), api.ReasonConflict)
	match := []string{"If-Match", fmt.Sprint(added.Tenant.ModifyIndex)}
	into[api.TenantOutcome](t, ask("POST", "/acme/suspend", api.Note{Reason: "unpaid"}, match...))
	wantReason(t, ask("PATCH", "/acme", `{"pool":"a"}`, match...), api.ReasonPreconditionFailed)
	if got := into[api.TenantOutcome](t, ask("PUT", "/acme", `{"pool":"a"}`)).Tenant; got.State != api.TenantSuspended || got.Settings["reason"] != "unpaid" || got.Settings["auth"] != nil {
		t.Errorf("after PUT: got %+v", got)
	}

	for _, patch := range []string{`{"pool":null}`, `{"limits":{"connections":5}}`, `{"limits":{"messages_per_second":6}}`, `{"suspended":false}`} {
		into[api.TenantOutcome](t, ask("PATCH", "/acme", patch))
	}
	if got := g.storedTenant("acme"); got.Pool != "" || got.Suspended || got.Limits != (tenants.Limits{Connections: 5, MessagesPerSecond: 6}) {
		t.Errorf("after the patches: got %+v", got)
	}

	export := ask("POST", "-export", nil).body
	if got := into[api.TenantOutcome](t, ask("DELETE", "/acme", nil)).Tenant; got.State != api.TenantRemoved {
		t.Errorf("after DELETE: got %+v", got)
	}
	wantReason(t, ask("POST", "/acme/resume", nil), api.ReasonNotFound)
	binary := []string{"Content-Type", "application/octet-stream"}
	wantReason(t, ask("POST", "-import", export[:len(export)/2], binary...), api.ReasonInvalid)
	for _, want := range []string{"ok", "unchanged"} {
		if got := into[api.TenantOutcome](t, ask("POST", "-import", export, binary...)); got.Outcome != want {
			t.Errorf("import: got %+v, want %s", got, want)
		}
	}
	if got := into[api.Tenant](t, ask("GET", "/acme", nil)); !got.Created.Equal(added.Tenant.Created) || got.State != api.TenantActive {
		t.Errorf("after the import: got %+v", got)
	}
}

func TestTenantPages(t *testing.T) {
	g := newRig(t, nil, "n1")
	for _, name := range []string{"a1", "a2", "a3", "a4", "b1"} {
		into[api.TenantOutcome](t, g.ask("n1", "POST", "/v1/tenants", api.AddTenant{Name: name}))
	}
	g.ask("n1", "DELETE", "/v1/tenants/a2", nil)
	g.ask("n1", "POST", "/v1/tenants/a3/suspend", nil)
	for query, want := range map[string]string{"": "a1 a3 a4 b1 of 4", "limit=2": "a1 a3 of 4 a3", "limit=2&after=a3": "a4 b1 of 4",
		"prefix=a&limit=3": "a1 a3 a4 of 3", "state=removed": "a2 of 1", "state=suspended": "a3 of 1"} {
		page, got := into[api.Tenants](t, g.ask("n1", "GET", "/v1/tenants?"+query, nil)), ""
		for _, one := range page.Tenants {
			got += one.Name + " "
		}
		if got = strings.TrimSpace(fmt.Sprint(got, "of ", page.Total, " ", page.Next)); got != want {
			t.Errorf("?%s: got %q, want %q", query, got, want)
		}
	}
}

func TestTenantRoles(t *testing.T) {
	g := newRig(t, withTokens, "n1")
	into[api.TenantOutcome](t, g.ask("n1", "POST", "/v1/tenants", acme, bearer("admin")...))
	into[api.Tenant](t, g.ask("n1", "GET", "/v1/tenants/acme", nil, bearer("viewer")...))
	wantReason(t, g.ask("n1", "POST", "/v1/tenants/acme/suspend", nil, bearer("viewer")...), api.ReasonForbidden)
	into[api.TenantOutcome](t, g.ask("n1", "POST", "/v1/tenants/acme/suspend", nil, bearer("operator")...))
	wantReason(t, g.ask("n1", "PATCH", "/v1/tenants/acme", `{}`, bearer("operator")...), api.ReasonForbidden)
	wantReason(t, g.ask("n1", "POST", "/v1/tenants-export", nil, bearer("operator")...), api.ReasonForbidden)
}

func TestTenantAppHidesSecrets(t *testing.T) {
	const app = `{"pusher":{"id":"1","key":"k","secret":"hidden","previous_secret":"hidden2","webhook_url":"https://app.example/?hidden"}}`
	g := newRig(t, nil, "n1")
	into[api.TenantOutcome](t, g.ask("n1", "POST", "/v1/tenants", acme))
	got := into[api.TenantOutcome](t, g.ask("n1", "PATCH", "/v1/tenants/acme", app)).Tenant.Settings["pusher"]
	if got == nil || strings.Contains(fmt.Sprint(got), "hidden") {
		t.Errorf("got the app %v, want one without secrets", got)
	}
}

// copyOfTenants is a fake admin.Tenants with fixed records.
type copyOfTenants struct {
	admin.Tenants
	records []*clusterv1.TenantRecord
}

func (c copyOfTenants) Records() []*clusterv1.TenantRecord { return c.records }
func (copyOfTenants) Ready() error                         { return nil }
func (copyOfTenants) Usage(string) tenants.Usage           { return tenants.Usage{} }
func (copyOfTenants) Check(*tenants.Tenant) error          { return nil }
func (copyOfTenants) Warnings(*tenants.Tenant) []string    { return nil }

// TestFirstTenantPrecedesRing verifies that a node shows a tenant that it has applied, although its
// ring still has no tenants.
func TestFirstTenantPrecedesRing(t *testing.T) {
	local := copyOfTenants{records: []*clusterv1.TenantRecord{{Name: "acme", Document: []byte("{}")}}}
	g := newRig(t, func(_ *admin.Config, deps *admin.Deps) { deps.Tenants = local }, "n1")
	if got := into[api.Tenant](t, g.ask("n1", "GET", "/v1/tenants/acme?consistency=stale", nil)); got.State != api.TenantActive {
		t.Errorf("got %+v, want an active tenant", got)
	}
	wantReason(t, g.ask("n1", "GET", "/v1/tenants/acme?consistency=leader", nil), api.ReasonNotFound)
}
