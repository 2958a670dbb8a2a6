package history

import (
	"cmp"
	"slices"

	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/streams"
	clientv1 "hawser/proto/client/v1"
)

// pageBytes limits the payload of one history page. It is half the default size of a
// connection's send queue (outbox), because JSON encoding increases the size by a third. A
// publication that exceeds the limit is returned alone on a separate page.
const pageBytes = 128 << 10

// AcquireSlot reserves capacity for one pending read. It returns false if the
// Config.PendingFetches limit has been reached.
func (h *History) AcquireSlot() bool {
	if h.Pending.Add(1) <= h.max {
		return true
	}
	h.ReleaseSlot()
	h.Refused.Add(1)
	return false
}

// ReleaseSlot frees a slot reserved by AcquireSlot.
func (h *History) ReleaseSlot() { h.Pending.Add(-1) }

// Page implements Fabric.History for the channel that is stored under the given subject in
// s.
func (h *History) Page(s *Stream, subject string, asked *clientv1.GetHistory, done func(*clientv1.History, error)) {
	if !h.AcquireSlot() {
		done(nil, status.ErrFetchesFull)
		return
	}
	h.Pages.Add(1)
	q := pageQueryOf(subject, asked.GetChannel(), asked)
	finish := func(p *clientv1.History, err *status.Error) {
		h.ReleaseSlot()
		done(p, status.OrNil(err))
	}
	fail, began := func(err *status.Error) { finish(nil, err) }, h.Reader.Now()
	var attempt func()
	attempt = func() {
		h.Reader.pages.add(h.Reader, s, q, func(p *clientv1.History, err *status.Error) {
			if !h.Reader.Repeat(s, began, err, attempt, fail) {
				finish(p, err)
			}
		})
	}
	if !h.Reader.Do(attempt) {
		fail(status.ErrStopping)
	}
}

// A pageQuery identifies a page. It is used as a map key.
type pageQuery struct {
	subject, channel string
	epoch            string // epoch of the position in the request's Since or Before field
	since            uint64
	after            bool // true if the request specifies a Since position
	newest           bool
	before           uint64 // exclusive upper bound when reading the newest messages; 0 if unbounded
	limit            int
}

func pageQueryOf(subject, channel string, q *clientv1.GetHistory) pageQuery {
	if before := q.GetBefore(); before != nil && q.GetSince() == nil {
		return pageQuery{
			subject: subject,
			channel: channel,
			epoch:   before.GetIncarnation(),
			newest:  true,
			before:  max(1, before.GetSeq()),
			limit:   max(1, int(q.GetLimit())),
		}
	}
	return pageQuery{
		subject: subject,
		channel: channel,
		epoch:   q.GetSince().GetIncarnation(),
		since:   q.GetSince().GetSeq(),
		after:   q.GetSince() != nil,
		newest:  q.GetNewest() && q.GetSince() == nil,
		limit:   max(1, int(q.GetLimit())),
	}
}

// pages tracks the queued and running reads of history pages. It is owned by readLoop. Page
// reads and fetches share the rate limit and the concurrency limit (maxRounds).
type pages struct {
	open    map[pageQuery]*page // waiting reads, keyed by query so that identical requests share one read
	reading map[*page]struct{}
}

func newPages() pages {
	return pages{open: make(map[pageQuery]*page), reading: make(map[*page]struct{})}
}

func (ps *pages) add(r *Reader, s *Stream, q pageQuery, done func(*clientv1.History, *status.Error)) {
	p := ps.open[q]
	if p == nil || p.stream != s { // a channel moves to another stream when its tenant is registered
		p = &page{reader: r, stream: s, query: q}
		ps.open[q] = p
		r.waiting.addPage(p)
	}
	p.callbacks = append(p.callbacks, done)
}

// start starts a page read whose turn has come.
func (ps *pages) start(r *Reader, p *page) {
	delete(ps.open, p.query)
	ps.reading[p] = struct{}{}
	r.rounds++
	p.start()
}

