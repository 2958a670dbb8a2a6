package transport

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"hawser/actors"
	"hawser/cluster/peer"
	"hawser/cluster/peer/peertest"
	"hawser/edge/transport/internal/relay"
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
		return Placement{
			Here:    true,
			Node:    "entry",
			URL:     "ws://entry.example.org",
			Version: o.elsewhere.Version,
			Fresh:   true,
		}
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
	p := &pair{
		homePort: homePort,
		placer: &oracle{
			elsewhere: Placement{Node: "home", PeerAddr: homePort.Addr(), URL: "ws://home.example.org", Version: 7},
		},
	}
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
	p.home = node("home", o)
	o.relay, o.second = nil, true
	o.deps = func(d *Deps) { d.Placer, d.Relay = p.placer, entryPort.Layer(peer.Relay) }
	p.entry = node("entry", o)
	return p
}

// longToken makes a relay request too large for a trunk frame.
var longToken = strings.Repeat("t", relay.MaxFrame)

const resuming = `{"id":1,"connect":{"resume_token":"x"}}`

// relayed returns a client that has connected to the home node through the entry node.
func (p *pair) relayed(t *testing.T, headers ...string) *testClient {
	t.Helper()
	c := p.entry.dialWith(t, headers...)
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
