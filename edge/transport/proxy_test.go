package transport

import (
	"net/http"
	"net/netip"
	"testing"
	"time"

	"hawser/actors"
	"hawser/edge/transport/admission"
	"hawser/edge/transport/message"
	"hawser/tests/wsconform"
)

// proxyHeader returns a PROXY header for an IPv4 client.
func proxyHeader(client ...byte) []byte {
	b := append([]byte("\r\n\r\n\x00\r\nQUIT\n\x21\x11\x00\x0c"), client...)
	return append(b, 127, 0, 0, 1, 0x10, 0, 0x1f, 0x90)
}

var proxyV4 = proxyHeader(203, 0, 113, 9)

// attached is a Sessions that reports the remote address of each session.
type attached struct {
	Sessions
	remotes chan string
}

func (a attached) Attach(p actors.AttachParams, bind func(message.Conn)) {
	a.remotes <- p.Handshake.Remote
	a.Sessions.Attach(p, bind)
}

// TestForwardedFor verifies that limits and sessions use the client's address behind an
// HTTP proxy, and that a client cannot forge its address.
func TestForwardedFor(t *testing.T) {
	const most = 2
	play := func(t *testing.T, engine, from string, steps []struct {
		header, want string
	}) {
		remotes := make(chan string, len(steps))
		r := newRig(t, engine, rigOptions{
			edge: func(c *Config) {
				c.ForwardedFrom, c.Limits.MaxConnsPerIP = []netip.Prefix{netip.MustParsePrefix(from)}, most
				c.CloseTimeout = 200 * time.Millisecond // time until a refused client is disconnected
			},
			deps: func(d *Deps) { d.Sessions = attached{d.Sessions, remotes} },
		})
		for _, step := range steps {
			socket, err := r.open()
			if err != nil {
				t.Fatal(err)
			}
			defer socket.Close()
			socket.SetDeadline(time.Now().Add(patience))
			got := "refused"
			if _, err := wsconform.Handshake(socket, "/ws/demo", "Sec-WebSocket-Protocol: hawser.v1.json",
				"X-Forwarded-For: "+step.header); err == nil {
				got = <-remotes
			}
			if got != step.want {
				t.Errorf("%q: got %s, want %s", step.header, got, step.want)
			}
		}
	}
	eachWay(t, func(t *testing.T, engine string) {
		t.Run("believed", func(t *testing.T) {
			play(t, engine, "127.0.0.0/8", []struct{ header, want string }{
				{"203.0.113.9", "203.0.113.9"}, {"198.51.100.1, 203.0.113.9, 127.0.0.1", "203.0.113.9"},
				{"203.0.113.9", "refused"}, {"203.0.113.10", "203.0.113.10"}})
		})
		t.Run("of a stranger", func(t *testing.T) {
			play(t, engine, "10.0.0.0/8", []struct{ header, want string }{
				{"203.0.113.9", "127.0.0.1"}, {"203.0.113.10", "127.0.0.1"}, {"203.0.113.11", "refused"}})
		})
	})
}

// TestForwardedFor_Stream is like TestForwardedFor, but for an event stream.
func TestForwardedFor_Stream(t *testing.T) {
	eachWay(t, func(t *testing.T, engine string) {
		remotes := make(chan string, 1)
		r := newRig(t, engine, rigOptions{
			edge: func(c *Config) { c.ForwardedFrom = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")} },
			deps: func(d *Deps) { d.Sessions = attached{d.Sessions, remotes} },
		})
		r.listen(t, http.MethodGet, "/ws/demo?channel=news", admission.TypeEvents, "", "X-Forwarded-For", "203.0.113.9")
		if got := <-remotes; got != "203.0.113.9" {
			t.Errorf("got %s, want the client's", got)
		}
	})
}
