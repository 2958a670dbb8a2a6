//go:build slow

package admin_test

import (
	"strings"
	"testing"

	"hawser/cluster/admin"
	"hawser/cluster/admin/api"
)

func TestBadRequests(t *testing.T) {
	g := newRig(t, func(c *admin.Config, _ *admin.Deps) { c.MaxBodyBytes = 2048 }, "n1", "n2")
	for _, body := range []string{
		`{"weight":50,"wieght":1}`, `{"weight":`, `[]`, `{"weight":"heavy"}`, `{"weight":-1}`, `{"weight":1}{}`,
		`{"weight":5000000000}`,
	} {
		wantReason(t, g.ask("n1", "PUT", "/v1/nodes/n2/weight", body), api.ReasonBadRequest)
	}
	wantReason(t, g.ask("n1", "PUT", "/v1/nodes/n2/weight", `{}`), api.ReasonInvalid)
	wantReason(t, g.ask("n1", "PUT", "/v1/nodes/n9/weight", `{"weight":1}`), api.ReasonNotFound)
	large := `{"reason":"` + strings.Repeat("x", 4096) + `"}`
	wantReason(t, g.ask("n1", "POST", "/v1/freeze", large), api.ReasonTooLarge)
	// The limit also applies to forwarded requests.
	wantReason(t, g.ask("n2", "POST", "/v1/freeze", large), api.ReasonTooLarge)
	wantReason(t, g.ask("n1", "GET", "/v1/nothing", nil), api.ReasonNotFound)
	for _, c := range []struct {
		method, path, body string
		reason             api.Reason
		unknown            api.Unknown
	}{
		{"POST", "/v1/nothing", `{}`, api.ReasonNotFound, api.UnknownOperation},
		{"PATCH", "/v1/freeze", `{}`, api.ReasonMethodNotAllowed, api.UnknownOperation},
		{"POST", "/v1/freeze?newer=1", `{}`, api.ReasonBadRequest, api.UnknownOption},
		{"POST", "/v1/freeze", `{"newer":1}`, api.ReasonBadRequest, api.UnknownOption},
		{"POST", "/v1/freeze", `[]`, api.ReasonBadRequest, ""},
		{"PUT", "/v1/nodes/n9/weight", `{"weight":1}`, api.ReasonNotFound, ""},
	} {
		if got := wantReason(t, g.ask("n2", c.method, c.path, c.body), c.reason).Unknown; got != c.unknown {
			t.Errorf("%s %s %s: got unknown %q, want %q", c.method, c.path, c.body, got, c.unknown)
		}
	}
	a := g.ask("n1", "PATCH", "/v1/nodes/n1/drain", nil)
	wantReason(t, a, api.ReasonMethodNotAllowed)
	if got := a.header.Get("Allow"); got != "GET, POST" {
		t.Errorf("got Allow %q, want GET, POST", got)
	}
	wantReason(t, g.ask("n1", "GET", "/v1/nodes?consistency=perfect", nil), api.ReasonBadRequest)
	wantReason(t, g.ask("n1", "GET", "/v1/ring?wait=soon", nil), api.ReasonBadRequest)
	wantReason(t, g.ask("n1", "GET", "/v1/ring?from=1&from=2", nil), api.ReasonBadRequest)
	wantReason(t, g.ask("n1", "POST", "/v1/tokens", api.CreateToken{TTLSeconds: 1 << 30}), api.ReasonInvalid)
	wantReason(t, g.ask("n1", "PUT", "/v1/pins", api.Pin{Tenant: "a", Session: "b"}), api.ReasonInvalid)
}
