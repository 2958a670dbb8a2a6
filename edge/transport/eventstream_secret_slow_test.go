//go:build slow

package transport

import (
	"context"
	"strings"
	"testing"

	"hawser/edge/transport/admission"
	"hawser/edge/transport/sse"
)

// forwardTo forwards commands to the node that serves an event stream. It stands in for
// NATS.
type forwardTo struct{ *Server }

func (f forwardTo) Command(_ context.Context, _, tenant, name string, body []byte) error {
	return f.Server.Command(tenant, name, body)
}

// TestEventStreamSecret verifies that the URL of an event stream is not enough to send
// commands to it, either directly or through another node.
func TestEventStreamSecret(t *testing.T) {
	for _, required := range []bool{false, true} {
		configure := func(id string) func(*Config) {
			return func(c *Config) { c.NodeID, c.RequireStreamSecret, c.MaxMessageBytes = id, required, 128 }
		}
		home := newRig(t, "goroutine", rigOptions{edge: configure("home")})
		other := newRig(t, "goroutine", rigOptions{
			edge:   configure("other"),
			second: true,
			deps:   func(d *Deps) { d.Streams = forwardTo{home.server} },
		})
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
			got := home.counts.proofs
			if got[sse.ProofSecret] != 4 || (got[sse.ProofName] == 0) != required || got[sse.ProofRejected] == 0 {
				t.Errorf("required %v: counted %v", required, got)
			}
		})
	}
}
