package history

import (
	"cmp"
	"slices"
	"sort"
	"time"

	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/streams"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/backoff"
)

// A read is attempted up to fetchTries times, because the responding replica may lag behind the leader.
const fetchTries = 4

// fetchBackoff is the pause between the attempts of a read.
var fetchBackoff = backoff.Policy{First: 50 * time.Millisecond, Max: 200 * time.Millisecond}

// A FetchRequest requests all messages of a channel after the position Since.
type FetchRequest struct {
	Stream           *Stream
	Subject, Channel string
	// Epoch is the stream epoch of the position in Since. Recovery fails if the stream has
	// a different epoch.
	Epoch     string
	Since     uint64
	SinceTime string // expected timestamp of the message at Since; not checked if empty
	Through   uint64 // sequence number up to which the channel has no messages after Since; 0 if unknown
	Target    uint64 // sequence number that the result must reach; not checked if 0
	// EmptyAt is a sequence number at which the channel had no messages, or 0. A replica that has an earlier message is
	// behind, so that message does not prove that no later one has been removed.
	EmptyAt uint64
	First   uint64 // End.First of the lookup that has found the channel empty, or 0
	// Splice is the sequence number after which the caller already has all messages. If the
	// complete result would be too large, the result may end at that sequence number. If
	// Splice is 0, the result must be complete.
	Splice uint64
	Done   func(FetchResult)

	// Owned by readLoop.
	queuedAt time.Time
	repeated bool // true if the channel is being read again, because the first read missed a retained message
	ended    bool
}

// FetchResult is the result of a FetchRequest.
type FetchResult struct {
	Pubs     []*clientv1.Publication // shared; must not be modified
	Messages []streams.Message       // the stored message for each element of Pubs; shared
	// True if Pubs has no gaps and extends to the end of the channel, or at least to FetchRequest.Splice.
	Recovered bool
	Trimmed   bool          // true if recovery failed but Pubs contains everything that the stream retains
	Rewound   bool          // true if the stream now stores a different message at FetchRequest.Since
	Short     bool          // true if the result ends before FetchRequest.Target
	Err       *status.Error // if set, the other fields are meaningless
}

// finish calls q.Done, unless it has been called already.
func (q *FetchRequest) finish(a FetchResult) {
	if !q.ended {
		q.ended = true
		q.Done(a)
	}
}

// A fetch reads one channel on behalf of all pending requests for that channel. It works in
// rounds. Each round serves the requests that arrived before the round started. A fetch is
// owned by readLoop.
type fetch struct {
	reader           *Reader
	limit            readLimit
	stream           *Stream
	subject, channel string
	waiting          []*FetchRequest // requests for the next round; bounded by Config.PendingFetches

	// State of the current round.
	round     []*FetchRequest // requests in this round, sorted by their Since position
	queuedAt  time.Time       // arrival time of the oldest request
	epoch     string
	from      uint64 // starting sequence number of the read
	target    uint64
	first     uint64            // streams.Response.First of the first page
	messages  []streams.Message // messages read so far; at most Config.RecoveryMessages plus one page
	bytes     int               // total payload size of the messages read so far
	unlimited bool              // true to read without a byte limit, because the last page contained no new message
	attempts  int
}

// A fetchKey identifies a fetch. It includes the stream, because a channel moves to another
// stream when its tenant is registered.
type fetchKey struct {
	stream  *Stream
	subject string
}

// Fetch queues a request. It must be called on readLoop.
func (r *Reader) Fetch(q *FetchRequest) {
	q.queuedAt = r.Now()
	key := fetchKey{q.Stream, q.Subject}
	f := r.fetches[key]
	if f == nil {
		f = &fetch{reader: r, limit: r.limit(), stream: q.Stream, subject: q.Subject, channel: q.Channel}
		r.fetches[key] = f
		r.waiting.addFetch(f)
	}
	f.waiting = append(f.waiting, q)
}

// startRound starts a round of reads that serves the pending requests of f.
func (r *Reader) startRound(f *fetch) {
	r.rounds++
	f.collectRound()
	f.stream.withEpoch(f.queuedAt, func(epoch string, err *status.Error) {
		r.Do(func() { // if readLoop has stopped, Reader.shutdown fails the requests
			if f.filterByEpoch(epoch, err) {
				f.readFrom(f.round[0].Since)
			}
		})
	})
}