// fail ends the given waiting page reads and all running ones with an error, without retrying them.
func (ps *pages) fail(waiting []*page, why *status.Error) {
	for _, p := range waiting {
		p.runCallbacks(nil, why)
	}
	ps.open = nil
	for p := range ps.reading {
		p.complete(nil, why)
	}
}

// A page holds the state of one history read, which is shared by all callers that made the
// same query. It is owned by readLoop.
type page struct {
	reader    *Reader
	stream    *Stream
	query     pageQuery
	callbacks []func(*clientv1.History, *status.Error)

	epoch     string
	anchor    uint64 // expected sequence number of the first message, or 0
	first     bool   // true until the first response has been processed
	cursor    uint64 // start of the next read, inclusive
	unlimited bool   // true to read without a byte limit, because the message at the cursor fills a whole response
	gap       bool
	messages  []streams.Message
	bytes     int // total payload size of the messages read so far
	more      bool
	attempts  int
	marker    uint64    // sequence number of the last purge marker that was read, or 0
	beginning beginning // the start of the channel, if a read has reached it
	end       End       // the end of the channel; zero if it has not been looked up
	span      span      // search state for a page of the newest messages
	// The following fields are used if query.newest is set. p.oldest is the channel's
	// oldest sequence number, or 0 if it has not been looked up. p.later is true if the
	// channel contains a message at or after query.before.
	oldest uint64
	later  bool
}

func (p *page) start() {
	p.stream.withEpoch(p.reader.Now(), func(epoch string, err *status.Error) {
		p.reader.Do(func() { p.startInEpoch(epoch, err) }) // if readLoop has stopped, pages.fail ends the read
	})
}

// startInEpoch starts reading once the stream's epoch is known.
func (p *page) startInEpoch(epoch string, err *status.Error) {
	q := p.query
	p.epoch, epoch = epoch, p.stream.ChannelEpoch(epoch, q.channel)
	switch {
	case err != nil:
		p.complete(nil, err)
	case q.before > 0 && q.epoch != epoch:
		p.gap, p.more = true, true
		p.respondAt(0)
	case q.newest:
		p.findNewest()
	case q.after && q.epoch == epoch:
		p.readFrom(q.since, q.since)
	default:
		p.gap = q.after
		p.readFrom(1, 0)
	}
}

// readFrom starts reading at seq, inclusive.
func (p *page) readFrom(seq, anchor uint64) {
	p.cursor, p.anchor, p.first = seq, anchor, true
	p.messages, p.bytes, p.more, p.unlimited = nil, 0, false, false
	p.marker = 0
	p.read()
}

func (p *page) read() {
	request := streams.Query{
		Seq:        max(1, p.cursor),
		NextFor:    p.query.subject,
		Batch:      p.batchSize(),
		MaxBytes:   2 * pageBytes,
		WantsFirst: p.first && p.query.after,
	}
	if p.unlimited {
		request.Batch, request.MaxBytes = 2, 0
	}
	p.reader.queueGet(p.stream, request, p.handleResponse)
}

// batchSize returns the number of messages to request. The first read normally fills the page. A later one means that
// the page is long or that purge markers are in the way.
func (p *page) batchSize() int {
	switch {
	case !p.first:
		return streams.PageMessages
	case p.query.newest: // see span.narrow; one more message reveals query.before
		return min(2*p.query.limit+1, streams.PageMessages)
	}
	return min(p.query.limit+1, streams.PageMessages) // the first message may be the one at query.since
}

