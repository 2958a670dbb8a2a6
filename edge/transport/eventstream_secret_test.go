package transport

import (
	"net/http"
	"net/netip"
	"strings"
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

// TestEventStreamWithoutSecretIsBound verifies the rule for streams that were opened with a
// bearer token. A command without the secret must carry the same token or come from the
// same address.
func TestEventStreamWithoutSecretIsBound(t *testing.T) {
	r := newRig(t, "goroutine", rigOptions{
		edge: func(c *Config) { c.ForwardedFrom = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")} },
	})
	l := r.listen(t, "POST", "/ws/demo", admission.TypeLines, connectCommand, "Authorization", "Bearer ann",
		"X-Forwarded-For", "192.0.2.1")
	withoutDigests := strings.Join(strings.Split(l.id, ".")[:2], ".")
	for _, tt := range []struct {
		name, body, token, from string
		want                    int
	}{
		{l.id, pingCommand, "", "192.0.2.2", 403},
		{l.id, pingCommand, "eve", "192.0.2.2", 403},
		{withoutDigests, pingCommand, "", "192.0.2.2", 404},
		{l.id, "secret=wrong\n" + pingCommand, "", "192.0.2.2", 404},
		{l.id, pingCommand, "ann", "192.0.2.2", 204},
		{l.id, pingCommand, "", "192.0.2.1", 204},
		{l.id, "secret=" + l.secret + "\n" + pingCommand, "", "192.0.2.2", http.StatusNoContent},
	} {
		if got := r.post(t, tt.name, tt.body, "Authorization", tt.token, "X-Forwarded-For", tt.from); got != tt.want {
			t.Errorf("%+v: got %d", tt, got)
		}
	}
}
