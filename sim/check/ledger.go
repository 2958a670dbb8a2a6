package check

import (
	"fmt"
	"slices"
	"time"

	"hawser/sim/event"
)

// Limits on how much data the ledger type retains.
const (
	maxStored = 4096    // publications per channel and epoch
	maxPosted = 1 << 16 // publications per run that can be looked up by ID
	maxHoles  = 16      // ranges of missed publications per subscriber
	maxRecent = 16      // recent publications per subscriber on a channel without history
)

// position is a location in a JetStream stream. Many channels share a stream, so a
// channel's next publication may have any higher sequence number.
type position struct {
	epoch string
	seq   uint64
}

func (p position) String() string {
	if p.epoch == "" {
		return fmt.Sprintf("seq %d", p.seq)
	}
	return fmt.Sprintf("%s:%d", p.epoch, p.seq)
}

// posted describes a publication from the publisher's point of view.
type posted struct {
	id, channel, by string
	via             string // the node of the client that sent the publication; "" for a backend
	number          uint64 // 1 for the first publication sent in the run, 2 for the second, and so on
	sent            time.Duration
	after           position // the channel's last acknowledged position when this publication was sent
	delivered       position // the position of its first delivery; set by the checker for I4
}

// stored describes a publication that must have reached the channel's history, because it
// was acknowledged or delivered to a client.
type stored struct {
	seq   uint64
	id    string
	acked time.Duration // time of the acknowledgment; 0 if none was observed
	leap  leap          // the largest jump in sequence numbers by which any subscriber reached this publication
}

// leap is the jump in sequence numbers between two publications that a subscriber received
// consecutively.
type leap struct {
	from   uint64
	client string // the subscriber that received the two publications; empty if there was no jump
}

// stream holds the known publications of one channel in one epoch, sorted by sequence
// number.
type stream struct {
	all       []stored
	trimmed   uint64 // publications up to this sequence number have been discarded
	delivered bool   // at least one publication was delivered to a client
}

// ledger tracks all publications and subscribers. It classifies each event for the checkers
// that verify delivery.
type ledger struct {
	runState *runState
	posts    map[string]*posted
	order    []string // publication IDs; used as a ring buffer once full
	next     int
	number   uint64
	streams  map[string]map[string]*stream // known publications, keyed by channel and then by epoch
	last     map[string]position           // highest acknowledged position by channel
	readers  map[string]map[string]*reader // subscribers, keyed by client and then by channel
	shifted  map[string]time.Duration      // when each client last opened or closed a connection

	// These fields describe the current event.
	delivery delivery
	leapt    *leap // set if the event revealed a publication that a subscriber had already skipped
	leapTo   uint64
	left     map[string]*reader // in a ClientEnded event, the client's subscriptions by channel
	stood    position           // in a Gap event, the subscriber's previous position, or zero if it is unknown
}

func newLedger(s *runState) *ledger {
	return &ledger{runState: s, posts: make(map[string]*posted), streams: make(map[string]map[string]*stream),
		last: make(map[string]position), readers: make(map[string]map[string]*reader), shifted: make(map[string]time.Duration)}
}

func (l *ledger) observe(e *event.Event) {
	l.delivery, l.leapt, l.left, l.stood = delivery{}, nil, nil, position{}
	switch e.Kind {
	case event.Published:
		l.recordPublish(e)
	case event.Acked:
		if e.Seq > 0 {
			l.recordAck(e)
		}
	case event.Subscribed:
		l.recordSubscribe(e)
	case event.Unsubscribed:
		delete(l.readers[e.Client], e.Channel)
	case event.ClientEnded:
		l.left = l.readers[e.Client]
		delete(l.readers, e.Client)
	case event.Gap:
		l.recordGap(e)
	case event.Dialed, event.SocketClosed, event.Connected, event.Disconnected, event.Moved:
		l.shifted[e.Client] = e.At
	case event.Delivered:
		l.recordDelivery(e)
	}
}

