package history

import (
	"cmp"
	"slices"
	"sort"
	"time"

	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/streams"
	clientv1 "hawser/proto/client/v1"
)

// A read is tried this often, with pauses of 50, 100 and 200 ms: a replica that
// answers may lag behind the stream's leader.
const (
	fetchTries = 4
	fetchPause = 50 * time.Millisecond
)

// FetchRequest asks for everything of a channel after since.
type FetchRequest struct {
	Stream           *Stream
	Subject, Channel string
	// Epoch that since is of. Another one is not recovered.
	Epoch     string
	Since     uint64
	SinceTime string // the time that message since must have; empty: any
	Through   uint64 // nothing is between since and it; 0: not known
	Target    uint64 // the answer must go so far; 0: anywhere
	// Splice is the message that the answer may end with when everything would be
	// too much: the caller holds what follows. 0: the answer has to be complete.
	Splice uint64
	Done   func(FetchAnswer)

	// Owned by readLoop.
	begun time.Time
	ended bool
}

// FetchAnswer is what came after since.
type FetchAnswer struct {
	Pubs      []*clientv1.Publication // shared: read only
	LastTime  string                  // of the last of pubs
	Recovered bool                    // pubs is all there was, or goes to Splice at least
	Trimmed   bool                    // not recovered, but pubs is all that the stream has left
	Rewound   bool                    // since is another message than it was
	Short     bool                    // it ends before the target
	Err       *status.Error           // nothing is known
}

// finish calls done, once.
func (q *FetchRequest) finish(a FetchAnswer) {
	if !q.ended {
		q.ended = true
		q.Done(a)
	}
}

// fetch reads one channel for all requests that wait together: one round serves
// those that came before it began. It belongs to readLoop.
type fetch struct {
	reader           *Reader
	stream           *Stream
	subject, channel string
	waiting          []*FetchRequest // for the next round; Config.PendingFetches bounds all

	// Of the round under way.
	round  []*FetchRequest // by since
	begun  time.Time       // the first of them
	epoch  string
	from   uint64 // where reading began
	target uint64
	got    []streams.Message // at most Config.RecoveryMessages, and a page
	bytes  int               // of got
	wide   bool              // a page held one message only: ask without a limit
	try    int
}

// Fetch queues a request. It runs on readLoop.
func (r *Reader) Fetch(q *FetchRequest) {
	q.begun = r.Now()
	f := r.fetches[q.Subject]
	if f == nil {
		f = &fetch{reader: r, stream: q.Stream, subject: q.Subject, channel: q.Channel}
		r.fetches[q.Subject] = f
		r.waiting = append(r.waiting, f)
	}
	f.waiting = append(f.waiting, q)
}

// begin starts a round for the requests that wait.
func (r *Reader) begin(f *fetch) {
	r.rounds++
	f.gather()
	f.stream.use(f.begun, func(epoch string, err *status.Error) {
		r.Do(func() { // else end fails them
			if f.ready(epoch, err) {
				f.readFrom(f.round[0].Since)
			}
		})
	})
}

// gather makes a round of the requests that wait.
func (f *fetch) gather() {
	f.round, f.waiting = f.waiting, nil
	f.begun = slices.MinFunc(f.round, func(a, b *FetchRequest) int { return a.begun.Compare(b.begun) }).begun
	slices.SortStableFunc(f.round, func(a, b *FetchRequest) int { return cmp.Compare(a.Since, b.Since) })
}

// ready goes on once the stream's epoch is known. False: the round has
// ended, as no request in it can be served.
func (f *fetch) ready(epoch string, err *status.Error) bool {
	if err != nil {
		f.fail(err)
		return false
	}
	f.epoch, f.target = epoch, 0
	f.round = slices.DeleteFunc(f.round, func(q *FetchRequest) bool {
		if q.Epoch != epoch {
			q.finish(FetchAnswer{})
			return true
		}
		f.target = max(f.target, q.Target)
		return false
	})
	if len(f.round) == 0 {
		f.end()
		return false
	}
	return true
}

// readFrom begins to read at a position, inclusive: the message there is the
// proof that none after it was removed, as the oldest go first.
func (f *fetch) readFrom(seq uint64) {
	f.reset(seq)
	f.page()
}

// reset forgets what was read, to begin at seq.
func (f *fetch) reset(seq uint64) {
	f.from, f.got, f.bytes, f.wide, f.try = seq, nil, 0, false, 0
}

// page reads on, again inclusive.
func (f *fetch) page() {
	request := streams.Query{Seq: max(1, f.cursor()), NextFor: f.subject, Batch: streams.PageMessages, MaxBytes: streams.PageBytes}
	if f.wide {
		request.MaxBytes = 0
	}
	f.reader.get(f.stream, request, f.answered)
}

// cursor is the message at which the next page begins.
func (f *fetch) cursor() uint64 {
	if len(f.got) > 0 {
		return f.got[len(f.got)-1].Seq
	}
	return f.from
}

