package transport

import (
	"bytes"
	"context"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"hawser/actors"
	"hawser/cluster/peer"
	"hawser/cluster/peer/peertest"
	"hawser/edge/transport/internal/relay"
	"hawser/edge/transport/tcp"
	clusterv1 "hawser/proto/cluster/v1"
)

// oracle is a Placer that places every client with a resume token on another node.
type oracle struct {
	alone     atomic.Bool
	elsewhere Placement
}

func (o *oracle) IsLeaving() bool { return false }

func (o *oracle) Alone() bool { return o.alone.Load() }

func (o *oracle) Place(_, resumeToken string) Placement {
	if resumeToken == "" {
		return Placement{Here: true, Node: "entry", URL: "ws://entry.example.org", Version: o.elsewhere.Version, Fresh: true}
	}
	return o.elsewhere
}

func (o *oracle) PlaceSession(tenant, session string) Placement {
	if strings.HasPrefix(session, "here") {
		return o.Place(tenant, "")
	}
	return o.Place(tenant, session)
}

// pair is a fixture with two nodes. Clients connect to the entry node, and clients with a
// resume token are placed on the home node.
type pair struct {
	entry, home *rig
	placer      *oracle
	homePort    *peer.Port
}

// eachRelay runs f with each engine, using both plain TCP and TLS between the nodes. It
// skips HTTP/3, whose clients are served in the same way as HTTP/2 clients.
func eachRelay(t *testing.T, f func(t *testing.T, engine string, files func(string) *peer.Files)) {
	eachEngine(t, func(t *testing.T, engine string) {
		t.Run("plaintext", func(t *testing.T) { f(t, engine, func(string) *peer.Files { return nil }) })
		t.Run("tls", func(t *testing.T) {
			ca := peertest.NewCA(t)
			f(t, engine, func(node string) *peer.Files { return ca.Files(t, node) })
		})
	})
	for _, way := range []string{overTLS, overHTTP2} {
		t.Run(way, func(t *testing.T) { f(t, way, func(string) *peer.Files { return nil }) })
	}
}

// newPair starts two nodes with the same options.
func newPair(t *testing.T, engine string, files func(string) *peer.Files, o rigOptions) *pair {
	t.Helper()
	homePort := peertest.Open(t, peertest.Config("home", files("home")), peer.Deps{})
	entryPort := peertest.Open(t, peertest.Config("entry", files("entry")), peer.Deps{})
	p := &pair{homePort: homePort, placer: &oracle{elsewhere: Placement{Node: "home", PeerAddr: homePort.Addr(), URL: "ws://home.example.org", Version: 7}}}
	node := func(id string, o rigOptions) *rig {
		edge, acting := o.edge, o.actors
		o.edge = func(c *Config) {
			c.NodeID, c.ClusterID = id, peertest.Cluster
			if edge != nil {
				edge(c)
			}
		}
		o.actors = func(c *actors.Config) {
			c.Node = id
			if acting != nil {
				acting(c)
			}
		}
		return newRig(t, engine, o)
	}
	o.relay = homePort.Layer(peer.Relay)
	if o.older {
		o.relay = olderHome{o.relay}
	}
	p.home = node("home", o)
	o.relay, o.second = nil, true
	o.deps = func(d *Deps) { d.Placer, d.Relay = p.placer, entryPort.Layer(peer.Relay) }
	p.entry = node("entry", o)
	return p
}

// olderHome is a listener that imitates release 0.1.0, which does not support trunks.
type olderHome struct{ net.Listener }

// Accept implements net.Listener.
func (l olderHome) Accept() (net.Conn, error) {
	for {
		c, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		var open clusterv1.RelayOpen
		if err := relay.ReadMessage(c, &open); err != nil {
			c.Close()
			continue
		}
		if open.Shared {
			relay.WriteMessage(c, &clusterv1.RelayAnswer{Reason: relay.ReasonBadRequest})
			c.Close()
			continue
		}
		var again bytes.Buffer
		relay.WriteMessage(&again, &open)
		return &replayed{c, io.MultiReader(&again, c)}, nil
	}
}

// replayed is a connection that first returns the bytes that were already read from it.
type replayed struct {
	net.Conn
	all io.Reader
}

// Read implements net.Conn.
func (r *replayed) Read(b []byte) (int, error) { return r.all.Read(b) }

// PlainTCP returns the underlying socket. It is called only after the replayed bytes have
// been read.
func (r *replayed) PlainTCP() *net.TCPConn { return tcp.Plain(r.Conn) }

const resuming = `{"id":1,"connect":{"resume_token":"x"}}`

// relayed returns a client that has connected to the home node through the entry node.
func (p *pair) relayed(t *testing.T) *testClient {
	t.Helper()
	c := p.entry.dial(t)
	c.send(resuming)
	if got := c.next().GetConnected().GetNode(); got != "home" {
		t.Fatalf("connected to %q, want home", got)
	}
	return c
}

// quickClose shortens CloseTimeout. It is for tests whose clients keep their side of the
// connection open after receiving a FIN.
func quickClose(c *Config) { c.CloseTimeout = 200 * time.Millisecond }

func closeNow(t *testing.T, r *rig) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	if err := r.server.Close(ctx); err != nil {
		t.Error(err)
	}
}
