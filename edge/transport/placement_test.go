package transport

import (
	"io"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"hawser/actors"
	"hawser/cluster/peer"
	"hawser/cluster/peer/peertest"
	"hawser/edge/frame"
	"hawser/edge/transport/internal/relay"
	"hawser/proto/cause"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/tests/wsconform"
)

// eachPeek runs f with each engine and HTTP version. Clients that send a resume token are
// placed on the home node.
func eachPeek(t *testing.T, o rigOptions, f func(t *testing.T, p *pair)) {
	eachWay(t, func(t *testing.T, engine string) {
		f(t, newPair(t, engine, func(string) *peer.Files { return nil }, o))
	})
}

// masked returns a single client frame.
func masked(op frame.Opcode, payload string) []byte {
	return frame.AppendMasked(nil, op, []byte(payload), [4]byte{1, 2, 3, 4})
}

// TestPeek_Silent verifies that a client that sends nothing is served locally after
// PeekTimeout. The wait must not extend the client's connect timeout.
func TestPeek_Silent(t *testing.T) {
	eachPeek(t, rigOptions{edge: func(c *Config) { c.PeekTimeout = 40 * time.Millisecond },
		actors: func(c *actors.Config) { c.ConnectTimeout = 40 * time.Millisecond }}, func(t *testing.T, p *pair) {
		c := p.entry.dial(t)
		if got := c.closeCode(); got != cause.ConnectTimeout {
			t.Errorf("got %d, want %d", got, cause.ConnectTimeout)
		}
		if n := p.entry.counts.placedAs(DecideUnusual); n != 1 {
			t.Errorf("counted %d as unusual, want 1", n)
		}
	})
}

// TestPeek_Gone verifies that nothing leaks if a client disconnects before its first
// message.
func TestPeek_Gone(t *testing.T) {
	eachPeek(t, rigOptions{}, func(t *testing.T, p *pair) {
		for _, sent := range []string{"", "\x81"} {
			c := p.entry.dial(t)
			c.write([]byte(sent))
			c.conn.Close()
		}
		p.entry.until("both are gone", func() bool { return p.entry.sockets() == 0 })
		p.entry.dial(t) // still waiting for its first message when the rig shuts down
	})
}

// TestPeek_Alone verifies that a single node does not wait for the first message.
func TestPeek_Alone(t *testing.T) {
	eachPeek(t, rigOptions{}, func(t *testing.T, p *pair) {
		p.placer.alone.Store(true)
		c := p.entry.dial(t)
		p.entry.until("the session is there before a byte", func() bool { return p.entry.system.Conns() == 1 })
		c.send(resuming)
		if got := c.next().GetConnected().GetNode(); got != "entry" {
			t.Errorf("connected to %q, want entry", got)
		}
		if len(p.entry.counts.placed) != 0 {
			t.Errorf("placed %v, want nothing", p.entry.counts.placed)
		}
	})
}

func TestPlacement_Accept(t *testing.T) {
	eachPeek(t, rigOptions{edge: func(c *Config) { c.Placement = PlaceAccept }}, func(t *testing.T, p *pair) {
		c := p.entry.dial(t)
		c.send(resuming)
		if got := c.next().GetConnected().GetNode(); got != "entry" {
			t.Errorf("connected to %q, want entry", got)
		}
	})
}

