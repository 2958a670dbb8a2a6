package hooks

import (
	"net/http"
	"testing"

	"hawser/actors/ports"
	"hawser/actors/session"
	appv1 "hawser/proto/app/v1"
)

// TestGreetingNeedsRawPath verifies that "close" cannot admit a client that it cannot close.
func TestGreetingNeedsRawPath(t *testing.T) {
	for _, body := range []string{`{"close":{}}`, `{"replies":[{"text":"hi"}]}`} {
		c, _ := asking(t, respond(http.StatusOK, body), nil)
		if _, err := login(c, ports.LoginRequest{Tenant: "demo"}); err != ErrInvalidResponse {
			t.Errorf("%s for another client: got %v, want an invalid response", body, err)
		}
		id, err := login(c, ports.LoginRequest{
			Tenant:    "demo",
			Handshake: ports.Handshake{Raw: new(session.RawHandshake)},
		})
		if err != nil || id.Greeting == nil {
			t.Errorf("%s for a raw client: got %+v and the error %v, want a greeting", body, id, err)
		}
	}
	_, err := ApplyConnect(&appv1.ConnectDecision{Close: new(appv1.MessageAnswer_Close)}, ports.Identity{}, nil)
	if err == nil {
		t.Error("a filter's decision with a close frame has admitted the client")
	}
}
