//go:build slow

package transport

import (
	"fmt"
	"io"
	"net"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"hawser/actors"
	"hawser/cluster/peer"
	"hawser/cluster/peer/peertest"
	"hawser/edge/frame"
	"hawser/edge/transport/admission"
	"hawser/edge/transport/internal/relay"
	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/codec"
	"hawser/tests/testkit"
	"hawser/tests/wsconform"
)

func TestRelay_Serves(t *testing.T) {
	eachRelay(t, func(t *testing.T, engine string, files func(string) *peer.Files) {
		p := newPair(t, engine, files, rigOptions{})
		c := p.relayed(t)
		other := p.home.connected(t) // a direct client of the home node, on the same channel
		for _, c := range []*testClient{c, other} {
			c.send(`{"id":2,"subscribe":{"channel":"news"}}`)
			if m := c.next(); m.GetSubscribed() == nil {
				t.Fatalf("got %v, want subscribed", m)
			}
		}
		big := strings.Repeat("x", 60<<10)
		for i := range 4 {
			text := fmt.Sprintf(`"%d%s"`, i, big)
			c.send(fmt.Sprintf(`{"id":3,"publish":{"channel":"news","data":%s}}`, text))
			for _, c := range []*testClient{c, other} {
				if got := string(c.publication().GetData()); got != text {
					t.Fatalf("publication %d has %d bytes, want %d", i, len(got), len(text))
				}
			}
		}
		if p.home.system.Conns() != 2 || p.entry.system.Conns() != 0 {
			t.Errorf("%d connections at home and %d at the entry, want 2 and 0",
				p.home.system.Conns(), p.entry.system.Conns())
		}
		if p.home.server.Sockets() != 2 || p.entry.server.Sockets() != 1 {
			t.Errorf("%d sockets at home and %d at the entry, want 2 and 1",
				p.home.server.Sockets(), p.entry.server.Sockets())
		}
		if got := p.home.server.Guests(); len(got) != 1 || got[0].Entry != "entry" {
			t.Errorf("relayed from the entry: %d connections, want 1", len(got))
		}
		n := p.entry.counts.placedAs(DecideRelay)
		if n != 1 || p.home.counts.relays(RelayHome) != 1 || p.entry.counts.relays(RelayEntry) != 1 {
			t.Errorf("counted %d relays, want one on each side", n)
		}
	})
}

// TestRelay_Dedicated verifies that each client gets a dedicated connection if its request does
// not fit in a trunk frame.
func TestRelay_Dedicated(t *testing.T) {
	eachRelay(t, func(t *testing.T, engine string, files func(string) *peer.Files) {
		p := newPair(t, engine, files, rigOptions{edge: quickClose})
		var clients []*testClient
		for range 3 {
			clients = append(clients, p.relayed(t, "Authorization: Bearer "+longToken))
		}
		if n := p.homePort.Stats().Accepted[peer.Relay]; n < 3 {
			t.Errorf("%d connections between the nodes, want one for each of 3 clients", n)
		}
		for _, c := range clients {
			c.send(`{"id":2,"ping":{}}`)
			if m := c.next(); m.GetPong() == nil {
				t.Errorf("got %v, want pong", m)
			}
			c.socket.CloseWrite()
			io.Copy(io.Discard, c.conn)
		}
		p.home.until("no socket is left", func() bool { return p.home.sockets()+p.entry.sockets() == 0 })
	})
}

// publication returns the next publication, skipping all other messages.
func (c *testClient) publication() *clientv1.Publication {
	c.t.Helper()
	for {
		if p := c.next().GetPublication(); p != nil {
			return p
		}
	}
}

// TestRelay_Conformance runs the conformance cases against the home node, through the entry
// node.
func TestRelay_Conformance(t *testing.T) {
	eachRelay(t, func(t *testing.T, engine string, files func(string) *peer.Files) {
		p := newPair(t, engine, files, rigOptions{
			echo: true,
			edge: func(c *Config) { c.MaxMessageBytes = carriedBytes },
		})
		much := frame.Text
		if files("entry") != nil {
			much = frame.Binary
		}
		conformCarried(t, p.echoing, much)
		if p.home.counts.placedAs(DecideRelay)+p.entry.counts.placedAs(DecideUnusual) != 0 ||
			p.entry.counts.placedAs(DecideRelay) == 0 {
			t.Errorf("placed %v: want relays only", p.entry.counts.placed)
		}
	})
}

// echoing returns a relayed connection whose connect message has been echoed by the home
// node.
func (p *pair) echoing() (net.Conn, error) {
	conn, err := p.entry.raw("/ws/echo", codec.JSON)
	if err != nil {
		return nil, err
	}
	if _, err := conn.Write(frame.AppendMasked(nil, frame.Text, []byte(resuming), [4]byte{1, 2, 3, 4})); err != nil {
		return nil, err
	}
	_, err = io.ReadFull(conn, make([]byte, frame.Size(len(resuming))))
	return conn, err
}

