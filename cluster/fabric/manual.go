package fabric

import (
	"math"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/streams"
	clientv1 "hawser/proto/client/v1"
)

// A Manual drives a Fabric step by step, without NATS, goroutines or a real clock. It runs
// the same channel logic as a real Fabric, which lets the simulator run a whole cluster on
// one goroutine. Only that goroutine may use the Manual and its Fabric.
//
// The caller must call Step after every call to the Manual or its Fabric. Callbacks run
// either during the original call or during Step.
type Manual struct {
	// Immutable after NewManual.
	fabric  *Fabric
	lane    *bus.ManualLane
	history *history.Manual
	wire    Wire
}

// Wire replaces NATS for a Manual. Its methods must not call back into the Manual
// synchronously. Responses may arrive later or not at all.
type Wire interface {
	// Publish sends a message and may retain data. For a message to a stream, the
	// implementation reports the outcome by calling stored(ok). For other messages, the
	// callback is nil.
	Publish(subject string, data []byte, stored func(ok bool))
	bus.LaneWire
	history.Wire
}

// NewManual returns a Manual that is disconnected until Connect is called. From cfg, it
// uses only NodeID, Prefix, Classes and the limit fields. The "now" argument is the
// simulated clock.
func NewManual(cfg Config, receiver Receiver, wire Wire, now func() time.Time) (*Manual, error) {
	if err := cfg.validateNumbers(); err != nil {
		return nil, err
	}
	if err := cfg.Classes.Validate(); err != nil {
		return nil, err
	}
	// The lane's queue is unused, because there is no NATS connection.
	cfg.DataConns, cfg.PendingMessages, cfg.now = 1, 1, now
	cfg.isManual, cfg.Hooks.DigestThreshold = true, math.MaxInt // a simulation has neither tables nor an indexer
	cfg.URL, cfg.Embedded.Cluster.Name, cfg.Members = "", "", nil
	f := newFabric(cfg, receiver)
	if f.ordered != nil {
		f.ordered.Start()
	}
	return &Manual{
		fabric:  f,
		lane:    bus.NewManualLane(f.endpoint.Lanes[0], wire),
		history: history.NewManual(f.history, wire),
		wire:    wire,
	}, nil
}

// Fabric returns the underlying Fabric. Only Subscribe, Unsubscribe, Fetch, History,
// PublishChannel and Stats may be called on it.
func (m *Manual) Fabric() *Fabric { return m.fabric }

// Connect simulates connecting or reconnecting to NATS.
func (m *Manual) Connect() {
	for _, l := range m.fabric.allLinks() {
		l.SetConnected(true)
	}
	m.lane.Connect()
	m.history.Connect()
}

// Disconnect simulates the loss of the NATS connection. Requests in flight do not receive a
// response.
func (m *Manual) Disconnect() {
	for _, l := range m.fabric.allLinks() {
		l.SetConnected(false)
	}
	m.lane.Disconnect()
	if m.fabric.endpoint.Control.OnDown != nil {
		m.fabric.endpoint.Control.OnDown()
	}
}

// Connected reports whether the Manual is connected.
func (m *Manual) Connected() bool { return m.fabric.endpoint.Control.IsConnected() }

// Deliver simulates the arrival of a message on a channel without history.
func (m *Manual) Deliver(tenant, channel string, data []byte) {
	m.lane.RunPosts()
	m.fabric.receiver.Deliver(tenant, &clientv1.Publication{Channel: channel, Data: data})
}

// DeliverStored simulates the arrival of a message that a stream has republished.
func (m *Manual) DeliverStored(tenant, channel string, s *streams.Message) {
	m.lane.RunPosts()
	m.fabric.ordered.Simulate(tenant, channel, *s)
}

// Step performs all work that is due and returns the time of the next step.
func (m *Manual) Step(now time.Time) (next time.Time) {
	for busy := true; busy; {
		m.lane.RunPosts()
		m.lane.ConfirmInterests()
		next = m.history.Step(now)
		busy = m.lane.IsPosted() || m.history.HasTasks()
	}
	next = earlierOf(next, m.lane.Expire(now))
	next = earlierOf(next, now.Add(m.fabric.expirePending(now)))
	for _, o := range m.fabric.endpoint.Publisher.Take(nil) {
		m.publish(&o)
	}
	return next
}

func earlierOf(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}

// publish passes a queued message to the simulated network (the Wire).
func (m *Manual) publish(o *bus.Outgoing) {
	switch {
	case !m.Connected():
		o.Fail(status.ErrDown)
	case o.Requests == nil:
		m.wire.Publish(o.Subject, o.Data, nil)
	default:
		m.wire.Publish(o.Subject, o.Data, func(ok bool) {
			answer := new(nats.Msg)
			if ok {
				answer.Data = []byte(`{"stream":"` + m.fabric.endpoint.Subjects.Stream + `simulated"}`)
			}
			o.Requests.Finish(o.Request, answer)
		})
	}
}
