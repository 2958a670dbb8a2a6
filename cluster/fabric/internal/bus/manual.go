package bus

import (
	"maps"
	"slices"
	"time"
)

// LaneWire is NATS as a lane that is driven by hand sees it. No method may call back
// at once.
type LaneWire interface {
	// Interest says that the node wants the messages of a live subject, or does
	// not any more.
	Interest(subject string, on bool)
	// RoundTrip calls back when the server has handled all that was said before.
	RoundTrip(back func())
}

// ManualLane drives a lane by hand, without NATS, goroutines and clock.
type ManualLane struct {
	// Immutable after NewManualLane.
	lane *Lane
	wire LaneWire

	told     map[string]bool // subjects that the server has interest in
	waiting  []*interest     // for the round trip under way
	trip     int             // number of that round trip; 0: none
	lastTrip int
}

// NewManualLane returns a driver of a lane whose goroutines do not run.
func NewManualLane(n *Lane, wire LaneWire) *ManualLane {
	return &ManualLane{lane: n, wire: wire, told: make(map[string]bool)}
}

// Connect says all interests again, as nats.go does.
func (m *ManualLane) Connect() {
	m.lane.mu.Lock()
	subjects := slices.Sorted(maps.Keys(m.lane.interests))
	m.lane.mu.Unlock()
	for _, subject := range subjects {
		m.told[subject] = true
		m.wire.Interest(subject, true)
	}
}

// Disconnect gives up the round trip under way.
func (m *ManualLane) Disconnect() {
	m.lane.sent = append(m.waiting, m.lane.sent...)
	m.waiting, m.trip = nil, 0
}

// RunPosts does what was posted to the lane.
func (m *ManualLane) RunPosts() { m.lane.RunPosts() }

// IsPosted reports whether there is more of that.
func (m *ManualLane) IsPosted() bool { return m.lane.posts.pending.Load() }

// Settle does what Lane.Settle does, but neither waits for the round trip nor
// gives it up.
func (m *ManualLane) Settle() {
	n := m.lane
	n.mu.Lock()
	fresh := n.fresh
	n.fresh = nil
	n.mu.Unlock()
	session, connected := n.Link.state()
	for _, it := range fresh {
		n.sent = append(n.sent, it)
		if connected {
			m.told[it.subject] = true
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
			return // the connection broke
		}
		sent := m.waiting
		m.trip, m.waiting = 0, nil
		n.Link.confirm(session)
		n.complete(sent)
		n.compare(session)
	})
}

// Expire drops the interests that have lingered, and returns when to look
// again.
func (m *ManualLane) Expire(now time.Time) time.Time {
	n := m.lane
	before, _ := n.Sizes()
	next := now.Add(n.expire(now))
	if after, _ := n.Sizes(); after == before {
		return next
	}
	for _, subject := range slices.Sorted(maps.Keys(m.told)) {
		if n.interests[subject] == nil {
			delete(m.told, subject)
			m.wire.Interest(subject, false)
		}
	}
	return next
}

// SetUp says whether a link without a connection is up.
func (l *Link) SetUp(up bool) {
	l.mu.Lock()
	l.connected, l.confirmed = up, up && l.InOrder
	if up {
		l.session++
		l.maxPayload.Store(1 << 20) // NATS' default
	} else {
		l.Breaks.Add(1)
	}
	l.mu.Unlock()
}