// TestRelay_Hostile sends every malformed byte stream toward the home node, both before and
// after the client is relayed.
func TestRelay_Hostile(t *testing.T) {
	eachRelay(t, func(t *testing.T, engine string, files func(string) *peer.Files) {
		p := newPair(t, engine, files, rigOptions{echo: true, edge: func(c *Config) { c.CloseTimeout = time.Second }})
		for _, stream := range wsconform.Hostile(wsconform.Limits{}) {
			t.Run(stream.Name, func(t *testing.T) {
				if err := stream.Check(p.echoing, patience); err != nil {
					t.Errorf("relayed: %v", err)
				}
				dial := func() (net.Conn, error) { return p.entry.raw("/ws/echo", codec.JSON) }
				if err := stream.Check(dial, patience); err != nil {
					t.Errorf("at once: %v", err)
				}
			})
		}
		p.home.until("nothing is left", func() bool { return p.entry.sockets()+p.home.sockets() == 0 })
	})
}

// TestRelay_SlowConsumer verifies that the home node treats a relayed client that stops
// reading as a slow consumer.
func TestRelay_SlowConsumer(t *testing.T) {
	eachRelay(t, func(t *testing.T, engine string, files func(string) *peer.Files) {
		p := newPair(t, engine, files, rigOptions{
			// The home node must detect the stall first.
			edge:   func(c *Config) { c.CloseTimeout, c.RelayStall = 200*time.Millisecond, time.Hour },
			actors: func(c *actors.Config) { c.OutboxBytes, c.Shards = 64<<10, 1 },
		})
		slow, good := p.relayed(t), p.relayed(t)
		for _, c := range []*testClient{slow, good} {
			c.send(`{"id":2,"subscribe":{"channel":"news"}}`)
			c.next()
		}
		filler := strings.Repeat("x", 16<<10)
		for n := 0; p.home.counts.closedAs(cause.SlowConsumer) == 0; n++ {
			p.home.system.Deliver("demo", "news", 0, fmt.Appendf(nil, `{"n":%d,"filler":"%s"}`, n, filler))
			want, got := fmt.Sprintf(`{"n":%d,`, n), string(good.publication().GetData())
			if !strings.HasPrefix(got, want) {
				t.Fatalf("the neighbour got %.40q, want %s", got, want)
			}
			if n > 4000 {
				t.Fatal("a client that reads nothing is still up after 64 MB")
			}
		}
		io.Copy(io.Discard, slow.conn) // read until the connection ends
		p.entry.until("the entry has let go of it", func() bool { return p.entry.server.Sockets() == 1 })
	})
}

// TestRelay_Stall verifies that the entry node disconnects a relayed client that stops
// reading, even if the home node would wait longer.
func TestRelay_Stall(t *testing.T) {
	eachRelay(t, func(t *testing.T, engine string, files func(string) *peer.Files) {
		p := newPair(t, engine, files, rigOptions{
			edge:   func(c *Config) { c.RelayStall = 100 * time.Millisecond },
			actors: func(c *actors.Config) { c.OutboxBytes = 64 << 20 },
		})
		c := p.relayed(t)
		c.send(`{"id":2,"subscribe":{"channel":"news"}}`)
		c.next()
		filler := strings.Repeat("x", 1<<20)
		for range 32 {
			p.home.system.Deliver("demo", "news", 0, fmt.Appendf(nil, `"%s"`, filler))
		}
		p.home.until("the client is cut", func() bool {
			return p.entry.sockets()+p.home.sockets() == 0 && p.home.counts.settled()
		})
		if n := p.home.counts.closedAs(cause.PeerLost); n != 1 {
			t.Errorf("counted %d closes as lost, want 1", n)
		}
	})
}