// collectRound moves the pending requests into a new round.
func (f *fetch) collectRound() {
	f.round, f.waiting = f.waiting, nil
	oldest := slices.MinFunc(f.round, func(a, b *FetchRequest) int {
		return a.queuedAt.Compare(b.queuedAt)
	})
	f.queuedAt = oldest.queuedAt
	slices.SortStableFunc(f.round, func(a, b *FetchRequest) int { return cmp.Compare(a.Since, b.Since) })
}

// filterByEpoch rejects the requests whose position belongs to another stream epoch, and
// marks them as not recovered. It returns false if the round has ended. A round ends on an
// error or when no requests remain.
func (f *fetch) filterByEpoch(epoch string, err *status.Error) bool {
	if err != nil {
		f.fail(err)
		return false
	}
	f.epoch, f.target = epoch, 0
	f.round = slices.DeleteFunc(f.round, func(q *FetchRequest) bool {
		if q.Epoch != epoch {
			q.finish(FetchResult{})
			return true
		}
		f.target = max(f.target, q.Target)
		return false
	})
	if len(f.round) == 0 {
		f.endRound()
		return false
	}
	return true
}

// readFrom starts reading at seq, inclusive. If the message at seq still exists, no later
// message can have been removed, because streams remove their oldest messages first.
func (f *fetch) readFrom(seq uint64) {
	f.reset(seq)
	f.readPage()
}

// reset discards the messages read so far and sets the starting position to seq.
func (f *fetch) reset(seq uint64) {
	f.from, f.messages, f.bytes, f.unlimited, f.attempts = seq, nil, 0, false, 0
}

// readPage requests the next page, which overlaps the previous page by one message.
func (f *fetch) readPage() {
	request := streams.Query{
		Seq:        max(1, f.nextPageSeq()),
		NextFor:    f.subject,
		Batch:      streams.PageMessages,
		MaxBytes:   streams.PageBytes,
		WantsFirst: len(f.messages) == 0,
	}
	if f.unlimited {
		request.MaxBytes = 0
	}
	// No result includes the message at which a page starts, but a request may want to compare its time.
	request.IsAnchored = f.nextPageSeq() > 0 && (len(f.messages) > 0 || !slices.ContainsFunc(f.round, func(q *FetchRequest) bool {
		return q.Since == f.from && q.SinceTime != ""
	}))
	f.reader.queueGet(f.stream, request, f.handleResponse)
}

// nextPageSeq returns the starting sequence number of the next page.
func (f *fetch) nextPageSeq() uint64 {
	if len(f.messages) > 0 {
		return f.messages[len(f.messages)-1].Seq
	}
	return f.from
}

func (f *fetch) handleResponse(a streams.Response) {
	page := a.Messages
	if a.Err == nil && len(f.messages) > 0 {
		if len(page) == 0 || page[0].Seq != f.nextPageSeq() {
			a.Err = status.ErrReadBroken
		} else {
			page = page[1:]
		}
	}
	if a.Err != nil {
		f.retryPage(a.Err)
		return
	}
	if len(f.messages) == 0 {
		f.first = a.First
	}
	f.unlimited = len(page) == 0
	for _, m := range page {
		f.messages = append(f.messages, m)
		f.bytes += len(m.Data)
	}
	switch {
	case f.isFull(int(a.Pending)):
		f.handleOverflow()
	case a.Pending > 0:
		f.readPage()
	case f.nextPageSeq() < f.target:
		f.retryPage(nil)
	default:
		f.completeRound(false)
	}
}

// isFull reports whether reading the given number of pending messages, in addition to those
// read so far, would exceed the recovery limits.
func (f *fetch) isFull(pending int) bool {
	limit := f.limit
	return len(f.messages)+pending > limit.messages+1 || f.bytes > limit.bytes+f.anchorBytes()
}

// anchorBytes returns the size of the message at f.from. That message is not included in
// any result.
func (f *fetch) anchorBytes() int {
	if f.isAnchored() {
		return len(f.messages[0].Data)
	}
	return 0
}

// isAnchored reports whether the message at f.from still exists. If it does, no later
// message has been removed.
func (f *fetch) isAnchored() bool { return len(f.messages) > 0 && f.messages[0].Seq == f.from }

// retryPage requests the current page again, making at most fetchTries attempts. A nil err
// indicates that the last response ended before the target.
func (f *fetch) retryPage(err *status.Error) {
	f.attempts++
	if f.attempts < fetchTries {
		f.reader.After(fetchBackoff.Delay(f.attempts-1), f.readPage)
		return
	}
	if err == nil {
		f.completeRound(true)
		return
	}
	f.fail(err)
}