// handleResponse processes one read response. Every response after the first must start
// with the last message of the previous response. The overlap proves that no messages were
// removed between the two reads.
func (p *page) handleResponse(a streams.Response) {
	messages := a.Messages
	if p.first && !p.query.newest {
		p.beginning = beginningOf(a)
	}
	startsAtCursor := len(messages) > 0 && messages[0].Seq == p.cursor
	startsAtAnchor := p.anchor > 0 && len(messages) > 0 && messages[0].Seq == p.anchor
	switch {
	case a.Err != nil:
		p.retryStep(a.Err, p.read)
		return
	case !p.first && !startsAtCursor:
		p.retryStep(status.ErrReadBroken, p.read)
		return
	case !p.first || startsAtAnchor:
		messages = messages[1:]
	case p.query.after && !p.gap:
		p.proveNoGap(a)
		return
	}
	p.addMessages(messages, a.Pending)
}

// proveNoGap is called when there is no message at query.since. It determines whether any
// later messages are missing. If it cannot rule out a gap, the read is retried, because a
// lagging replica briefly looks like a stream that has lost its latest messages.
func (p *page) proveNoGap(a streams.Response) {
	count := len(a.Messages) + int(a.Pending)
	p.reader.proveNoGap(p.stream, p.query.subject, p.query.since, a.First, a.Messages, count,
		func(proven bool, _ uint64, err *status.Error) {
			switch {
			case err == status.ErrStopping:
				// This may run on another goroutine, so leave it to pages.fail to end the read.
			case err != nil:
				p.retryStep(err, p.read)
			case proven:
				p.addMessages(a.Messages, a.Pending)
			case p.attempts < fetchTries-1:
				p.retryStep(nil, p.read)
			case len(a.Messages) > 0:
				p.gap = true
				p.addMessages(a.Messages, a.Pending)
			default: // query.since is past the end, or all later messages are gone
				p.gap = true
				p.readFrom(1, 0)
			}
		})
}

// addMessages adds as many messages to the page as fit. It continues reading until the page
// is full.
func (p *page) addMessages(messages []streams.Message, pending uint64) {
	p.first, p.more = false, pending > 0
	p.unlimited = len(messages) == 0 && pending > 0
	if p.unlimited {
		p.read()
		return
	}
	for _, m := range skipPurged(messages) {
		fits := m.Marker || p.hasRoomFor(m)
		if !fits || p.isPastBound(m.Seq) {
			p.more = true
			p.finish()
			return
		}
		p.appendMessage(m)
	}
	wantsMore := p.query.newest || len(p.messages) < p.query.limit
	if p.more && wantsMore {
		p.readAfter(messages)
		return
	}
	if p.later { // the read ended before query.before, so this replica is lagging
		p.retryStep(status.ErrReadBroken, p.findNewest)
		return
	}
	p.finish()
}

// readAfter continues reading at the last of the given messages. If that message is a purge
// marker, the read jumps over most of the markers that follow.
func (p *page) readAfter(messages []streams.Message) {
	p.reader.skipMarkers(p.stream, p.query.subject, messages[len(messages)-1], streams.PageMessages,
		func(m streams.Message) {
			p.cursor = m.Seq
			if m.Marker {
				p.marker = m.Seq
			}
			p.read()
		})
}

// isPastBound reports whether a message is excluded by query.before.
func (p *page) isPastBound(seq uint64) bool { return p.query.before > 0 && seq >= p.query.before }

// hasRoomFor reports whether the page has room for m. A page of the newest messages always has
// room, because it evicts its oldest messages.
func (p *page) hasRoomFor(m streams.Message) bool {
	isWithinLimits := len(p.messages) < p.query.limit && p.bytes+len(m.Data) <= pageBytes
	return p.query.newest || len(p.messages) == 0 || isWithinLimits
}

// appendMessage adds a publication to the page. A purge marker empties the page instead.
func (p *page) appendMessage(m streams.Message) {
	if m.Marker {
		p.messages, p.bytes, p.marker, p.oldest = nil, 0, m.Seq, 0
		p.beginning.purged, p.gap = true, p.query.after
		return
	}
	if p.marker > 0 && p.oldest == 0 {
		p.oldest = m.Seq
	}
	p.messages = append(p.messages, m)
	p.bytes += len(m.Data)
	for p.query.newest && len(p.messages) > 1 && p.exceedsLimits() {
		p.bytes -= len(p.messages[0].Data)
		p.messages[0] = streams.Message{}
		p.messages = p.messages[1:]
	}
}

