package check

import (
	"slices"
	"time"

	"hawser/sim/event"
)

// reader tracks the progress of one client on one channel.
type reader struct {
	client, channel string
	subscribed      bool
	since           time.Duration
	at              position  // position of the last publication received or reported lost
	known           bool      // the "at" field is valid
	first           uint64    // the subscription started after this sequence number
	begun           bool      // the client's position has advanced since it subscribed
	holes           []hole    // ranges of publications missed in the current epoch, oldest first
	recent          []*posted // recent publications on a channel without history, oldest first
	stood           position  // the client's position before history recovery failed; kept for the Gap event that follows
}

// hole is a range of sequence numbers, (from, to], that a subscriber did not receive.
type hole struct{ from, to uint64 }

// delivery describes how a delivered publication relates to those that the subscriber
// received earlier.
type delivery struct {
	reader *reader
	before position // the reader's previous position, if known
	known  bool
	jumped bool    // the epoch changed without the client being notified
	again  bool    // the publication is a duplicate
	late   bool    // the publication arrived out of order
	missed *stored // the last publication that was skipped, if any
	post   *posted // what the publisher sent, if known
	other  string  // ID of a different publication at the same position
}

func (l *ledger) reader(e *event.Event) *reader {
	byChannel := l.readers[e.Client]
	if byChannel == nil {
		byChannel = make(map[string]*reader)
		l.readers[e.Client] = byChannel
	}
	r := byChannel[e.Channel]
	if r == nil {
		r = &reader{client: e.Client, channel: e.Channel, since: e.At}
		byChannel[e.Channel] = r
	}
	return r
}

func (l *ledger) recordSubscribe(e *event.Event) {
	r := l.reader(e)
	if !r.subscribed {
		r.subscribed, r.since = true, e.At
	}
	if !e.OK && r.known {
		r.stood = r.at
	}
	switch {
	case !e.OK && e.Epoch == "" && e.Seq == 0:
		r.known, r.holes = false, nil // the gap notification did not include the new position
	case !r.known:
		r.at, r.known, r.first = position{e.Epoch, e.Seq}, true, e.Seq
	case !e.OK:
		r.skip(position{e.Epoch, e.Seq})
	}
}

func (l *ledger) recordGap(e *event.Event) {
	r := l.reader(e)
	if l.stood, r.stood = r.stood, (position{}); l.stood == (position{}) && r.known {
		l.stood = r.at
	}
	if l.changingConnection(e.Client) {
		r.recent = r.recent[:0] // the new connection may repeat a publication
	}
	r.skip(position{e.Epoch, e.Seq})
}

// skip advances the reader to position p after the client has been notified of a gap.
func (r *reader) skip(p position) {
	switch {
	case !r.known || p.epoch != r.at.epoch:
		r.holes, r.first = nil, p.seq
	case p.seq <= r.at.seq:
		return
	default:
		r.addHole(r.at.seq, p.seq)
	}
	r.at, r.known, r.begun = p, true, true
}

func (r *reader) addHole(from, to uint64) {
	if len(r.holes) == maxHoles {
		r.holes = slices.Delete(r.holes, 0, 1)
	}
	r.holes = append(r.holes, hole{from, to})
}

// hasReceived reports whether the client received the publication with the given sequence
// number. The client's position must already be past that number.
func (r *reader) hasReceived(seq uint64) bool {
	return seq > r.first && !slices.ContainsFunc(r.holes, func(h hole) bool { return h.from < seq && seq <= h.to })
}

func (l *ledger) recordDelivery(e *event.Event) {
	r := l.reader(e)
	l.delivery = delivery{reader: r, before: r.at, known: r.known, post: l.posts[e.ID]}
	h := &l.delivery
	if e.Seq == 0 {
		if h.post != nil && l.changingConnection(h.post.by) {
			r.recent = r.recent[:0]
		}
		h.compareRecent(r)
		return
	}
	s, before, fresh := l.recordStored(e.Channel, e)
	if s != nil && s.id != e.ID {
		h.other = s.id
	}
	switch {
	case !r.known:
		r.at, r.known, r.begun, r.first = position{e.Epoch, e.Seq}, true, true, e.Seq-1
		return
	case r.at.epoch != e.Epoch:
		h.jumped = true
		r.at, r.begun, r.first, r.holes = position{e.Epoch, e.Seq}, true, e.Seq-1, nil
		return
	case e.Seq == r.at.seq && !r.begun:
		// The publication was already being delivered when the application read the
		// subscription's starting position.
		r.begun = true
		return
	case e.Seq <= r.at.seq:
		h.again = !fresh && r.hasReceived(e.Seq)
		h.late = !h.again
		return
	}
	if before != nil && before.seq > r.at.seq {
		h.missed = before
		r.addHole(r.at.seq, before.seq)
	}
	if s != nil && (s.leap.client == "" || r.at.seq < s.leap.from) {
		s.leap = leap{r.at.seq, e.Client}
	}
	r.at.seq, r.begun = e.Seq, true
}

// changingConnection reports whether the client may be switching connections. On a channel
// without history, its own publications can then be reordered, and it has a gap.
func (l *ledger) changingConnection(client string) bool {
	at, ever := l.shifted[client]
	return ever && l.runState.Now-at < l.runState.times.MoveWithin
}

// compareRecent detects a duplicate or reordered publication on a channel without history
// by comparing it with the reader's recent publications.
func (h *delivery) compareRecent(r *reader) {
	if h.post == nil {
		return
	}
	for _, p := range r.recent {
		h.again = h.again || p == h.post
		if p.by == h.post.by && p.number > h.post.number {
			h.late = true
		}
	}
	if len(r.recent) == maxRecent {
		r.recent = slices.Delete(r.recent, 0, 1)
	}
	r.recent = append(r.recent, h.post)
}

// allReaders returns all readers, sorted by client and channel.
func (l *ledger) allReaders() (readers []*reader) {
	for _, client := range sortedKeys(l.readers) {
		for _, channel := range sortedKeys(l.readers[client]) {
			readers = append(readers, l.readers[client][channel])
		}
	}
	return readers
}

// duePublication is a publication that a subscriber should have received by now.
type duePublication struct {
	position
	id    string
	acked time.Duration
}

// lastDue returns the last publication that was acknowledged while r was subscribed. It
// ignores acknowledgments after the given time.
func (l *ledger) lastDue(r *reader, until time.Duration) (d duePublication, ok bool) {
	epoch := l.last[r.channel].epoch
	t := l.streams[r.channel][epoch]
	if t == nil || !r.known || !t.delivered {
		return d, false
	}
	for _, s := range slices.Backward(t.all) {
		if s.acked > 0 && s.acked <= until {
			return duePublication{position{epoch, s.seq}, s.id, s.acked}, s.acked > r.since
		}
	}
	return d, false
}