// handleOverflow is called when a read exceeds the recovery limits. Requests that are too
// far behind are completed and marked as not recovered. A request with a nonzero Splice
// field is an exception: it succeeds once the read reaches that sequence number. The
// messages up to that point must still fit within the limits.
//
// Reading then restarts at the median position of the remaining requests, so that a large
// number of lagging clients requires only a few reads.
func (f *fetch) handleOverflow() {
	f.round = slices.DeleteFunc(f.round, func(q *FetchRequest) bool {
		switch splices := q.Splice > 0 && f.isAnchored(); {
		case q.Since > f.from, splices && f.nextPageSeq() < q.Splice && !f.isFull(0):
			return false
		case splices && f.nextPageSeq() >= q.Splice:
			f.completeRequest(q, f.buildPublications(), false)
		default:
			q.finish(FetchResult{})
		}
		return true
	})
	switch {
	case len(f.round) == 0:
		f.endRound()
	case f.round[0].Since <= f.from:
		f.readPage()
	default:
		f.readFrom(f.restartPosition())
	}
}

// restartPosition returns the position where reading should restart. It never skips a
// request with a nonzero Splice field, because the read for such a request must start at
// exactly the requested position.
func (f *fetch) restartPosition() uint64 {
	i := len(f.round) / 2
	if first := slices.IndexFunc(f.round, func(q *FetchRequest) bool { return q.Splice > 0 }); first >= 0 {
		i = min(i, first)
	}
	return f.round[i].Since
}

// buildPublications converts the messages read so far to publications.
func (f *fetch) buildPublications() []*clientv1.Publication {
	pubs := make([]*clientv1.Publication, len(f.messages))
	for i, m := range f.messages {
		pubs[i] = m.Publication(f.channel)
	}
	return pubs
}

// completeRound uses the messages read so far to complete as many requests as possible. It
// queues the other requests for the next round.
func (f *fetch) completeRound(short bool) {
	pubs := f.buildPublications()
	round := f.round
	f.round = nil
	for _, q := range round {
		if q.Since < f.from {
			f.waiting = append(f.waiting, q)
			continue
		}
		f.completeRequest(q, pubs, short)
	}
	f.endRound()
}

// completeRequest completes one request from the messages read so far.
func (f *fetch) completeRequest(q *FetchRequest, pubs []*clientv1.Publication, short bool) {
	i := sort.Search(len(f.messages), func(i int) bool { return f.messages[i].Seq >= max(q.Since, q.EmptyAt+1) })
	a := FetchResult{Short: short}
	if i < len(f.messages) && f.messages[i].Seq == q.Since {
		a.Pubs, a.Messages = pubs[i+1:], f.messages[i+1:]
		a.Rewound = q.SinceTime != "" && f.messages[i].Time != q.SinceTime
		a.Recovered = !a.Rewound && f.isSameEpoch()
		q.finish(a)
		return
	}
	a.Pubs, a.Messages = pubs[i:], f.messages[i:]
	point := max(q.Since, q.Through)
	reachesPoint := len(a.Pubs) > 0 && a.Pubs[0].Seq <= point
	if reachesPoint || len(a.Pubs) > f.limit.messages {
		q.finish(a)
		return
	}
	f.reader.proveNoGap(f.stream, f.subject, point, max(f.first, q.First), a.Messages, len(a.Pubs),
		func(proven bool, unread uint64, err *status.Error) {
			if unread > 0 && !q.repeated {
				q.Target, q.repeated = max(q.Target, unread), true
				f.reader.Fetch(q)
				return
			}
			same := f.isSameEpoch()
			a.Recovered, a.Trimmed, a.Err = proven && same, !proven && same && err == nil, err
			q.finish(a)
		})
}

// isSameEpoch reports whether the stream's epoch is unchanged since the round started.
func (f *fetch) isSameEpoch() bool {
	now, _ := f.stream.Current()
	return now == f.epoch
}

// fail ends the round with an error.
func (f *fetch) fail(err *status.Error) {
	round := f.round
	f.round = nil
	if err == status.ErrStopping {
		round = append(round, f.waiting...)
		f.waiting = nil
	}
	for _, q := range round {
		q.finish(FetchResult{Err: err})
	}
	f.endRound()
}

// endRound finishes the current round of reads and frees its concurrency slot. It queues
// another round if requests are pending.
func (f *fetch) endRound() {
	f.reader.rounds--
	f.messages = nil
	if len(f.waiting) > 0 {
		f.reader.waiting.addFetch(f)
		return
	}
	if key := (fetchKey{f.stream, f.subject}); f.reader.fetches[key] == f {
		delete(f.reader.fetches, key)
	}
}
