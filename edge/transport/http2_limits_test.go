package transport

import (
	"net/http"
	"strings"
	"testing"

	"hawser/actors"
	"hawser/actors/ports"
	"hawser/edge/transport/admission"
	"hawser/edge/transport/message"
)

// TestHeaderLimit verifies that the header size limit is the same in every HTTP version,
// and that a rejected request does not affect the next one.
func TestHeaderLimit(t *testing.T) {
	eachWay(t, func(t *testing.T, way string) {
		r := newRig(t, way, rigOptions{edge: func(c *Config) { c.MaxHeaderBytes = 4096 }})
		for _, tt := range []struct{ size, want int }{{4200, 431}, {6000, 431}, {3900, 200}} {
			response, _ := r.ask("GET /ws/health HTTP/1.1\nHost: x\nCookie: a=" + strings.Repeat("x", tt.size) + "\n\n")
			if response.StatusCode != tt.want {
				t.Errorf("a cookie of %d bytes: got %s, want %d", tt.size, response.Status, tt.want)
			}
		}
		if n := r.counts.refusedAs(admission.RefuseHeaderTooBig); n != 2 {
			t.Errorf("counted %d refusals, want 2", n)
		}
	})
}

// handshakes is a Sessions that reports the handshake of each connection.
type handshakes struct {
	Sessions
	seen chan ports.Handshake
}

func (h handshakes) Attach(p actors.AttachParams, bind func(message.Conn)) {
	h.seen <- p.Handshake
	h.Sessions.Attach(p, bind)
}

// TestPassHeaders verifies that the backend can receive the Host header, which net/http
// stores separately from the other headers.
func TestPassHeaders(t *testing.T) {
	eachWay(t, func(t *testing.T, way string) {
		seen := make(chan ports.Handshake, 1)
		r := newRig(t, way, rigOptions{edge: func(c *Config) { c.PassHeaders = []string{"host", "tracestate"} },
			deps: func(d *Deps) { d.Sessions = handshakes{d.Sessions, seen} }})
		const header = "Host: acme.example.org\nTracestate: a=1\nTracestate: b=2\n"
		for _, request := range []string{
			"GET /ws/demo HTTP/1.1\n" + header + "Upgrade: websocket\nConnection: Upgrade\nSec-WebSocket-Version: " +
				"13\nSec-WebSocket-Key: AQIDBAUGBwgJCgsMDQ4PEA==\nSec-WebSocket-Protocol: hawser.v1.json\n\n",
			"GET /ws/demo?channel=chat HTTP/1.1\n" + header + "\n",
		} {
			if response, _ := r.ask(request); response.StatusCode > http.StatusOK {
				t.Fatalf("got %s", response.Status)
			}
			if got := (<-seen).Header; got["host"] != "acme.example.org" || got["tracestate"] != "a=1, b=2" {
				t.Errorf("got %v, want the host and both lines of tracestate", got)
			}
		}
	})
}