// TestRelay_TellsHome verifies that the home node receives the client address reported by a
// load balancer, along with everything negotiated in the handshake.
func TestRelay_TellsHome(t *testing.T) {
	eachSocket(t, func(t *testing.T, engine string) {
		stub := peertest.Open(t, peertest.Config("home", nil), peer.Deps{})
		streams := stub.Layer(peer.Relay)
		p := newPair(t, engine, func(string) *peer.Files { return nil },
			rigOptions{edge: func(c *Config) { c.ProxyFrom = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")} }})
		p.placer.elsewhere.PeerAddr = stub.Addr()
		socket, err := net.Dial("tcp", p.entry.addr)
		if err != nil {
			t.Fatal(err)
		}
		defer socket.Close()
		socket.SetDeadline(time.Now().Add(patience))
		socket.Write(proxyHeader(192, 0, 2, 7))
		conn, err := wsconform.Handshake(p.entry.wrap(socket), "/ws/demo", "Sec-WebSocket-Protocol: hawser.v1.json",
			"Authorization: Bearer "+longToken)
		if err != nil {
			t.Fatal(err)
		}
		conn.Write(masked(frame.Text, resuming))
		var open clusterv1.RelayOpen
		for open.Tenant == "" { // the poll engine opens a trunk before it finds that the request does not fit
			stream, err := streams.Accept()
			if err != nil {
				t.Fatal(err)
			}
			defer stream.Close()
			if err := relay.ReadMessage(stream, &open); err != nil {
				t.Fatal(err)
			}
			if open.Shared {
				relay.WriteMessage(stream, &clusterv1.RelayAnswer{Accepted: true})
			}
		}
		if open.Remote != "192.0.2.7" || open.Tenant != "demo" || open.Token != longToken ||
			open.From != "entry" || open.To != "home" ||
			open.Version != 7 || open.Subprotocol != "hawser.v1.json" || open.Deflate || open.Fresh ||
			open.ClusterId != peertest.Cluster {
			t.Errorf("got %v", &open)
		}
	})
}

// TestRelay_HomeRefuses verifies that the home node rejects invalid relay requests.
func TestRelay_HomeRefuses(t *testing.T) {
	eachSocket(t, func(t *testing.T, engine string) {
		p := newPair(t, engine, func(string) *peer.Files { return nil }, rigOptions{})
		other := peertest.Open(t, peertest.Config("entry", nil), peer.Deps{}).Layer(peer.Relay)
		good := func() *clusterv1.RelayOpen {
			return &clusterv1.RelayOpen{
				ClusterId:   peertest.Cluster,
				From:        "entry",
				To:          "home",
				Tenant:      "demo",
				Subprotocol: "hawser.v1.json",
			}
		}
		for want, change := range map[string]func(*clusterv1.RelayOpen){
			relay.ReasonWrongCluster: func(o *clusterv1.RelayOpen) { o.ClusterId = "other" },
			relay.ReasonWrongNode:    func(o *clusterv1.RelayOpen) { o.From = "third" },
			relay.ReasonBadRequest:   func(o *clusterv1.RelayOpen) { o.Tenant = "a.b" },
			"bad_request ":           func(o *clusterv1.RelayOpen) { o.Subprotocol = "graphql" },
			"bad_request  ":          func(o *clusterv1.RelayOpen) { o.Deflate = true },
			"wrong_node ":            func(o *clusterv1.RelayOpen) { o.To = "third" },
		} {
			open := good()
			change(open)
			stream, err := other.DialContext(t.Context(), "home", p.homePort.Addr())
			if err != nil {
				t.Fatal(err)
			}
			var answer clusterv1.RelayAnswer
			if err := relay.WriteMessage(stream, open); err != nil {
				t.Fatal(err)
			}
			if err := relay.ReadMessage(stream, &answer); err != nil || answer.Accepted ||
				answer.Reason != strings.TrimSpace(want) {
				t.Errorf("got %v, %v: want %s", &answer, err, want)
			}
			stream.Close()
		}
		stream, err := other.DialContext(t.Context(), "home", p.homePort.Addr())
		if err != nil {
			t.Fatal(err)
		}
		defer stream.Close()
		stream.SetDeadline(time.Now().Add(patience))
		io.WriteString(stream, "\xff\xff\xff\xff and more")
		if _, err := stream.Read(make([]byte, 1)); err == nil {
			t.Error("garbage was answered")
		}
		p.home.until("nothing is counted", func() bool { return p.home.sockets() == 0 })
	})
}

func TestConfig_Placement(t *testing.T) {
	for field, change := range map[string]func(*Config){
		"Placement":    func(c *Config) { c.Placement = "anywhere" },
		"PeekTimeout":  func(c *Config) { c.PeekTimeout = 0 },
		"RelayTimeout": func(c *Config) { c.RelayTimeout = -1 },
		"RelayStall":   func(c *Config) { c.RelayStall = 0 },
	} {
		c := DefaultConfig()
		change(&c)
		if err := c.Validate(); err == nil || !strings.Contains(err.Error(), field) {
			t.Errorf("%s: got %v", field, err)
		}
	}
}
