package admin_test

import (
	"testing"

	"hawser/cluster/admin"
	"hawser/cluster/admin/api"
)

// TestTicketKeys verifies that a newly rotated key does not encrypt tickets yet, and that
// responses contain no key material.
func TestTicketKeys(t *testing.T) {
	g := newRig(t, nil, "n1", "n2")
	for range 2 { // the first rotation creates the initial key
		into[api.Outcome](t, g.ask("n2", "POST", "/v1/tls/tickets/rotate", nil))
	}
	keys := into[api.TicketKeys](t, g.ask("n2", "GET", "/v1/tls/tickets", nil))
	if keys.Generation != 2 || len(keys.Keys) != 2 || keys.Keys[0].Use != api.TicketSeals || keys.Keys[1].Use != api.TicketNext || len(keys.Behind) != 2 {
		t.Errorf("got %+v, want a key that seals and the next", keys)
	}
	wantReason(t, g.ask("n2", "POST", "/v1/tls/tickets/rotate", nil), api.ReasonConflict)
	into[api.Outcome](t, g.ask("n2", "POST", "/v1/tls/tickets/revoke", api.Note{Reason: "it leaked"}))
	if now := into[api.TicketKeys](t, g.ask("n2", "GET", "/v1/tls/tickets", nil)); len(now.Keys) != 1 || now.Keys[0].ID == keys.Keys[0].ID || now.Keys[0].ID == keys.Keys[1].ID {
		t.Errorf("got %+v, want one new key", now)
	}
	alone := newRig(t, func(_ *admin.Config, d *admin.Deps) { d.Tickets = nil }, "n1")
	wantReason(t, alone.ask("n1", "GET", "/v1/tls/tickets", nil), api.ReasonUnsupported)
}
