package transport

import (
	"context"
	"net/http"
	"net/netip"
	"strings"
	"testing"

	"hawser/edge/transport/admission"
	"hawser/edge/transport/sse"
	"hawser/tests/testkit"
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

// forwardTo forwards commands to the node that serves an event stream. It stands in for
// NATS.
type forwardTo struct{ *Server }

func (f forwardTo) Command(_ context.Context, _, tenant, name string, body []byte) error {
	return f.Server.Command(tenant, name, body)
}

// TestEventStreamSecret verifies that the URL of an event stream is not enough to send
// commands to it, either directly or through another node.
func TestEventStreamSecret(t *testing.T) {
	testkit.SkipIfShort(t)
	for _, required := range []bool{false, true} {
		configure := func(id string) func(*Config) {
			return func(c *Config) { c.NodeID, c.RequireStreamSecret, c.MaxMessageBytes = id, required, 128 }
		}
		home := newRig(t, "goroutine", rigOptions{edge: configure("home")})
		other := newRig(t, "goroutine", rigOptions{edge: configure("other"), second: true, deps: func(d *Deps) { d.Streams = forwardTo{home.server} }})
		for _, entry := range []*rig{home, other} {
			l := home.listen(t, "POST", "/ws/demo", admission.TypeLines, connectCommand)
			readOnly := home.listen(t, "GET", "/ws/demo?channel=chat", admission.TypeEvents, "")
			secret := "secret=" + l.secret + "\n"
			withoutSecret := map[bool][2]int{false: {204, 404}, true: {403, 403}}[required]
			for _, step := range []struct {
				what, name, body string
				want             int
			}{
				{"an SDK of release 0.1", l.id, pingCommand, withoutSecret[0]},
				{"a wrong secret", l.id, "secret=wrong\n" + pingCommand, 404},
				{"an empty secret", l.id, "secret=\n" + pingCommand, 404},
				{"the largest message", l.id, secret + pingCommand + strings.Repeat(" ", 128-len(pingCommand)), 204},
				{"one byte more", l.id, secret + strings.Repeat(" ", 129), 413},
				{"no secret after it was used", l.id, pingCommand, withoutSecret[1]},
				{"a close without it", l.id, "", withoutSecret[1]},
				{"a GET stream", readOnly.id, pingCommand, withoutSecret[1]},
				{"a GET stream with an empty secret", readOnly.id, "secret=\n" + pingCommand, 404},
				{"a close", l.id, secret, 204},
			} {
				if got := entry.post(t, step.name, step.body); got != step.want {
					t.Errorf("required %v, %s: got %d, want %d", required, step.what, got, step.want)
				}
			}
			pongs := 0
			for event := l.next(); event != ""; event = l.next() {
				pongs += strings.Count(event, `"pong"`)
			}
			if limit := map[bool]int{false: 2, true: 1}[required]; pongs > limit {
				t.Errorf("required %v: %d commands were run, want at most %d", required, pongs, limit)
			}
		}
		home.counts.with(func() {
			if got := home.counts.proofs; got[sse.ProofSecret] != 4 || (got[sse.ProofName] == 0) != required || got[sse.ProofRejected] == 0 {
				t.Errorf("required %v: counted %v", required, got)
			}
		})
	}
}

// TestEventStreamWithoutSecretIsBound verifies the rule for streams that were opened with a
// bearer token. A command without the secret must carry the same token or come from the
// same address.
func TestEventStreamWithoutSecretIsBound(t *testing.T) {
	r := newRig(t, "goroutine", rigOptions{edge: func(c *Config) { c.ForwardedFrom = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")} }})
	l := r.listen(t, "POST", "/ws/demo", admission.TypeLines, connectCommand, "Authorization", "Bearer ann", "X-Forwarded-For", "192.0.2.1")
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
