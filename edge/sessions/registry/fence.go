package registry

import (
	"context"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"hawser/actors"
	"hawser/actors/ports"
	"hawser/cluster/fabric"
	"hawser/cluster/membership"
	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/conditions"
)

// Fence reports to the node that a session left that the session is here now,
// and hears of sessions that left this one: actors.Fence over NATS. It confirms
// what it hears, or the other node repeats it.
type Fence struct {
	Node    string
	Fabric  *fabric.Fabric
	View    func() *ring.View
	Log     *conditions.Log
	Context context.Context // ends with the node, and with it what is asked
	Asking  *sync.WaitGroup // joined by the node
}

var _ ports.Fence = (*Fence)(nil)

// Subjects behind node.<id>.
const (
	takeoverSubject = ".takeover" // Takeover
	knownSubject    = ".known"    // KnownAsk, answered with a KnownAnswer
)

// knownTimeout is how long a client waits for what another node knows of its
// session. One that has died without a word does not answer.
const knownTimeout = 500 * time.Millisecond

// Knows implements actors.Fence. Questions above the limit of fabric count as not
// answered.
func (f *Fence) Knows(node, tenant, session string, ifSilent bool, done func(bool)) {
	f.Asking.Go(func() {
		ctx, cancel := context.WithTimeout(f.Context, knownTimeout)
		defer cancel()
		answer := new(clusterv1.KnownAnswer)
		question, err := proto.Marshal(&clusterv1.KnownAsk{Tenant: tenant, Session: session})
		if err == nil {
			var data []byte
			if data, err = f.Fabric.Ask(ctx, "node."+node+knownSubject, question); err == nil {
				err = proto.Unmarshal(data, answer)
			}
		}
		done(err != nil && ifSilent || err == nil && answer.GetKnown())
	})
}

// Listen takes the reports and questions of other nodes' fences, until stop.
func (f *Fence) Listen(s *actors.System) (stop func(), err error) {
	return membership.ListenAll(
		func() (func(), error) { return f.hear(s) },
		func() (func(), error) { return f.answerKnown(s) },
	)
}

// answerKnown answers what Knows asks, until stop.
func (f *Fence) answerKnown(s *actors.System) (stop func(), err error) {
	return f.Fabric.Listen("node."+f.Node+knownSubject, "", func(_ string, data []byte, reply func([]byte)) {
		m := new(clusterv1.KnownAsk)
		if proto.Unmarshal(data, m) != nil {
			return
		}
		if answer, err := proto.Marshal(&clusterv1.KnownAnswer{Known: s.Knows(m.GetTenant(), m.GetSession())}); err == nil {
			reply(answer)
		}
	})
}

// Takeover implements actors.Fence.
func (f *Fence) Takeover(to string, t ports.Takeover) {
	f.tell(to, &clusterv1.Takeover{Tenant: t.Tenant, Session: t.Session, Generation: t.Generation, SinceMs: t.Since,
		Node: t.Node, Version: f.View().State.GetVersion(), From: f.Node})
}

func (f *Fence) tell(to string, takeover *clusterv1.Takeover) {
	m, err := proto.Marshal(takeover)
	if err == nil {
		err = f.Fabric.Tell("node."+to+takeoverSubject, m)
	}
	if err != nil {
		f.Log.Debug("a takeover could not be told yet", "peer", to, "err", err)
	}
}

// hear takes takeovers, and that other nodes have heard of one, until stop.
func (f *Fence) hear(s *actors.System) (stop func(), err error) {
	return f.Fabric.Listen("node."+f.Node+takeoverSubject, "", func(_ string, data []byte, _ func([]byte)) {
		m := new(clusterv1.Takeover)
		if err := proto.Unmarshal(data, m); err != nil || m.GetNode() == "" {
			f.Log.Warn("a takeover was not understood", "err", err)
			return
		}
		t := ports.Takeover{Tenant: m.GetTenant(), Session: m.GetSession(), Generation: m.GetGeneration(), Since: m.GetSinceMs(), Node: m.GetNode()}
		if m.GetHeard() {
			s.Heard(m.GetFrom(), t)
			return
		}
		s.Fenced(t)
		if from := m.GetFrom(); from != "" {
			m.From, m.Heard = f.Node, true
			f.tell(from, m)
		}
	})
}
