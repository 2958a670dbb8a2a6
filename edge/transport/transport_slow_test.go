//go:build slow

package transport

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"hawser/actors"
	"hawser/actors/ports"
	"hawser/edge/frame"
	"hawser/edge/transport/admission"
	"hawser/proto/cause"
	"hawser/proto/codec"
	"hawser/proto/support/channelrule"
	"hawser/tests/testkit"
	"hawser/tests/wsconform"
)

// TestHandshake_Slowloris verifies that a client that never finishes its request headers is
// disconnected and does not block other clients.
func TestHandshake_Slowloris(t *testing.T) {
	eachEngine(t, func(t *testing.T, engine string) {
		r := newRig(t, engine, rigOptions{edge: func(c *Config) { c.HeaderTimeout = 150 * time.Millisecond }})
		conn, err := r.open()
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		fmt.Fprint(conn, "GET /ws/demo HTTP/1.1\r\nHost: x\r\nX-Slow: ")
		r.connected(t) // other clients can connect in the meantime
		conn.SetDeadline(time.Now().Add(patience))
		resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err != nil || resp.StatusCode != http.StatusRequestTimeout {
			t.Fatalf("got %v, %v, want 408", resp, err)
		}
		if got := r.counts.refusedAs(admission.RefuseHeaderTimeout); got != 1 {
			t.Errorf("counted %d, want 1", got)
		}
	})
}

func TestHealthSocket(t *testing.T) {
	eachWay(t, func(t *testing.T, engine string) {
		r := newRig(t, engine, rigOptions{})
		conn, err := r.open()
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		conn.SetDeadline(time.Now().Add(patience))
		ws, err := wsconform.Handshake(conn, "/ws/health")
		if err != nil {
			t.Fatal(err)
		}
		got, _ := io.ReadAll(ws)
		if want := frame.AppendClose(frame.Append(nil, frame.Text, []byte("OK")), 1000, ""); !bytes.Equal(got, want) {
			t.Errorf("got % x, want % x", got, want)
		}
		r.notReady.Store(true)
		if resp := r.get("GET /ws/health HTTP/1.1\n" + upgradeHead + "\n"); resp.StatusCode != 503 {
			t.Errorf("got %s while not ready, want 503", resp.Status)
		}
	})
}

// TestConformance runs the Autobahn cases against both engines, and over TLS.
func TestConformance(t *testing.T) {
	eachEngine(t, func(t *testing.T, engine string) {
		conformanceBytes := 16 << 20 // the largest message that Autobahn sends
		if testkit.RaceEnabled {
			conformanceBytes = 1 << 20
		}
		r := newRig(t, engine, rigOptions{echo: true, edge: func(c *Config) { c.MaxMessageBytes = conformanceBytes }})
		suite := wsconform.Suite{Dial: func() (net.Conn, error) { return r.raw("/ws/echo", codec.JSON) },
			Limits: wsconform.Limits{MaxMessageBytes: conformanceBytes}}
		suite.Run(t)
	})
	t.Run(overTLS, func(t *testing.T) {
		r := newRig(t, overTLS, rigOptions{echo: true, edge: func(c *Config) { c.MaxMessageBytes = carriedBytes }})
		conformCarried(t, func() (net.Conn, error) { return r.raw("/ws/echo", codec.JSON) }, frame.Binary)
	})
	eachStream(t, func(t *testing.T, way string) {
		r := newRig(t, way, rigOptions{echo: true, edge: func(c *Config) { c.MaxMessageBytes = carriedBytes }})
		much := frame.Text
		if way == overHTTP3 {
			much = frame.Binary
		}
		conformCarried(t, func() (net.Conn, error) { return r.raw("/ws/echo", codec.JSON) }, much)
	})
}

// carriedBytes is the size of the largest message in conformCarried. It is many times
// larger than any buffer along the way.
const carriedBytes = 1 << 20

