//go:build slow

package transport

import (
	"encoding/json"
	"net"
	"net/netip"
	"testing"

	"hawser/actors"
	"hawser/cluster/peer"
	"hawser/edge/frame"
	"hawser/edge/transport/message"
	"hawser/tests/wsconform"
)

// keepsURLs is a Sessions that reports the AttachParams.KeepsURL value of each connection.
type keepsURLs struct {
	Sessions
	got chan bool
}

func (k keepsURLs) Attach(p actors.AttachParams, bind func(message.Conn)) {
	k.got <- p.KeepsURL
	k.Sessions.Attach(p, bind)
}

// TestProxiedClientKeepsURL verifies that a client behind a proxy is not redirected. If the
// client is relayed, its home node must be notified of the proxy.
func TestProxiedClientKeepsURL(t *testing.T) {
	for _, engine := range []string{"auto", "goroutine"} {
		for _, placement := range []string{PlaceRelay, PlaceRedirect} {
			t.Run(engine+"/"+placement, func(t *testing.T) {
				atHome := make(chan bool, 1)
				p := newPlainPair(t, engine, rigOptions{
					edge: func(c *Config) {
						c.Placement, c.ProxyFrom = placement, []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}
					},
					deps: func(d *Deps) { d.Sessions = keepsURLs{d.Sessions, atHome} }})
				socket, err := net.Dial("tcp", p.entry.addr)
				if err != nil {
					t.Fatal(err)
				}
				defer socket.Close()
				socket.Write(proxyV4)
				conn, err := wsconform.Handshake(socket, "/ws/demo?session=s1",
					"Sec-WebSocket-Protocol: hawser.v1.json")
				if err != nil {
					t.Fatal(err)
				}
				conn.Write(masked(frame.Text, resuming))
				p.entry.until("the client is served", func() bool {
					return len(atHome)+p.entry.counts.placedAs(DecideHere) > 0
				})
				if placement != PlaceRelay {
					return
				}
				keepsURL := false
				if len(atHome) > 0 {
					keepsURL = <-atHome
				}
				if !keepsURL {
					t.Error("a move would lead the client past its proxy")
				}
			})
		}
	}
}

func TestPlaceBehindProxy(t *testing.T) {
	const request, home = "GET /v1/place?tenant=demo&session=s1 HTTP/1.1\nHost: x\n", "ws://home.example.org"
	for name, tt := range map[string]struct {
		config        func(*Config)
		request, want string
	}{
		"direct":         {func(*Config) {}, request + "\n", home},
		"unlisted proxy": {func(*Config) {}, request + "X-Forwarded-For: 192.0.2.1\n\n", ""},
		"public URL":     {func(c *Config) { c.PublicURLs = true }, request + "X-Forwarded-For: 192.0.2.1\n\n", home},
		"PROXY header": {func(c *Config) { c.ProxyFrom = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")} },
			"PROXY TCP4 192.0.2.1 192.0.2.2 1 2\n" + request + "\n", ""},
	} {
		t.Run(name, func(t *testing.T) {
			var got placeResponse
			response := newPlainPair(t, "auto", rigOptions{edge: tt.config}).entry.get(tt.request)
			err := json.NewDecoder(response.Body).Decode(&got)
			if err != nil || got.Node != "home" || got.URL != tt.want {
				t.Errorf("got %+v, %v, want the URL %q", got, err, tt.want)
			}
		})
	}
}

func newPlainPair(t *testing.T, engine string, o rigOptions) *pair {
	return newPair(t, engine, func(string) *peer.Files { return nil }, o)
}
