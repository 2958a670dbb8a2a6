package fabric

import (
	"time"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/streams"
	clientv1 "hawser/proto/client/v1"
)

// Manual is a Fabric that is driven by hand, with the rules of one for channels
// and neither NATS, nor goroutines, nor a clock: the simulator runs clusters of
// them on one goroutine, which is the only one that may call it and its Fabric.
//
// After each call of either, Step is owed. Callbacks come from within Step, or
// from within the call.
type Manual struct {
	// Immutable after NewManual.
	fabric  *Fabric
	lane    *bus.ManualLane
	history *history.Manual
	wire    Wire
}

// Wire is NATS as a Manual sees it. No method may call the Manual back: answers
// come later, or never.
type Wire interface {
	// Publish takes a message. For one to a stream, stored is to be called with
	// whether the stream has it; else it is nil. data may be kept.
	Publish(subject string, data []byte, stored func(ok bool))
	bus.LaneWire
	history.Wire
}

// What a Manual says to streams, and they to it.
type (
	StreamQuery   = streams.Query
	StoredMessage = streams.Message
	StreamAnswer  = streams.Answer
)

// NewManual makes a Manual without a connection: see Connect. Of cfg it takes
// NodeID, Prefix, Classes and the limits. now is the time at any moment.
func NewManual(cfg Config, receiver Receiver, wire Wire, now func() time.Time) (*Manual, error) {
	if err := cfg.validateNumbers(); err != nil {
		return nil, err
	}
	if err := cfg.Classes.Validate(); err != nil {
		return nil, err
	}
	// Nothing waits in the channels of NATS: there is none.
	cfg.DataConns, cfg.PendingMessages, cfg.now = 1, 1, now
	f := newFabric(cfg, receiver)
	if f.following != nil {
		f.history.Reader.Do(f.following.tick)
	}
	return &Manual{fabric: f, lane: bus.NewManualLane(f.lanes[0], wire), history: history.NewManual(f.history, wire), wire: wire}, nil
}

// Fabric has the methods for channels: Subscribe, Unsubscribe, Fetch, History,
// PublishChannel and Stats. The others need what a Manual lacks.
func (m *Manual) Fabric() *Fabric { return m.fabric }

// Connect says that NATS is there, for the first time or again.
func (m *Manual) Connect() {
	for _, l := range m.fabric.links() {
		l.SetUp(true)
	}
	m.lane.Connect()
	m.history.Connect()
}

// Disconnect says that NATS is gone. What was under way has no answer.
func (m *Manual) Disconnect() {
	for _, l := range m.fabric.links() {
		l.SetUp(false)
	}
	m.lane.Disconnect()
	if m.fabric.control.OnDown != nil {
		m.fabric.control.OnDown()
	}
}

// Connected reports whether NATS is there.
func (m *Manual) Connected() bool { return m.fabric.control.IsConnected() }

// Deliver takes a message of a channel without history.
func (m *Manual) Deliver(tenant, channel string, data []byte) {
	m.lane.RunPosts()
	m.fabric.receiver.Deliver(tenant, &clientv1.Publication{Channel: channel, Data: data})
}

// DeliverStored takes a message that a stream has republished.
func (m *Manual) DeliverStored(tenant, channel string, s *StoredMessage) {
	m.lane.RunPosts()
	l, p := m.fabric.following.lives[0], *s
	if c := l.channels[m.fabric.subjects.Live+tenant+"."+channel]; c != nil {
		l.receive(c, &p)
	}
}

// Step does all that there is to do now, and returns when the next thing is
// due.
func (m *Manual) Step(now time.Time) (next time.Time) {
	for busy := true; busy; {
		m.lane.RunPosts()
		m.lane.Settle()
		next = m.history.Step(now)
		busy = m.lane.IsPosted() || m.history.IsAsked()
	}
	next = earlier(next, m.lane.Expire(now))
	next = earlier(next, now.Add(m.fabric.sweep(now)))
	for _, o := range m.fabric.publisher.Take(nil) {
		m.publish(&o)
	}
	return next
}

func earlier(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}

// publish sends what the publisher has queued.
func (m *Manual) publish(o *bus.Outgoing) {
	switch {
	case !m.Connected():
		o.Fail(status.ErrDown)
	case o.Asker == nil:
		m.wire.Publish(o.Subject, o.Data, nil)
	default:
		m.wire.Publish(o.Subject, o.Data, func(ok bool) {
			answer := new(nats.Msg)
			if ok {
				answer.Data = []byte(`{"stream":"yes"}`)
			}
			o.Asker.Finish(o.Request, answer)
		})
	}
}