// conformCarried runs the conformance cases through an intermediate layer, such as a relay.
// TestConformance already covers the engine behind that layer. The large-message cases
// (9.*) come in text and binary variants, which the layer treats identically, so only the
// variant with the given opcode is run.
func conformCarried(t *testing.T, dial wsconform.Dial, much frame.Opcode) {
	t.Helper()
	suite := wsconform.Suite{Dial: dial, Limits: wsconform.Limits{MaxMessageBytes: carriedBytes}}
	if testkit.Sampled() {
		suite.Run(t)
		return
	}
	report := suite.PlayAll(slices.DeleteFunc(wsconform.Cases(), func(c wsconform.Case) bool {
		group, limits := strings.CutPrefix(c.ID, "9.")
		return limits && (group[0]%2 == 1) != (much == frame.Text) // 9.1.* are text, 9.2.* are binary, and so on
	}))
	for _, r := range report {
		if r.Behaviour == wsconform.NonStrict || r.Behaviour == wsconform.Failed {
			t.Errorf("%s: %s: %s: %s", r.Case.ID, r.Case.What, r.Behaviour, r.Reason)
		}
	}
	t.Log(report.Summary())
}

// TestHostile verifies that every malformed byte stream is closed with the correct code,
// and that the node keeps serving other clients.
func TestHostile(t *testing.T) {
	eachWay(t, func(t *testing.T, engine string) {
		r := newRig(t, engine, rigOptions{edge: func(c *Config) { c.CloseTimeout = time.Second }})
		neighbour := r.connected(t)
		for _, stream := range wsconform.Hostile(wsconform.Limits{}) {
			t.Run(stream.Name, func(t *testing.T) {
				dial := func() (net.Conn, error) { return r.raw("/ws/demo", codec.JSON) }
				if err := stream.Check(dial, patience); err != nil {
					t.Error(err)
				}
			})
		}
		neighbour.send(`{"id":9,"ping":{}}`)
		if m := neighbour.next(); m.GetPong() == nil {
			t.Errorf("the neighbour got %v, want pong", m)
		}
		r.until("only the neighbour is left", func() bool { return r.system.Conns() == 1 })
	})
}

func TestMessages_BadInput(t *testing.T) {
	eachWay(t, func(t *testing.T, engine string) {
		r := newRig(t, engine, rigOptions{})
		for _, test := range []struct {
			name, send string
			want       cause.Code
		}{
			{"not json", `hello`, cause.BadRequest},
			{"number", `1`, cause.BadRequest},
			{"cut off", `{"id":1,"connect":{`, cause.BadRequest},
			{"id out of range", `{"id":99999999999,"connect":{}}`, cause.BadRequest},
			{"two commands", `{"id":1,"connect":{},"ping":{}}`, cause.BadRequest},
			{"too many",
				"[" + strings.Repeat(`{"ping":{}},`, codec.MaxMessagesPerFrame) + `{"ping":{}}]`, cause.BadRequest},
			{"not connect first", `{"id":1,"subscribe":{"channel":"news"}}`, cause.BadRequest},
			{"bad token", `{"id":1,"connect":{"token":"bad"}}`, cause.Overload}, // a plain error counts as temporary
		} {
			t.Run(test.name, func(t *testing.T) {
				c := r.dial(t)
				c.send(test.send)
				if got := c.closeCode(); got != test.want {
					t.Errorf("got %d %v, want %d %v", got, got, test.want, test.want)
				}
			})
		}
		t.Run("binary on json", func(t *testing.T) {
			c := r.dial(t)
			c.conn.Write(frame.AppendMasked(nil, frame.Binary, []byte("x"), [4]byte{}))
			if got := c.closeCode(); got != cause.WrongDataType {
				t.Errorf("got %d, want %d", got, cause.WrongDataType)
			}
		})
	})
}