func (p *page) exceedsLimits() bool { return len(p.messages) > p.query.limit || p.bytes > pageBytes }

// retryStep calls the step function again after a pause. After fetchTries attempts, it
// fails the page with err. The error may be nil if the caller handles the last attempt
// itself.
func (p *page) retryStep(err *status.Error, step func()) {
	p.attempts++
	if p.attempts < fetchTries {
		p.reader.After(fetchBackoff.Delay(p.attempts-1), func() {
			if !p.isDone() {
				step()
			}
		})
		return
	}
	p.complete(nil, cmp.Or(err, status.ErrReadBroken))
}

// finish completes the page with the messages read so far. If the page is empty and the
// query does not include a usable position, finish looks up the current end of the channel.
func (p *page) finish() {
	switch n := len(p.messages); {
	case n > 0:
		p.respondAt(p.messages[n-1].Seq)
	case p.query.after && !p.gap:
		p.respondAt(p.query.since)
	case p.query.before > 0:
		p.respondAt(p.query.before - 1)
	case p.marker > 0:
		p.respondAt(p.marker)
	default:
		p.reader.Last(p.stream, p.query.subject, p.handleEmpty)
	}
}

// handleEmpty processes the result of looking up the end of a channel that had no messages.
// If a message has arrived in the meantime, the read starts again.
func (p *page) handleEmpty(a End, err *status.Error) {
	switch {
	case err == status.ErrStopping: // this may run on another goroutine, so leave it to pages.fail to end the read
	case err != nil:
		p.complete(nil, err)
	case a.Seq > 0:
		p.retryStep(status.ErrReadBroken, func() { p.startInEpoch(p.epoch, nil) })
	default:
		p.end = a
		p.respondAt(a.UpTo)
	}
}

// respondAt completes the page with the position seq. It fails if the stream's epoch
// changed during the read.
func (p *page) respondAt(seq uint64) {
	if now, _ := p.stream.Current(); now != p.epoch {
		p.complete(nil, status.ErrReadBroken)
		return
	}
	h := &clientv1.History{Channel: p.query.channel, More: p.more, Gap: p.gap,
		Position: &clientv1.Position{Incarnation: p.stream.ChannelEpoch(p.epoch, p.query.channel), Seq: seq}}
	if p.hasEarlier() {
		h.Earlier = &clientv1.Position{
			Incarnation: p.stream.ChannelEpoch(p.epoch, p.query.channel),
			Seq:         p.messages[0].Seq,
		}
	}
	for _, m := range p.messages {
		h.Publications = append(h.Publications, m.Publication(p.query.channel))
	}
	p.checkTruncated(func(truncated bool) {
		h.Truncated = truncated
		p.complete(h, nil)
	})
}

// hasEarlier reports whether a page of the newest messages may be preceded by another page.
func (p *page) hasEarlier() bool {
	return p.query.newest && len(p.messages) > 0 && p.messages[0].Seq > p.oldest
}

func (p *page) isDone() bool {
	_, reading := p.reader.pages.reading[p]
	return !reading
}

// complete releases the page's concurrency slot and runs the callbacks. Subsequent calls do
// nothing.
func (p *page) complete(h *clientv1.History, err *status.Error) {
	if p.isDone() {
		return
	}
	delete(p.reader.pages.reading, p)
	p.reader.rounds--
	p.runCallbacks(h, err)
}

func (p *page) runCallbacks(h *clientv1.History, err *status.Error) {
	for _, done := range slices.Clip(p.callbacks) {
		done(h, err)
	}
	p.callbacks, p.messages = nil, nil
}