// hasLater reports whether the channel has a known publication after the given position.
func (l *ledger) hasLater(channel string, after position) bool {
	s := l.streams[channel][after.epoch]
	return s != nil && len(s.all) > 0 && s.all[len(s.all)-1].seq > after.seq
}

func (l *ledger) recordPublish(e *event.Event) {
	if l.posts[e.ID] != nil || e.ID == "" {
		return // the publisher is retrying an earlier publication
	}
	l.number++
	p := &posted{id: e.ID, channel: e.Channel, by: e.Client, number: l.number, sent: e.At, after: l.last[e.Channel]}
	if who := l.runState.Clients()[e.Client]; who != nil {
		p.via = who.Node
	}
	l.posts[e.ID] = p
	if len(l.order) < maxPosted {
		l.order = append(l.order, e.ID)
		return
	}
	delete(l.posts, l.order[l.next])
	l.order[l.next] = e.ID
	l.next = (l.next + 1) % maxPosted
}

func (l *ledger) recordAck(e *event.Event) {
	channel := l.channelOf(e)
	if e.Epoch == "" && l.last[channel].epoch != "" {
		return // the acknowledgment does not identify the epoch
	}
	s, _, _ := l.recordStored(channel, e)
	if s != nil && s.acked == 0 {
		s.acked = e.At
	}
	if last := l.last[channel]; last.epoch != e.Epoch || last.seq < e.Seq {
		l.last[channel] = position{e.Epoch, e.Seq}
	}
}

// recordStored records that a publication was stored and detects subscribers that have
// already skipped that publication. It returns the publication's ledger entry and the
// preceding entry, and reports whether the publication is new to the ledger. The first
// result is nil if the publication is too old to check.
func (l *ledger) recordStored(channel string, e *event.Event) (s, before *stored, fresh bool) {
	byEpoch := l.streams[channel]
	if byEpoch == nil {
		byEpoch = make(map[string]*stream)
		l.streams[channel] = byEpoch
	}
	t := byEpoch[e.Epoch]
	if t == nil {
		t = new(stream)
		byEpoch[e.Epoch] = t
	}
	t.delivered = t.delivered || e.Kind == event.Delivered
	if e.Seq <= t.trimmed {
		return nil, nil, false
	}
	i, found := t.find(e.Seq)
	if !found {
		t.all = slices.Insert(t.all, i, stored{seq: e.Seq, id: e.ID})
		if i+1 < len(t.all) && t.all[i+1].leap.client != "" && t.all[i+1].leap.from < e.Seq {
			leapt := t.all[i+1].leap
			l.leapt, l.leapTo = &leapt, t.all[i+1].seq
			if r := l.readers[leapt.client][channel]; r != nil && r.at.epoch == e.Epoch {
				r.addHole(e.Seq-1, e.Seq)
			}
		}
		if len(t.all) > maxStored {
			const forget = maxStored / 4
			t.trimmed = t.all[forget-1].seq
			t.all = slices.Delete(t.all, 0, forget)
			i -= forget
			if i < 0 {
				return nil, nil, true
			}
		}
	}
	if i > 0 {
		before = &t.all[i-1]
	}
	return &t.all[i], before, !found
}

// find searches the stream's publications for the given sequence number. It checks the end
// of the list first, because most searches are for new publications.
func (t *stream) find(seq uint64) (int, bool) {
	if n := len(t.all); n == 0 || t.all[n-1].seq < seq {
		return n, false
	}
	return slices.BinarySearchFunc(t.all, seq, func(s stored, seq uint64) int {
		switch {
		case s.seq < seq:
			return -1
		case s.seq > seq:
			return 1
		}
		return 0
	})
}

// channelOf returns the channel of an event. If an acknowledgment omits the channel,
// channelOf looks it up by publication ID.
func (l *ledger) channelOf(e *event.Event) string {
	if p := l.posts[e.ID]; e.Channel == "" && p != nil {
		return p.channel
	}
	return e.Channel
}