// TestClose_Causes verifies that the correct cause is recorded for each way in which a
// client can disconnect.
func TestClose_Causes(t *testing.T) {
	eachWay(t, func(t *testing.T, engine string) {
		r := newRig(t, engine, rigOptions{})
		closeWith := func(payload []byte) func(*testClient) {
			return func(c *testClient) {
				c.conn.Write(frame.AppendMasked(nil, frame.Close, payload, [4]byte{7, 7, 7, 7}))
				for {
					if _, _, err := c.frame(); err != nil {
						return
					}
				}
			}
		}
		for _, test := range []struct {
			name string
			end  func(*testClient)
			want cause.Code
		}{
			{"1000", closeWith([]byte{0x03, 0xe8}), cause.ClientClosed},
			{"1001", closeWith([]byte{0x03, 0xe9}), cause.ClientGone},
			{"no code", closeWith(nil), cause.NoStatus},
			{"fin", func(c *testClient) { c.conn.Close() }, cause.PeerLost},
			{"kick", func(c *testClient) {
				for _, conn := range r.system.Snapshot() {
					conn.Kick(cause.Kicked, 0)
				}
				if got := c.closeCode(); got != cause.Kicked {
					t.Errorf("got %d, want %d", got, cause.Kicked)
				}
			}, cause.Kicked},
		} {
			t.Run(test.name, func(t *testing.T) {
				before := r.counts.closedAs(test.want)
				test.end(r.connected(t))
				r.until("the close is counted", func() bool { return r.counts.closedAs(test.want) == before+1 })
			})
		}
	})
}

// TestSlowConsumer verifies that a client that stops reading is disconnected as a slow
// consumer. Other subscribers of the channel must receive every message in order.
func TestSlowConsumer(t *testing.T) {
	eachWay(t, func(t *testing.T, engine string) {
		r := newRig(t, engine, rigOptions{
			edge:   func(c *Config) { c.CloseTimeout = 200 * time.Millisecond },
			actors: func(c *actors.Config) { c.OutboxBytes = 64 << 10; c.Shards = 1 },
		})
		slow, good := r.connected(t), r.connected(t)
		for _, c := range []*testClient{slow, good} {
			c.send(`{"id":2,"subscribe":{"channel":"news"}}`)
			if m := c.next(); m.GetSubscribed() == nil {
				t.Fatalf("got %v, want subscribed", m)
			}
		}
		filler := strings.Repeat("x", 16<<10)
		for n := 0; r.counts.closedAs(cause.SlowConsumer) == 0; n++ {
			r.system.Deliver("demo", "news", 0, fmt.Appendf(nil, `{"n":%d,"filler":"%s"}`, n, filler))
			want := fmt.Sprintf(`{"n":%d,`, n)
			if m := good.next(); !strings.HasPrefix(string(m.GetPublication().GetData()), want) {
				t.Fatalf("the neighbour got %.40q, want %s", m.GetPublication().GetData(), want)
			}
			if n > 4000 {
				t.Fatal("a client that reads nothing is still up after 64 MB")
			}
		}
		if got := r.counts.closedAs(cause.PeerLost); got != 0 {
			t.Errorf("closed %d as peer_lost, want 0", got)
		}
	})
}

// TestSlowConsumer_DropsOldest verifies that a slow client stays connected if its channel
// allows dropping publications. When the client resumes reading, it receives the newest
// publications in order. Other subscribers receive every publication.
func TestSlowConsumer_DropsOldest(t *testing.T) {
	eachWay(t, func(t *testing.T, engine string) {
		r := newRig(t, engine, rigOptions{actors: func(c *actors.Config) {
			c.OutboxBytes, c.Shards = 64<<10, 1
			c.Rules = []actors.Rule{{Pattern: ">", Subscribe: channelrule.Allow, Slow: channelrule.DropOldest}}
		}})
		slow, good := r.connected(t), r.connected(t)
		for _, c := range []*testClient{slow, good} {
			c.send(`{"id":2,"subscribe":{"channel":"news"}}`)
			c.next()
		}
		filler := strings.Repeat("x", 16<<10)
		n := 0
		for ; r.counts.drops(ports.DropOldest) < 10; n++ {
			r.system.Deliver("demo", "news", uint64(n+1), fmt.Appendf(nil, `"%s"`, filler))
			if got := good.next().GetPublication().GetSeq(); got != uint64(n+1) {
				t.Fatalf("the neighbour got %d, want %d", got, n+1)
			}
			if n > 4000 {
				t.Fatal("nothing dropped for a client that reads nothing, after 64 MB")
			}
		}
		got, last := 0, uint64(0)
		for ; last < uint64(n); got++ {
			seq := slow.next().GetPublication().GetSeq()
			if seq <= last {
				t.Fatalf("got %d after %d", seq, last)
			}
			last = seq
		}
		if drops := r.counts.drops(ports.DropOldest); got+drops != n {
			t.Errorf("read %d of %d publications, %d counted as dropped", got, n, drops)
		}
	})
}

