package place

import (
	"context"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"hawser/actors"
	"hawser/actors/ports"
	"hawser/cluster/fabric"
	"hawser/cluster/membership"
	"hawser/cluster/nodecall"
	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/conditions"
)

// Fence implements ports.Fence over NATS. When a session resumes on this node, it notifies
// the session's previous node, which then closes the old connection. It also receives such
// notifications from other nodes and acknowledges them. The sender repeats a notification
// until it is acknowledged.
type Fence struct {
	Node    string
	Fabric  *fabric.Fabric
	View    func() *ring.View
	Log     *conditions.Log
	Context context.Context // canceled when the node stops, which aborts pending requests
	Pending *sync.WaitGroup // tracks pending requests so that shutdown can wait for them
}

var _ ports.Fence = (*Fence)(nil)

// takeoverSubject is appended to the NATS subject node.<id>. It carries a Takeover message.
const takeoverSubject = ".takeover"

// knownCall checks whether a node has a session.
var knownCall = nodecall.Proto[*clusterv1.KnownAsk, *clusterv1.KnownAnswer]("node.*.known")

// knownTimeout limits how long a resuming client waits for another node to confirm the
// session. The limit is needed because a node that has crashed never responds.
const knownTimeout = 500 * time.Millisecond

// CheckSession implements ports.Fence. If the limit on concurrent NATS requests has been
// reached, it behaves as if the other node had not responded.
func (f *Fence) CheckSession(node, tenant, session string, ifSilent bool, done func(bool)) {
	f.Pending.Go(func() {
		ctx, cancel := context.WithTimeout(f.Context, knownTimeout)
		defer cancel()
		answer, err := knownCall.Call(ctx, nodecall.OverNATS(f.Fabric), node, &clusterv1.KnownAsk{Tenant: tenant, Session: session})
		done(err != nil && ifSilent || err == nil && answer.GetKnown())
	})
}

// Listen handles takeover notifications and session lookups from other nodes until stop is
// called.
func (f *Fence) Listen(s *actors.System) (stop func(), err error) {
	return membership.ListenAll(
		func() (func(), error) { return f.receiveTakeovers(s) },
		func() (func(), error) { return f.serveKnown(s) },
		func() (func(), error) { return f.serveWrites(s) },
	)
}

// serveKnown responds to the requests that CheckSession sends, until stop is called.
func (f *Fence) serveKnown(s *actors.System) (stop func(), err error) {
	return knownCall.Listen(f.Fabric, f.Node, func(ask *clusterv1.KnownAsk) (*clusterv1.KnownAnswer, error) {
		return &clusterv1.KnownAnswer{Known: s.HasRecentSession(ask.GetTenant(), ask.GetSession())}, nil
	})
}

// Takeover implements ports.Fence.
func (f *Fence) Takeover(to string, t ports.Takeover) {
	f.sendTakeover(to, f.encodeTakeover(t))
}

func (f *Fence) encodeTakeover(t ports.Takeover) *clusterv1.Takeover {
	return &clusterv1.Takeover{Tenant: t.Tenant, Session: t.Session, Generation: t.Generation, SinceMs: t.Since,
		Node: t.Node, Version: f.View().State.GetVersion(), From: f.Node}
}

func decodeTakeover(m *clusterv1.Takeover) ports.Takeover {
	return ports.Takeover{Tenant: m.GetTenant(), Session: m.GetSession(), Generation: m.GetGeneration(), Since: m.GetSinceMs(), Node: m.GetNode()}
}

func (f *Fence) sendTakeover(to string, takeover *clusterv1.Takeover) {
	m, err := proto.Marshal(takeover)
	if err == nil {
		err = f.Fabric.Tell("node."+to+takeoverSubject, m)
	}
	if err != nil {
		f.Log.Debug("cannot yet notify another node that a session was taken over", "peer", to, "err", err)
	}
}

// receiveTakeovers handles takeover notifications and their acknowledgments until stop is
// called.
func (f *Fence) receiveTakeovers(s *actors.System) (stop func(), err error) {
	return f.Fabric.Listen("node."+f.Node+takeoverSubject, "", func(_ string, data []byte, _ func([]byte)) {
		m := new(clusterv1.Takeover)
		if err := proto.Unmarshal(data, m); err != nil || m.GetNode() == "" {
			f.Log.Warn("received an invalid takeover notification", "err", err)
			return
		}
		t := decodeTakeover(m)
		if m.GetHeard() {
			s.ConfirmTakeover(m.GetFrom(), t)
			return
		}
		s.HandleTakeover(t)
		if from := m.GetFrom(); from != "" {
			m.From, m.Heard = f.Node, true
			f.sendTakeover(from, m)
		}
	})
}
