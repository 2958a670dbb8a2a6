package hooks

import (
	"testing"

	"hawser/actors/ports"
	"hawser/actors/session"
	"hawser/proto/codec"
)

// A backend that was written for an earlier release may reject unknown fields.
func TestLoginMessage_OmitsUnusedNewFields(t *testing.T) {
	for want, raw := range map[string]*session.RawHandshake{
		`{"tenant":"demo","headers":[]}`:                       nil,
		`{"tenant":"demo","headers":[],"subprotocols":["v1"]}`: {Subprotocols: []string{"v1"}},
	} {
		m := LoginMessage(ports.LoginRequest{Tenant: "demo", Handshake: ports.Handshake{Raw: raw}}, nil)
		if got := string(codec.AppendMessage(nil, m)); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