// TestFanOut_Coalesces verifies that messages published in quick succession are sent in
// only a few writes.
func TestFanOut_Coalesces(t *testing.T) {
	eachWay(t, func(t *testing.T, engine string) {
		r := newRig(t, engine, rigOptions{actors: func(c *actors.Config) { c.Shards = 1 }})
		c := r.connected(t)
		c.send(`{"id":2,"subscribe":{"channel":"news"}}`)
		c.next()
		const messages = 4096
		for n := range messages {
			r.system.Deliver("demo", "news", 0, fmt.Appendf(nil, "%d", n))
		}
		for n := range messages {
			if m := c.next(); string(m.GetPublication().GetData()) != fmt.Sprint(n) {
				t.Fatalf("got %v, want publication %d", m, n)
			}
		}
		r.counts.with(func() {
			if r.counts.writes >= messages {
				t.Errorf("%d writes for %d frames: nothing was coalesced", r.counts.writes, r.counts.frames)
			}
		})
	})
}

// TestHalfOpen verifies that pings detect a peer that disappears without sending a packet.
func TestHalfOpen(t *testing.T) {
	eachSocket(t, func(t *testing.T, engine string) {
		r := newRig(t, engine, rigOptions{
			edge: func(c *Config) { c.CloseTimeout = 100 * time.Millisecond },
			actors: func(c *actors.Config) {
				c.PingInterval = 100 * time.Millisecond
				c.PongTimeout = 50 * time.Millisecond
				c.ConnectTimeout = 100 * time.Millisecond
			},
		})
		r.connected(t) // the client then neither reads nor writes
		r.until("pong timeout", func() bool { return r.counts.closedAs(cause.PongTimeout) == 1 })
		c := r.dial(t)
		if got := c.closeCode(); got != cause.ConnectTimeout {
			t.Errorf("without connect: got %d, want %d", got, cause.ConnectTimeout)
		}
	})
}

// TestDrain verifies that a drain sends each client a reconnect delay, closes its
// connection with code 1012, and leaks nothing. Queued frames must be sent first.
func TestDrain(t *testing.T) {
	eachWay(t, func(t *testing.T, engine string) {
		r := newRig(t, engine, rigOptions{})
		clients := make([]*testClient, 60)
		for i := range clients {
			clients[i] = r.connected(t)
			clients[i].send(`{"id":2,"subscribe":{"channel":"news"}}`)
			clients[i].next()
		}
		r.server.Stop()
		r.system.Deliver("demo", "news", 0, []byte(`"last"`))
		for _, c := range clients {
			if m := c.next(); string(m.GetPublication().GetData()) != `"last"` {
				t.Fatalf("got %v, want the last publication", m)
			}
		}
		for _, conn := range r.system.Snapshot() {
			conn.Kick(cause.Shutdown, time.Second)
		}
		for _, c := range clients {
			d := c.next().GetDisconnect()
			if d.GetCode() != uint32(cause.Shutdown) || !d.GetReconnect() || d.GetRetryAfterMs() < 500 ||
				d.GetRetryAfterMs() > 1500 {
				t.Fatalf("got %v, want 1012, reconnect, and a delay of 500 to 1500 ms", d)
			}
			if got := c.closeCode(); got != cause.Shutdown {
				t.Fatalf("closed with %d, want 1012", got)
			}
		}
		r.until("all are gone", func() bool { return r.counts.settled() && r.sockets() == 0 })
		if got := r.counts.closedAs(cause.Shutdown); got != len(clients) {
			t.Errorf("%d counted as shutdown, want %d", got, len(clients))
		}
	})
}
