package admin_test

import (
	"fmt"
	"strings"
	"testing"

	"hawser/cluster/admin/api"
)

func TestTenantEffect(t *testing.T) {
	g := newRig(t, nil, "n1")
	for _, step := range []struct{ method, path, body, keys, warning string }{
		{"POST", "", acme, "[auth.hmac_secret] [] []", "disconnected"},
		{"PATCH", "/acme", `{"limits":{"connections":5}}`, "[limits.connections] [] []", ""},
		{"PATCH", "/acme", `{"auth":{"hmac_secret":"` + tenantSecret + `2"}}`, "[] [auth.hmac_secret] []", ""},
		{"PUT", "/acme?dry_run=1", `{"limits":{"connections":9}}`, "[] [limits.connections] [auth.hmac_secret]", "node-wide keys"},
		{"PUT", "/acme", `{"limits":{"connections":9}}`, "[] [limits.connections] [auth.hmac_secret]", "node-wide keys"},
		{"PATCH", "/acme", `{"pool":"glod"}`, "[pool] [] []", `no node in pool "glod"`},
		{"POST", "/acme/suspend", `{}`, "[] [] []", ""},
		{"POST", "", `{"name":"Acme"}`, "[] [] []", "case-sensitive"},
		{"POST", "", `{"name":"keyless"}`, "[] [] []", "node-wide keys"},
		{"DELETE", "/acme", `{}`, "[] [] [limits.connections pool]", ""},
	} {
		got := into[api.TenantOutcome](t, g.ask("n1", step.method, "/v1/tenants"+step.path, step.body))
		keys, warnings := fmt.Sprint(got.Added, got.Changed, got.Removed), strings.Join(got.Warnings, "\n")
		if keys != step.keys || !strings.Contains(warnings, step.warning) || (warnings == "") != (step.warning == "") {
			t.Errorf("%s %s %s: got %s and %q, want %s and %q", step.method, step.path, step.body, keys, warnings, step.keys, step.warning)
		}
	}
	for _, step := range []struct{ method, path, body, reason, want string }{
		{"POST", "/acme/resume", `{}`, string(api.ReasonNotFound), "has been removed"},
		{"PATCH", "/Acme", `{"limits":{"state_bytes":1048576}}`, string(api.ReasonInvalid), "is 1MiB: must be at least 8MiB"},
	} {
		if got := g.ask("n1", step.method, "/v1/tenants"+step.path, step.body); !strings.Contains(string(got.body), step.reason) || !strings.Contains(string(got.body), step.want) {
			t.Errorf("%s %s: got %s, want %q", step.method, step.path, got.body, step.want)
		}
	}
}
