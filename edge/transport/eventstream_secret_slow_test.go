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
	configure := func(id string) func(*Config) {
		return func(c *Config) { c.NodeID, c.MaxMessageBytes = id, 128 }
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
		for _, step := range []struct {
			what, name, body string
			want             int
		}{
			{"no secret", l.id, pingCommand, 403},
			{"a wrong secret", l.id, "secret=wrong\n" + pingCommand, 404},
			{"an empty secret", l.id, "secret=\n" + pingCommand, 404},
			{"the largest message", l.id, secret + pingCommand + strings.Repeat(" ", 128-len(pingCommand)), 204},
			{"one byte more", l.id, secret + strings.Repeat(" ", 129), 413},
			{"no secret after it was used", l.id, pingCommand, 403},
			{"a close without it", l.id, "", 403},
			{"a GET stream", readOnly.id, pingCommand, 403},
			{"a GET stream with an empty secret", readOnly.id, "secret=\n" + pingCommand, 404},
			{"a close", l.id, secret, 204},
		} {
			if got := entry.post(t, step.name, step.body); got != step.want {
				t.Errorf("%s: got %d, want %d", step.what, got, step.want)
			}
		}
		pongs := 0
		for event := l.next(); event != ""; event = l.next() {
			pongs += strings.Count(event, `"pong"`)
		}
		if pongs > 1 {
			t.Errorf("%d commands were run, want at most 1", pongs)
		}
	}
	home.counts.with(func() {
		got := home.counts.proofs
		if got[sse.ProofSecret] != 4 || got[sse.ProofRejected] == 0 {
			t.Errorf("counted %v", got)
		}
	})
}