func (f *fetch) answered(a streams.Answer) {
	page := a.Messages
	if a.Err == nil && len(f.got) > 0 {
		if len(page) == 0 || page[0].Seq != f.cursor() {
			a.Err = status.ErrReadBroken
		} else {
			page = page[1:]
		}
	}
	if a.Err != nil {
		f.again(a.Err)
		return
	}
	f.wide = len(page) == 0
	for _, m := range page {
		f.got = append(f.got, m)
		f.bytes += len(m.Data)
	}
	switch {
	case f.isFull(int(a.Pending)):
		f.tooMany()
	case a.Pending > 0:
		f.page()
	case f.cursor() < f.target:
		f.again(nil)
	default:
		f.settle(false)
	}
}

// isFull reports whether what was read, with pending more messages, is more than a
// client may be sent.
func (f *fetch) isFull(pending int) bool {
	limit := f.reader.limit
	return len(f.got)+pending > limit.messages+1 || f.bytes > limit.bytes+f.anchorBytes()
}

// anchorBytes returns the size of the message at from, which is not part of an answer.
func (f *fetch) anchorBytes() int {
	if f.isAnchored() {
		return len(f.got[0].Data)
	}
	return 0
}

// isAnchored reports whether the message at from is there, which proves any part of
// what follows.
func (f *fetch) isAnchored() bool { return len(f.got) > 0 && f.got[0].Seq == f.from }

// again tries a page once more. err nil: the answer ends before the target.
func (f *fetch) again(err *status.Error) {
	f.try++
	if f.try < fetchTries {
		f.reader.After(fetchPause<<(f.try-1), f.page)
		return
	}
	if err == nil {
		f.settle(true)
		return
	}
	f.fail(err)
}

// tooMany refuses the requests that are too far behind; those with a Splice are
// served there, or read on unless full. For the others it goes on in the middle of
// them, so that a crowd of stragglers costs few reads.
func (f *fetch) tooMany() {
	f.round = slices.DeleteFunc(f.round, func(q *FetchRequest) bool {
		switch splices := q.Splice > 0 && f.isAnchored(); {
		case q.Since > f.from, splices && f.cursor() < q.Splice && !f.isFull(0):
			return false
		case splices && f.cursor() >= q.Splice:
			f.serve(q, f.publications(), false)
		default:
			q.finish(FetchAnswer{})
		}
		return true
	})
	switch {
	case len(f.round) == 0:
		f.end()
	case f.round[0].Since <= f.from:
		f.page()
	default:
		f.readFrom(f.middle())
	}
}

// middle is where reading goes on for the rest of a round: not behind a request with
// a Splice, which is served only when reading began with it.
func (f *fetch) middle() uint64 {
	i := len(f.round) / 2
	if first := slices.IndexFunc(f.round, func(q *FetchRequest) bool { return q.Splice > 0 }); first >= 0 {
		i = min(i, first)
	}
	return f.round[i].Since
}

// publications returns what was read as clients get it.
func (f *fetch) publications() []*clientv1.Publication {
	pubs := make([]*clientv1.Publication, len(f.got))
	for i, m := range f.got {
		pubs[i] = &clientv1.Publication{Channel: f.channel, Seq: m.Seq, Sender: m.From, Tags: m.Tags, Data: m.Data}
	}
	return pubs
}

// settle serves those whose position was read over; the rest has another round.
func (f *fetch) settle(short bool) {
	pubs := f.publications()
	round := f.round
	f.round = nil
	for _, q := range round {
		if q.Since < f.from {
			f.waiting = append(f.waiting, q)
			continue
		}
		f.serve(q, pubs, short)
	}
	f.end()
}

// serve answers one request from what was read.
func (f *fetch) serve(q *FetchRequest, pubs []*clientv1.Publication, short bool) {
	i := sort.Search(len(f.got), func(i int) bool { return f.got[i].Seq >= q.Since })
	a := FetchAnswer{Short: short}
	if len(pubs) > 0 {
		a.LastTime = f.got[len(f.got)-1].Time
	}
	if i < len(f.got) && f.got[i].Seq == q.Since {
		a.Pubs = pubs[i+1:]
		a.Rewound = q.SinceTime != "" && f.got[i].Time != q.SinceTime
		a.Recovered = !a.Rewound && f.unchanged()
		q.finish(a)
		return
	}
	a.Pubs = pubs[i:]
	point := max(q.Since, q.Through)
	if len(a.Pubs) > 0 && a.Pubs[0].Seq <= point || len(a.Pubs) > f.reader.limit.messages {
		q.finish(a)
		return
	}
	f.reader.prove(f.stream, point, len(a.Pubs), func(proven bool, err *status.Error) {
		same := f.unchanged()
		a.Recovered, a.Trimmed, a.Err = proven && same, !proven && same && err == nil, err
		q.finish(a)
	})
}

// unchanged reports whether the stream is still the one that was read.
func (f *fetch) unchanged() bool {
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
		q.finish(FetchAnswer{Err: err})
	}
	f.end()
}

// end makes room for another channel's round.
func (f *fetch) end() {
	f.reader.rounds--
	f.got = nil
	if len(f.waiting) > 0 {
		f.reader.waiting = append(f.reader.waiting, f)
		return
	}
	if f.reader.fetches[f.subject] == f {
		delete(f.reader.fetches, f.subject)
	}
}
