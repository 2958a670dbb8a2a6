package transport

import (
	"net/http"
	"testing"

	"hawser/edge/transport/admission"
)

const (
	connectCommand = `{"id":1,"connect":{}}`
	pingCommand    = `{"ping":{}}`
)

// post sends a command request with exactly the given body and returns the status.
func (r *rig) post(t *testing.T, name, body string, header ...string) int {
	t.Helper()
	response := r.request(t, "POST", "/ws/demo?stream="+name, body, header...)
	response.Body.Close()
	return response.StatusCode
}

// TestEventStreamNeedsSecret verifies that neither the token nor the address of the client that
// opened a stream replaces its secret.
func TestEventStreamNeedsSecret(t *testing.T) {
	r := newRig(t, "goroutine", rigOptions{})
	l := r.listen(t, "POST", "/ws/demo", admission.TypeLines, connectCommand, "Authorization", "Bearer ann")
	for _, tt := range []struct {
		body string
		want int
	}{
		{pingCommand, http.StatusForbidden},
		{"", http.StatusForbidden},
		{"secret=wrong\n" + pingCommand, http.StatusNotFound},
		{"secret=" + l.secret + "\n" + pingCommand, http.StatusNoContent},
	} {
		if got := r.post(t, l.id, tt.body, "Authorization", "Bearer ann"); got != tt.want {
			t.Errorf("%+v: got %d", tt, got)
		}
	}
	if err := r.server.Command("demo", l.id, []byte(pingCommand)); err == nil {
		t.Error("a command that another node has forwarded needs no secret")
	}
}
