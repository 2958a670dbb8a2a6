package bus

import (
	"maps"
	"slices"
	"time"
)

// LaneWire replaces NATS for a ManualLane. Its methods must not call back synchronously.
type LaneWire interface {
	// Interest subscribes to a live subject if the boolean argument is true, and
	// unsubscribes otherwise.
	Interest(subject string, on bool)
	// RoundTrip runs the given callback after the server has processed all earlier calls.
	RoundTrip(back func())
}

// ManualLane drives a lane step by step for the simulator, without NATS, goroutines or a
// real clock.
type ManualLane struct {
	// Immutable after NewManualLane.
	lane *Lane
	wire LaneWire

	subscribed map[string]bool // subjects that are subscribed on the server
	waiting    []*interest     // subscriptions waiting for the current round trip to confirm them
	trip       int             // ID of the current round trip, or 0 if none is in progress
	lastTrip   int
}

// NewManualLane returns a driver for n. The lane's goroutines must not be running.
func NewManualLane(n *Lane, wire LaneWire) *ManualLane {
	return &ManualLane{lane: n, wire: wire, subscribed: make(map[string]bool)}
}

// Connect resends all subscriptions, as nats.go does after a reconnect.
func (m *ManualLane) Connect() {
	m.lane.mu.Lock()
	subjects := slices.Sorted(maps.Keys(m.lane.interests))
	m.lane.mu.Unlock()
	for _, subject := range subjects {
		m.subscribed[subject] = true
		m.wire.Interest(subject, true)
	}
}

// Disconnect simulates the loss of the NATS connection. It abandons any round trip in
// progress.
func (m *ManualLane) Disconnect() {
	m.lane.sent = append(m.waiting, m.lane.sent...)
	m.waiting, m.trip = nil, 0
}

// RunPosts runs the functions that were queued with Lane.Post.
func (m *ManualLane) RunPosts() { m.lane.RunPosts() }

// IsPosted reports whether any functions queued with Lane.Post are waiting to run.
func (m *ManualLane) IsPosted() bool { return m.lane.posts.pending.Load() }

// ConfirmInterests is like Lane.ConfirmInterests, but it does not wait for the round trip
// and never times out.
func (m *ManualLane) ConfirmInterests() {
	n := m.lane
	n.mu.Lock()
	fresh := n.unsent
	n.unsent = nil
	n.mu.Unlock()
	session, connected := n.Link.state()
	for _, it := range fresh {
		n.sent = append(n.sent, it)
		if connected {
			m.subscribed[it.subject] = true
			m.wire.Interest(it.subject, true)
		}
	}
	if !connected || m.trip != 0 || len(n.sent) == 0 && n.Link.IsConfirmed() {
		return
	}
	m.lastTrip++
	trip := m.lastTrip
	m.trip, m.waiting, n.sent = trip, n.sent, nil
	m.wire.RoundTrip(func() {
		if m.trip != trip {
			return // the connection was lost in the meantime
		}
		sent := m.waiting
		m.trip, m.waiting = 0, nil
		n.Link.confirmRoundTrip(session)
		n.markLive(sent)
		n.checkAfterReconnect(session)
	})
}

// Expire removes the subscriptions that have been unused for the linger time. It returns
// the time when it should be called again.
func (m *ManualLane) Expire(now time.Time) time.Time {
	n := m.lane
	before, _ := n.Sizes()
	next := now.Add(n.expireIdle(now))
	if after, _ := n.Sizes(); after == before {
		return next
	}
	for _, subject := range slices.Sorted(maps.Keys(m.subscribed)) {
		if n.interests[subject] == nil {
			delete(m.subscribed, subject)
			m.wire.Interest(subject, false)
		}
	}
	return next
}

// SetConnected sets the state of a simulated Link, which has no real connection.
func (l *Link) SetConnected(up bool) {
	l.mu.Lock()
	l.connected, l.confirmed = up, up && l.InOrder
	if up {
		l.session++
		l.maxPayload.Store(1 << 20) // the NATS default
	} else {
		l.Breaks.Add(1)
	}
	l.mu.Unlock()
}