func TestRelay_Ends(t *testing.T) {
	eachRelay(t, func(t *testing.T, engine string, files func(string) *peer.Files) {
		p := newPair(t, engine, files, rigOptions{edge: quickClose})
		for _, test := range []struct {
			name string
			end  func(*testClient)
			want cause.Code
			by   cause.End
		}{
			{"close frame", func(c *testClient) {
				c.conn.Write(frame.AppendMasked(nil, frame.Close, []byte{0x03, 0xe8}, [4]byte{7, 7, 7, 7}))
				io.Copy(io.Discard, c.conn)
			}, cause.ClientClosed, cause.EndClose},
			{"fin", func(c *testClient) { c.conn.Close() }, cause.PeerLost, cause.EndFIN},
			{"half-close", func(c *testClient) {
				c.socket.CloseWrite()
				io.Copy(io.Discard, c.conn)
			}, cause.PeerLost, cause.EndFIN},
			{"reset", func(c *testClient) {
				c.socket.SetLinger(0)
				c.socket.Close()
			}, cause.PeerLost, cause.EndReset},
			{"kick", func(c *testClient) {
				for _, guest := range p.home.server.Guests() {
					guest.Conn.Kick(cause.Kicked, 0)
				}
				if got := c.closeCode(); got != cause.Kicked {
					t.Errorf("got %d, want %d", got, cause.Kicked)
				}
			}, cause.Kicked, cause.EndOperator},
		} {
			t.Run(test.name, func(t *testing.T) {
				before, ended := p.home.counts.closedAs(test.want), p.home.counts.endedBy(test.by)
				test.end(p.relayed(t))
				p.home.until("the close is counted", func() bool {
					return p.home.counts.closedAs(test.want) == before+1
				})
				if p.home.counts.endedBy(test.by) != ended+1 {
					p.home.counts.with(func() { t.Errorf("ended by %v, want %v", p.home.counts.ended, test.by) })
				}
				p.home.until("no socket is left", func() bool { return p.home.sockets()+p.entry.sockets() == 0 })
			})
		}
	})
}

// TestRelay_HomeGoes verifies that relayed clients are disconnected immediately when their
// home node shuts down.
func TestRelay_HomeGoes(t *testing.T) {
	eachRelay(t, func(t *testing.T, engine string, files func(string) *peer.Files) {
		p := newPair(t, engine, files, rigOptions{edge: quickClose})
		c := p.relayed(t)
		closeNow(t, p.home)
		if _, err := io.Copy(io.Discard, c.conn); err != nil && !strings.Contains(err.Error(), "reset") {
			t.Errorf("got %v, want the end", err)
		}
		p.entry.until("the entry has let go of it", func() bool { return p.entry.sockets() == 0 })
	})
}

// TestRelay_EntryGoes verifies that the home node closes a relayed connection when the
// entry node shuts down.
func TestRelay_EntryGoes(t *testing.T) {
	eachRelay(t, func(t *testing.T, engine string, files func(string) *peer.Files) {
		p := newPair(t, engine, files, rigOptions{})
		c := p.relayed(t)
		p.entry.server.Stop() // Stop alone does not disconnect any client
		c.send(`{"id":9,"ping":{}}`)
		if m := c.next(); m.GetPong() == nil {
			t.Errorf("got %v, want pong", m)
		}
		closeNow(t, p.entry)
		p.home.until("home has let go of it", func() bool { return p.home.sockets() == 0 && p.home.counts.settled() })
		if n := p.home.counts.closedAs(cause.PeerLost); n != 1 {
			t.Errorf("counted %d closes as lost, want 1", n)
		}
	})
}

// TestRelay_FallsBack verifies that the entry node serves a client that the home node does
// not accept. Data that the client has already sent must not be lost.
func TestRelay_FallsBack(t *testing.T) {
	eachRelay(t, func(t *testing.T, engine string, files func(string) *peer.Files) {
		for _, test := range []struct {
			name  string
			want  Decision
			spoil func(t *testing.T, p *pair)
		}{
			{"unreachable", DecideUnreachable, func(t *testing.T, p *pair) {
				p.placer.elsewhere.PeerAddr = testkit.RefusingAddress(t)
			}},
			{"another node", DecideUnreachable, func(t *testing.T, p *pair) { p.placer.elsewhere.Node = "third" }},
			{"draining", DecideRefused, func(t *testing.T, p *pair) { p.home.server.Stop() }},
			{"full", DecideRefused, func(t *testing.T, p *pair) {
				p.home.connected(t)
				p.home.server.SetLimits(admission.Limits{MaxConns: 1})
			}},
			{"another cluster", DecideRefused, func(*testing.T, *pair) {}},
		} {
			t.Run(test.name, func(t *testing.T) {
				p := newPair(t, engine, files, rigOptions{edge: func(c *Config) {
					if test.name == "another cluster" && c.NodeID == "home" {
						c.ClusterID = "other"
					}
				}})
				test.spoil(t, p)
				c := p.entry.dial(t)
				first := frame.AppendMasked(nil, frame.Text, []byte(resuming), [4]byte{1, 2, 3, 4})
				c.write(frame.AppendMasked(first, frame.Text, []byte(`{"id":2,"ping":{}}`), [4]byte{1, 2, 3, 4}))
				if got := c.next().GetConnected().GetNode(); got != "entry" {
					t.Errorf("connected to %q, want entry", got)
				}
				if m := c.next(); m.GetPong() == nil || m.Id != 2 {
					t.Errorf("got %v, want the pong", m)
				}
				if n := p.entry.counts.placedAs(test.want); n != 1 {
					t.Errorf("placed %v: want one %s", p.entry.counts.placed, test.want)
				}
			})
		}
	})
}

