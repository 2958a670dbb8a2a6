package transport

import (
	"bufio"
	"encoding/json"
	"fmt"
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
	"hawser/edge/transport/admission"
	"hawser/edge/transport/internal/relay"
	"hawser/edge/transport/message"
	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/codec"
	"hawser/tests/testkit"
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

// TestPeek verifies that the first message determines where a connection is served,
// regardless of how the message arrives. No bytes may be lost in the process.
func TestPeek(t *testing.T) {
	testkit.SkipIfShort(t)
	ping := masked(frame.Text, `{"id":2,"ping":{}}`)
	fragmented := append([]byte(nil), masked(frame.Text, resuming[:5])...)
	fragmented[0] &^= 0x80
	fragmented = append(fragmented, masked(0, resuming[5:])...)
	eachPeek(t, rigOptions{}, func(t *testing.T, p *pair) {
		for _, test := range []struct {
			name   string
			pieces [][]byte
			node   string
			how    Decision
		}{
			{"with more behind it", [][]byte{append(masked(frame.Text, resuming), ping...)}, "home", DecideRelay},
			{"byte by byte", append(split(masked(frame.Text, resuming)), ping), "home", DecideRelay},
			{"in one frame with another", [][]byte{masked(frame.Text, "["+resuming+`,{"id":2,"ping":{}}]`)}, "home", DecideRelay},
			{"of a new session", [][]byte{masked(frame.Text, `{"id":1,"connect":{}}`), ping}, "entry", DecideHere},
			{"fragmented", [][]byte{fragmented, ping}, "entry", DecideUnusual},
			{"behind a pong", [][]byte{append(masked(frame.Pong, "x"), masked(frame.Text, resuming)...), ping}, "entry", DecideUnusual},
			{"long", [][]byte{masked(frame.Text, strings.Repeat(" ", message.MaxPeekBytes)+resuming), ping}, "entry", DecideUnusual},
		} {
			t.Run(test.name, func(t *testing.T) {
				before := p.entry.counts.placedAs(test.how)
				c := p.entry.dial(t)
				for _, b := range test.pieces {
					c.write(b)
				}
				if got := c.next().GetConnected().GetNode(); got != test.node {
					t.Errorf("connected to %q, want %s", got, test.node)
				}
				if m := c.next(); m.GetPong() == nil || m.Id != 2 {
					t.Errorf("got %v, want the pong", m)
				}
				if n := p.entry.counts.placedAs(test.how) - before; n != 1 {
					t.Errorf("counted %d more as %s, want 1", n, test.how)
				}
			})
		}
	})
}

func split(b []byte) (pieces [][]byte) {
	for i := range b {
		pieces = append(pieces, b[i:i+1])
	}
	return pieces
}

// TestPeek_BadInput verifies that an invalid first message is handled by a local session,
// which closes the connection with the correct code.
func TestPeek_BadInput(t *testing.T) {
	testkit.SkipIfShort(t)
	eachPeek(t, rigOptions{edge: quickClose}, func(t *testing.T, p *pair) {
		for _, test := range []struct {
			name string
			send []byte
			want cause.Code
		}{
			{"not json", masked(frame.Text, "hello"), cause.BadRequest},
			{"not connect", masked(frame.Text, `{"id":1,"subscribe":{"channel":"news"}}`), cause.BadRequest},
			{"binary on json", masked(frame.Binary, "x"), cause.WrongDataType},
			{"unmasked", frame.Append(nil, frame.Text, []byte(resuming)), cause.ProtocolError},
			{"no UTF-8", masked(frame.Text, "\xff"), cause.BadUTF8},
			{"too big", masked(frame.Text, strings.Repeat("x", 70<<10))[:14], cause.TooBig},
		} {
			t.Run(test.name, func(t *testing.T) {
				c := p.entry.dial(t)
				c.write(test.send)
				if got := c.closeCode(); got != test.want {
					t.Errorf("got %d, want %d", got, test.want)
				}
			})
		}
	})
}

// TestPeek_Compressed verifies that a compressed connect message is inspected, subject to
// the message size limit.
func TestPeek_Compressed(t *testing.T) {
	testkit.SkipIfShort(t)
	eachPeek(t, rigOptions{edge: func(c *Config) { c.Compression = true; quickClose(c) }}, func(t *testing.T, p *pair) {
		dial := func(text string) *testClient {
			conn, agreed, err := p.entry.offer("/ws/demo", codec.JSON, "permessage-deflate")
			if err != nil || agreed == "" {
				t.Fatalf("agreed on %q, %v", agreed, err)
			}
			t.Cleanup(func() { conn.Close() })
			b := message.CompressedFrame(frame.Text, []byte(text))
			head, _ := frame.Next(b)
			c := &testClient{t: t, conn: conn, br: bufio.NewReaderSize(conn, 64<<10), deflate: true}
			sent := masked(frame.Text, string(b[head.Offset:]))
			sent[0] |= 0x40
			c.write(sent)
			return c
		}
		padded := resuming + strings.Repeat(" ", 1000)
		if got := dial(padded).next().GetConnected().GetNode(); got != "home" {
			t.Errorf("connected to %q, want home", got)
		}
		if got := dial(strings.Repeat(" ", 1<<20)).closeCode(); got != cause.TooBig {
			t.Errorf("a bomb got %d, want %d", got, cause.TooBig)
		}
	})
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

func TestPlacement_Redirect(t *testing.T) {
	testkit.SkipIfShort(t)
	eachPeek(t, rigOptions{edge: func(c *Config) { c.Placement = PlaceRedirect; quickClose(c) }}, func(t *testing.T, p *pair) {
		for _, protocol := range []codec.Protocol{codec.JSON, codec.Proto} {
			conn, err := p.entry.raw("/ws/demo", protocol)
			if err != nil {
				t.Fatal(err)
			}
			c := &testClient{t: t, conn: conn, br: bufio.NewReaderSize(conn, 64<<10), protocol: protocol}
			c.command(&clientv1.ClientMessage{Id: 1, Body: &clientv1.ClientMessage_Connect{Connect: &clientv1.Connect{ResumeToken: "x"}}})
			d := c.next().GetDisconnect()
			if d.GetCode() != uint32(cause.Moved) || d.GetUrl() != "ws://home.example.org" || !d.GetReconnect() {
				t.Errorf("got %v, want 4307 with the URL", d)
			}
			if got := c.closeCode(); got != cause.Moved {
				t.Errorf("closed with %d, want %d", got, cause.Moved)
			}
			conn.Close()
		}
		resp := p.entry.get("GET /ws/demo?session=s1&x=1 HTTP/1.1\n" + upgradeHead + "Sec-WebSocket-Protocol: hawser.v1.json\n\n")
		if got := resp.Header.Get("Location"); resp.StatusCode != 307 || got != "ws://home.example.org/ws/demo?session=s1&x=1" {
			t.Errorf("got %s to %q, want 307", resp.Status, got)
		}
		if n := p.entry.counts.refusedAs(admission.RefuseMoved); n != 1 {
			t.Errorf("counted %d refusals as moved, want 1", n)
		}
		resp = p.entry.get("GET /ws/demo?session=here1 HTTP/1.1\n" + upgradeHead + "Sec-WebSocket-Protocol: hawser.v1.json\n\n")
		if resp.StatusCode != 101 {
			t.Errorf("a session that is here: got %s, want 101", resp.Status)
		}
		p.entry.until("all are gone", func() bool { return p.entry.sockets() == 0 })
	})
}

func TestPlaceRequest(t *testing.T) {
	testkit.SkipIfShort(t)
	eachPeek(t, rigOptions{edge: func(c *Config) { c.Limits.Origins = []string{"https://app.example.org"} }}, func(t *testing.T, p *pair) {
		post := func(body string) string {
			return fmt.Sprintf("POST /v1/place HTTP/1.1\nHost: x\nContent-Length: %d\n\n%s", len(body), body)
		}
		for _, test := range []struct {
			name, request string
			status        int
			node          string
		}{
			{"by id", "GET /v1/place?tenant=demo&session=s1 HTTP/1.1\nHost: x\n\n", 200, "home"},
			{"by id, here", "GET /v1/place?tenant=demo&session=here HTTP/1.1\nHost: x\n\n", 200, "entry"},
			{"a new one", "GET /v1/place?tenant=demo HTTP/1.1\nHost: x\n\n", 200, "entry"},
			{"by token", post(`{"tenant":"demo","resume_token":"x"}`), 200, "home"},
			{"without a token", post(`{"tenant":"demo"}`), 200, "entry"},
			{"page", "GET /v1/place?tenant=demo HTTP/1.1\nHost: x\nOrigin: https://app.example.org\n\n", 200, "entry"},
			{"foreign page", "GET /v1/place?tenant=demo HTTP/1.1\nHost: x\nOrigin: https://evil.example\n\n", 403, ""},
			{"preflight", "OPTIONS /v1/place HTTP/1.1\nHost: x\nOrigin: https://app.example.org\n\n", 204, ""},
			{"bad tenant", "GET /v1/place?tenant=a.b HTTP/1.1\nHost: x\n\n", 404, ""},
			{"long session", "GET /v1/place?tenant=demo&session=" + strings.Repeat("x", 129) + " HTTP/1.1\nHost: x\n\n", 400, ""},
			{"no json", post("hello"), 400, ""},
			{"huge body", post(`{"tenant":"` + strings.Repeat("x", 17<<10) + `"}`), 400, ""},
			{"delete", "DELETE /v1/place HTTP/1.1\nHost: x\n\n", 405, ""},
			{"elsewhere", "GET /v2/place HTTP/1.1\nHost: x\n\n", 404, ""},
		} {
			t.Run(test.name, func(t *testing.T) {
				resp := p.entry.get(test.request)
				if resp.StatusCode != test.status {
					body, _ := io.ReadAll(resp.Body)
					t.Fatalf("got %s %s, want %d", resp.Status, body, test.status)
				}
				if strings.Contains(test.request, "app.example") && resp.Header.Get("Access-Control-Allow-Origin") != "https://app.example.org" {
					t.Errorf("got %v: want the origin allowed", resp.Header)
				}
				if test.node == "" {
					return
				}
				var got placeResponse
				if err := json.NewDecoder(resp.Body).Decode(&got); err != nil || got.Node != test.node ||
					got.URL != "ws://"+test.node+".example.org" || got.Version != 7 {
					t.Errorf("got %+v, %v: want %s", got, err, test.node)
				}
			})
		}
	})
}

// TestRelay_TellsHome verifies that the home node receives the client address reported by a
// load balancer, along with everything negotiated in the handshake.
func TestRelay_TellsHome(t *testing.T) {
	eachSocket(t, func(t *testing.T, engine string) {
		stub := peertest.Open(t, peertest.Config("home", nil), peer.Deps{})
		streams := stub.Layer(peer.Relay)
		p := newPair(t, engine, func(string) *peer.Files { return nil }, rigOptions{edge: func(c *Config) { c.ProxyFrom = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")} }})
		p.placer.elsewhere.PeerAddr = stub.Addr()
		socket, err := net.Dial("tcp", p.entry.addr)
		if err != nil {
			t.Fatal(err)
		}
		defer socket.Close()
		socket.SetDeadline(time.Now().Add(patience))
		socket.Write(proxyHeader(192, 0, 2, 7))
		conn, err := wsconform.Handshake(p.entry.wrap(socket), "/ws/demo", "Sec-WebSocket-Protocol: hawser.v1.json", "Authorization: Bearer ann")
		if err != nil {
			t.Fatal(err)
		}
		conn.Write(masked(frame.Text, resuming))
		stream, err := olderHome{streams}.Accept()
		if err != nil {
			t.Fatal(err)
		}
		defer stream.Close()
		var open clusterv1.RelayOpen
		if err := relay.ReadMessage(stream, &open); err != nil {
			t.Fatal(err)
		}
		if open.Remote != "192.0.2.7" || open.Tenant != "demo" || open.Token != "ann" || open.From != "entry" || open.To != "home" ||
			open.Version != 7 || open.Subprotocol != "hawser.v1.json" || open.Deflate || open.Fresh || open.ClusterId != peertest.Cluster {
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
			return &clusterv1.RelayOpen{ClusterId: peertest.Cluster, From: "entry", To: "home", Tenant: "demo", Subprotocol: "hawser.v1.json"}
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
			if err := relay.ReadMessage(stream, &answer); err != nil || answer.Accepted || answer.Reason != strings.TrimSpace(want) {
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
