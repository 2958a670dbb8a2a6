package history

import (
	"cmp"
	"slices"

	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/streams"
)

// Limits for sweeps, which read many channels in a single pass over a stream.
const (
	// defaultSweepThreshold determines when the reader switches to a sweep (a single pass
	// over a stream). Once this many channels of one stream are waiting, the reader serves
	// them all with one sweep.
	//
	// To read one channel, the server scans every message in the stream between the
	// channel's first and last message (msgBlock.firstMatching in nats-server 2.15.2). That
	// costs the server about 40ns per message, whereas a sweep costs this node about 7µs
	// per message. The break-even point is about 180 channels.
	defaultSweepThreshold = 256
	sweepPage             = 1000
	maxSweepMessages      = 100_000  // channels that are more than this many messages behind are read individually
	maxSweepBytes         = 32 << 20 // if a sweep exceeds this many bytes, its channels are read individually
	// sweptPerChannel limits a sweep on embedded servers, which read one channel without searching. A sweep is then
	// only a way to need fewer requests, so it must not read much more than its channels have missed.
	sweptPerChannel = 16
)

// A sweep completes the fetches of many channels by reading their stream once, starting at
// the oldest requested position. It is intended for the clients of a failed node, whose
// channels may not be tracked by any other node.
//
// If the sweep cannot prove that it has read all messages of a channel, that channel is
// read individually. If the sweep fails, all of its channels are read individually. A sweep
// is owned by readLoop.
type sweep struct {
	reader *Reader
	stream *Stream
	// members holds the fetches that this sweep serves, sorted by starting position.
	members   []*fetch
	bySubject map[string]*fetch
	cursor    uint64 // start of the next page, inclusive
	started   bool   // true once a page has been read; each later page must overlap the previous one
	bytes     int
	attempts  int
}

// maybeStartSweep starts a sweep if enough waiting fetches use the same stream as the first
// fetch in the queue.
func (r *Reader) maybeStartSweep() {
	if r.sweep != nil || r.waiting.fetches() < r.SweepThreshold {
		return
	}
	members := r.waiting.takeStream(r.SweepThreshold)
	if len(members) == 0 {
		return
	}
	s := members[0].stream
	r.rounds += len(members)
	for _, f := range members {
		f.collectRound()
	}
	w := &sweep{reader: r, stream: s}
	r.sweep = w
	s.withEpoch(members[0].queuedAt, func(epoch string, err *status.Error) {
		// If readLoop has stopped, Reader.shutdown fails the requests.
		r.Do(func() { w.startInEpoch(members, epoch, err) })
	})
}

func (w *sweep) startInEpoch(members []*fetch, epoch string, err *status.Error) {
	for _, f := range members {
		if f.filterByEpoch(epoch, err) {
			f.reset(f.round[0].Since)
			w.members = append(w.members, f)
		}
	}
	slices.SortStableFunc(w.members, func(a, b *fetch) int { return cmp.Compare(a.from, b.from) })
	w.readFrom(0)
}

// readFrom starts a sweep for the fetches in w.members[i:]. The channels of the earlier
// fetches are read individually.
func (w *sweep) readFrom(i int) {
	for _, f := range w.members[:i] {
		f.readPage()
	}
	w.members = w.members[i:]
	if len(w.members) < w.reader.SweepThreshold {
		w.readIndividually()
		return
	}
	w.bySubject = make(map[string]*fetch, len(w.members))
	for _, f := range w.members {
		w.bySubject[f.subject] = f
	}
	w.cursor, w.started = w.members[0].from, false
	w.readPage()
}

// readPage requests the next page, which starts with the last message of the previous page.
// If that message still exists, the stream's age and size limits cannot have removed any
// later message.
func (w *sweep) readPage() {
	request := streams.Query{Seq: max(1, w.cursor), Batch: sweepPage, MaxBytes: streams.PageBytes, MinLast: w.stream.minLast()}
	request.WantsFirst = !w.started
	w.reader.queueGet(w.stream, request, w.handleResponse)
}

func (w *sweep) handleResponse(a streams.Response) {
	page := a.Messages
	if a.Err == nil && w.started {
		if len(page) == 0 || page[0].Seq != w.cursor {
			a.Err = status.ErrReadBroken // the replica is lagging, or the message was removed
		} else {
			page = page[1:]
		}
	}
	switch {
	case a.Err != nil:
		w.retryPage()
	case !w.started && int(a.Pending) > w.limit() && len(w.members) > 1:
		w.readFrom((len(w.members) + 1) / 2)
	case len(page) == 0 && a.Pending > 0:
		w.readIndividually() // a message is larger than a page
	default:
		if !w.started {
			for _, f := range w.members {
				f.first = a.First
			}
		}
		w.distributePage(page)
		w.advance(a.Pending > 0)
	}
}

// limit returns how many messages may follow the first page.
func (w *sweep) limit() int {
	if w.reader.isEmbedded {
		return min(sweptPerChannel*len(w.members), maxSweepMessages)
	}
	return maxSweepMessages
}

// distributePage passes each message in a page to the fetch for that message's channel.
func (w *sweep) distributePage(page []streams.Message) {
	for _, m := range page {
		w.cursor, w.started = m.Seq, true
		f := w.bySubject[m.Subject]
		if f == nil || m.Seq < f.from {
			continue
		}
		f.messages = append(f.messages, m)
		f.bytes += len(m.Data)
		w.bytes += len(m.Data)
	}
}

func (w *sweep) advance(more bool) {
	switch {
	case w.bytes > maxSweepBytes:
		w.readIndividually()
	case more:
		w.readPage()
	default:
		w.finish()
	}
}

// retryPage requests the current page again. After fetchTries attempts, it falls back to
// individual reads.
func (w *sweep) retryPage() {
	w.attempts++
	if w.attempts < fetchTries {
		w.reader.After(fetchBackoff.Delay(w.attempts-1), w.readPage)
		return
	}
	w.readIndividually()
}

// readIndividually ends the sweep and reads each of its channels separately.
func (w *sweep) readIndividually() {
	members := w.members
	w.end()
	for _, f := range members {
		f.reset(f.round[0].Since)
		f.readPage()
	}
}

// finish completes the fetches for the channels that were read in full. It reads the other
// channels individually.
func (w *sweep) finish() {
	members := w.members
	w.end()
	for _, f := range members {
		if f.isCompleteAfterSweep() {
			f.completeRound(false)
			continue
		}
		f.reset(f.round[0].Since)
		f.readPage()
	}
}

func (w *sweep) end() {
	w.members, w.bySubject = nil, nil
	w.reader.sweep = nil
}

// isCompleteAfterSweep reports whether a sweep has read all messages of the channel. The
// stream's per-channel message limit can remove messages between two page reads. However,
// that happens only to a channel that has reached the limit. If the sweep read fewer
// messages than the limit, none are missing.
func (f *fetch) isCompleteAfterSweep() bool {
	n, limit := len(f.messages), f.limit
	return int64(n) < f.stream.messageLimit() && n <= limit.messages && f.bytes <= limit.bytes &&
		f.nextPageSeq() >= f.target && !f.stream.mayBeRestored(f.messages, n)
}