// TestRelay_SilentHome verifies that a client is delayed by only RelayTimeout if the home
// node accepts the connection but never responds. An entry node that shuts down in the
// meantime does not wait for the timeout.
func TestRelay_SilentHome(t *testing.T) {
	eachEngine(t, func(t *testing.T, engine string) {
		mute := peertest.Open(t, peertest.Config("home", nil), peer.Deps{})
		sink(t, mute.Layer(peer.Relay))
		plain := func(string) *peer.Files { return nil }
		p := newPair(t, engine, plain, rigOptions{edge: func(c *Config) { c.RelayTimeout = 30 * time.Millisecond }})
		p.placer.elsewhere.PeerAddr = mute.Addr()
		c := p.entry.dial(t)
		c.send(resuming)
		if got := c.next().GetConnected().GetNode(); got != "entry" {
			t.Errorf("connected to %q, want entry", got)
		}
		q := newPair(t, engine, plain, rigOptions{edge: func(c *Config) { c.RelayTimeout = time.Hour }})
		q.placer.elsewhere.PeerAddr = mute.Addr()
		c = q.entry.dial(t)
		before := mute.Stats().Accepted[peer.Relay]
		c.send(resuming)
		q.entry.until("the stream is up", func() bool { return mute.Stats().Accepted[peer.Relay] == before+1 })
		closeNow(t, q.entry)
	})
}

// TestRelay_SilentLine verifies that no more clients are assigned to a trunk after a
// request on it times out.
func TestRelay_SilentLine(t *testing.T) {
	eachSocket(t, func(t *testing.T, engine string) {
		mute := peertest.Open(t, peertest.Config("home", nil), peer.Deps{})
		sink(t, agreeing{mute.Layer(peer.Relay)})
		p := newPair(t, engine, func(string) *peer.Files { return nil },
			rigOptions{edge: func(c *Config) { c.RelayTimeout = 100 * time.Millisecond }})
		p.placer.elsewhere.PeerAddr = mute.Addr()
		for i := range 3 {
			c := p.entry.dial(t)
			c.send(resuming)
			if got := c.next().GetConnected().GetNode(); got != "entry" {
				t.Errorf("connected to %q, want entry", got)
			}
			if n := mute.Stats().Accepted[peer.Relay]; n != uint64(i+1) {
				t.Errorf("%d connections for %d clients: want a new one each time", n, i+1)
			}
		}
	})
}

// agreeing is a listener that accepts every trunk request.
type agreeing struct{ net.Listener }

// Accept implements net.Listener.
func (l agreeing) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err == nil {
		relay.WriteMessage(c, &clusterv1.RelayAnswer{Accepted: true})
	}
	return c, err
}

// sink reads everything that is sent to l and never responds.
func sink(t *testing.T, l net.Listener) {
	var streams sync.WaitGroup
	streams.Go(func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			streams.Go(func() {
				io.Copy(io.Discard, c)
				c.Close()
			})
		}
	})
	t.Cleanup(func() { l.Close(); streams.Wait() })
}

// TestRelay_Crowd verifies that relaying many clients leaks nothing. The cleanup in newRig
// checks the numbers of goroutines and descriptors after all clients have disconnected.
func TestRelay_Crowd(t *testing.T) {
	const conns = 200
	eachRelay(t, func(t *testing.T, engine string, files func(string) *peer.Files) {
		p := newPair(t, engine, files, rigOptions{edge: func(c *Config) { c.Limits.AcceptRate = 0 }})
		runtime.GC()
		goroutines := runtime.NumGoroutine()
		var clients []*testClient
		for range conns {
			clients = append(clients, p.relayed(t))
		}
		if p.home.system.Conns() != conns || p.home.counts.relays(RelayHome) != conns ||
			p.entry.counts.relays(RelayEntry) != conns {
			t.Errorf("%d connections, %d relays: want %d",
				p.home.system.Conns(), p.home.counts.relays(RelayHome), conns)
		}
		want := conns / 10 // allowance for the trunks
		if engine != "poll" && engine != overTLS {
			want += conns
		}
		if engine != overHTTP2 { // over HTTP/2, the test's clients also use goroutines
			// Handshake goroutines exit slightly later.
			p.home.until(fmt.Sprintf("%d goroutines at most for %d relayed clients", want, conns),
				func() bool { return runtime.NumGoroutine()-goroutines <= want })
		}
		if n := p.homePort.Stats().Accepted[peer.Relay]; int(n) > conns/10 {
			t.Errorf("%d connections between the nodes for %d relayed clients, want a few", n, conns)
		}
		for i, c := range clients {
			if i%2 == 0 {
				c.conn.Close()
			}
		}
		p.home.until("half are gone", func() bool { return p.home.counts.relays(RelayHome) == conns/2 })
	})
}
