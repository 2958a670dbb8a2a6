package history

import (
	"cmp"
	"slices"

	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/streams"
)

// Limits for sweeps.
const (
	// defaultSweepThreshold is the number of channels of one stream that must be waiting
	// before they are read in a single sweep.
	//
	// To read one channel, the server scans every message in the stream between the
	// channel's first and last message (msgBlock.firstMatching in nats-server 2.15.2). That
	// costs about 40ns per message, whereas a swept message costs this node about 7µs. The
	// break-even point is about 180 channels.
	sweepFrom = 256
	sweepPage = 1000
	sweepMost = 100_000  // channels that are further behind are read individually
	sweepHeld = 32 << 20 // above this total, channels are read individually
)

// A sweep serves the fetches of many channels by reading their stream once, starting at the
// oldest requested position. It is meant for the clients of a failed node, whose channels
// no other node may be tracking.
//
// If the sweep cannot prove that a channel is complete, that channel is read individually.
// If the sweep fails, all channels are. A sweep is owned by readLoop.
type sweep struct {
	reader *Reader
	stream *Stream
	// members is sorted by starting position.
	members []*fetch
	subject map[string]*fetch
	cursor  uint64 // start of the next page, inclusive
	begun   bool   // a page has been read, so the next page must overlap it
	bytes   int
	try     int
}

// maybeStartSweep starts a sweep if enough waiting fetches use the same stream as the first
// one.
func (r *Reader) sweepUp() {
	if r.sweep != nil || len(r.waiting) < r.Crowd {
		return
	}
	s := r.waiting[0].stream
	var members, rest []*fetch
	for _, f := range r.waiting {
		if f.stream == s {
			members = append(members, f)
		} else {
			rest = append(rest, f)
		}
	}
	if len(members) < r.Crowd {
		return
	}
	r.waiting = rest
	r.rounds += len(members)
	for _, f := range members {
		f.gather()
	}
	w := &sweep{reader: r, stream: s}
	r.sweep = w
	s.use(members[0].begun, func(epoch string, err *status.Error) {
		r.Do(func() { w.verified(members, epoch, err) }) // if readLoop has stopped, shutdown fails the requests
	})
}

func (w *sweep) verified(members []*fetch, epoch string, err *status.Error) {
	for _, f := range members {
		if f.ready(epoch, err) {
			f.reset(f.round[0].Since)
			w.members = append(w.members, f)
		}
	}
	slices.SortStableFunc(w.members, func(a, b *fetch) int { return cmp.Compare(a.from, b.from) })
	w.readFrom(0)
}

// readFrom starts sweeping for members[i:]. The earlier members are read individually.
func (w *sweep) readFrom(i int) {
	for _, f := range w.members[:i] {
		f.page()
	}
	w.members = w.members[i:]
	if len(w.members) < w.reader.Crowd {
		w.alone()
		return
	}
	w.subject = make(map[string]*fetch, len(w.members))
	for _, f := range w.members {
		w.subject[f.subject] = f
	}
	w.cursor, w.begun = w.members[0].from, false
	w.page()
}

// readPage requests the next page, which starts with the last message of the previous page.
// If that message still exists, the stream's age and size limits cannot have removed any
// later message.
func (w *sweep) page() {
	request := streams.Query{Seq: max(1, w.cursor), Batch: sweepPage, MaxBytes: streams.PageBytes}
	w.reader.get(w.stream, request, w.answered)
}

func (w *sweep) answered(a streams.Answer) {
	page := a.Messages
	if a.Err == nil && w.begun {
		if len(page) == 0 || page[0].Seq != w.cursor {
			a.Err = status.ErrReadBroken // the replica lags, or the message was removed
		} else {
			page = page[1:]
		}
	}
	switch {
	case a.Err != nil:
		w.again()
	case !w.begun && int(a.Pending) > sweepMost && len(w.members) > 1:
		w.readFrom((len(w.members) + 1) / 2)
	case len(page) == 0 && a.Pending > 0:
		w.alone() // a message is larger than a page
	default:
		w.keep(page)
		w.goOn(a.Pending > 0)
	}
}

// distribute adds the messages of a page to the fetches of their channels.
func (w *sweep) keep(page []streams.Message) {
	for _, m := range page {
		w.cursor, w.begun = m.Seq, true
		f := w.subject[m.Subject]
		if f == nil || m.Seq < f.from {
			continue
		}
		f.got = append(f.got, m)
		f.bytes += len(m.Data)
		w.bytes += len(m.Data)
	}
}

func (w *sweep) goOn(more bool) {
	switch {
	case w.bytes > sweepHeld:
		w.alone()
	case more:
		w.page()
	default:
		w.finish()
	}
}

// retryPage requests the current page again. After fetchTries attempts, it falls back to
// individual reads.
func (w *sweep) again() {
	w.try++
	if w.try < fetchTries {
		w.reader.After(fetchPause<<(w.try-1), w.page)
		return
	}
	w.alone()
}

// readIndividually ends the sweep and reads each of its channels separately.
func (w *sweep) alone() {
	members := w.members
	w.end()
	for _, f := range members {
		f.reset(f.round[0].Since)
		f.page()
	}
}

// finish serves the channels that are complete, and reads the others individually.
func (w *sweep) finish() {
	members := w.members
	w.end()
	for _, f := range members {
		if f.whole() {
			f.settle(false)
			continue
		}
		f.reset(f.round[0].Since)
		f.page()
	}
}

func (w *sweep) end() {
	w.members, w.subject = nil, nil
	w.reader.sweep = nil
}

// isCompleteAfterSweep reports whether a sweep has read all messages of the channel. The
// per-channel limit may have removed messages between two pages. In that case the sweep has
// read at least as many messages as the limit, so a lower count proves that none are
// missing.
func (f *fetch) whole() bool {
	n, limit := len(f.got), f.reader.limit
	return int64(n) < f.stream.limit() && n <= limit.messages && f.bytes <= limit.bytes && f.cursor() >= f.target
}
