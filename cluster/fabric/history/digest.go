package history

import (
	"time"

	"hawser/cluster/fabric/history/ends"
	"hawser/cluster/fabric/history/index"
	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/streams"
)

// A digest tells a node which channels of a stream have had messages. See "Audits" in DESIGN.md.

// digestPatience is how long the leader node's log or a replica may lag behind the stream's leader.
const digestPatience = 2 * time.Second

// A DigestKey identifies a channel in a digest. Channels that share a key cause unnecessary checks of
// each other, but cannot hide a message.
type DigestKey uint32

// DigestKeyOf returns the key of the channel that is stored under the subject.
func DigestKeyOf(subject string) DigestKey { return DigestKey(index.KeyOf(subject)) }

func stampOf(stored time.Time) uint32 { return ends.Stamp(stored.UnixNano()) }

// A Cursor is a position in a whole stream. The zero value precedes the first digest.
type Cursor struct {
	Epoch string
	Seq   uint64
	stamp uint32 // of the message at Seq; 0 if the stream was empty
	nanos int64  // the full timestamp of that message; 0 if it is unknown
}

func cursorAt(epoch string, e ends.End) Cursor {
	return Cursor{epoch, e.Seq, ends.Stamp(e.Nanos), e.Nanos}
}

// isReplacedBy reports whether a message at or before the cursor shows that the stream has reused sequence numbers.
func (c Cursor) isReplacedBy(e ends.End) bool {
	if e.Seq == c.Seq {
		return c.stamp != 0 && ends.Stamp(e.Nanos) != c.stamp
	}
	return c.nanos != 0 && e.Nanos > c.nanos
}

// A Digest lists the channels that have had a message after the cursor From, up to the cursor To.
type Digest struct {
	From, To Cursor
	// IsComplete is false if the messages are unknown, or if the stream may have lost messages. The
	// digest then proves nothing, and only provides the cursor for the next digest.
	IsComplete bool

	changes []ends.Change // in the order of the stream
}

// Len returns the number of changes that the digest lists.
func (d *Digest) Len() int { return len(d.changes) }

// AllNewest is like FindNewest for all keys that the digest lists.
func (d *Digest) AllNewest() map[DigestKey]ends.Change {
	newest := make(map[DigestKey]ends.Change, len(d.changes))
	for _, c := range d.changes {
		newest[DigestKey(c.Key)] = c
	}
	return newest
}

// FindNewest sets the value of each key in newest to the last change that the digest lists
// for that key. It leaves the other values unchanged.
func (d *Digest) FindNewest(newest map[DigestKey]ends.Change) {
	for _, c := range d.changes {
		if _, wanted := newest[DigestKey(c.Key)]; wanted {
			newest[DigestKey(c.Key)] = c
		}
	}
}

// Agrees reports whether the digest is consistent with a channel whose last message has the given sequence
// number and timestamp. The first argument is the channel's result from FindNewest, or zero if it has none.
func (d *Digest) Agrees(newest ends.Change, last uint64, lastTime string) bool {
	if last <= d.From.Seq {
		return newest.Seq == 0
	}
	return newest.Seq == last && newest.Stamp == stampOf(storedAt(lastTime))
}

// A digestRead is a call of ReadDigest. It is owned by readLoop.
type digestRead struct {
	reader *Reader
	stream *Stream
	done   func(*Digest, *status.Error)

	digest   Digest
	check    CheckResult
	deadline time.Time     // when to stop repeating the current request
	goal     uint64        // the sequence number that a table must have reached
	entries  []digestEntry // from the leader node's log; entries[i] has the sequence number digest.From.Seq+1+i
}

// ReadDigest reads the digest from the cursor to at least the end of the stream, as reported by a stream
// check that starts after the call. It fails if that check fails, NATS is down or a request times out.
// ReadDigest must be called on readLoop, and calls done there unless the error is ErrStopping.
func (r *Reader) ReadDigest(s *Stream, from Cursor, done func(*Digest, *status.Error)) {
	q := &digestRead{reader: r, stream: s, done: done, digest: Digest{From: from}}
	s.AfterCheck(func(v CheckResult, err *status.Error) {
		if !r.Do(func() { q.start(v, err) }) {
			done(nil, status.ErrStopping)
		}
	})
}

func (q *digestRead) start(v CheckResult, err *status.Error) {
	q.check = v
	switch from := q.digest.From; {
	case err != nil:
		q.done(nil, err)
	case from.Epoch != v.epoch || from.Seq > v.State.LastSeq:
		q.startOver()
	default:
		q.goal, q.deadline = v.State.LastSeq, q.reader.Now().Add(digestPatience)
		q.askTable(from)
	}
}

// askTable requests the page of changes that follows the cursor.
func (q *digestRead) askTable(at Cursor) {
	r := q.reader
	r.askTable(q.stream, func() []byte { return ends.ChangesRequest(at.Seq) }, func(response []byte, err *status.Error) {
		switch page, ok := ends.ParseChanges(response, at.Seq); {
		case err != nil:
			q.done(nil, err)
		case !ok:
			q.askLeaderNode()
		case page.UpTo >= q.goal:
			q.addChanges(at, page)
		case r.Now().Before(q.deadline):
			r.After(readPause, func() { q.askTable(at) })
		default:
			q.done(nil, status.ErrReadTimeout)
		}
	})
}

func (q *digestRead) addChanges(at Cursor, page ends.Changes) {
	d := &q.digest
	if at.isReplacedBy(page.Before) || len(d.changes) > maxDigestEntries {
		q.startOver()
		return
	}
	d.changes, d.To = append(d.changes, page.List...), cursorAt(at.Epoch, page.Reached)
	if d.To.Seq < page.UpTo {
		// The page omits the channels that have changed again, so the next one must not come from an older table.
		q.goal, q.deadline = page.UpTo, q.reader.Now().Add(digestPatience)
		q.askTable(d.To)
		return
	}
	d.IsComplete = true
	q.done(d, nil)
}

// startOver ends the read with an incomplete digest, whose cursor is the end of the stream.
func (q *digestRead) startOver() {
	state := q.check.State
	finish := func(to Cursor) { q.done(&Digest{From: q.digest.From, To: to}, nil) }
	if state.LastSeq == 0 || state.FirstSeq > state.LastSeq {
		finish(Cursor{Epoch: q.check.epoch, Seq: state.LastSeq})
		return
	}
	q.readMessage(state.LastSeq, func(m *streams.Message) {
		if m == nil {
			finish(Cursor{})
			return
		}
		finish(cursorAt(q.check.epoch, ends.End{Seq: m.Seq, Nanos: storedAt(m.Time).UnixNano()}))
	})
}

// readMessage passes the first retained message from seq on to fn, or nil if the replicas have none.
// If NATS is down or a request times out, the read fails and fn is not called.
func (q *digestRead) readMessage(seq uint64, fn func(*streams.Message)) {
	q.deadline = q.reader.Now().Add(digestPatience + streams.ReadTimeout)
	var send func()
	send = func() {
		q.reader.getWithParser(q.stream, streams.Query{Seq: seq, Batch: 1}, nil, func(a streams.Response) {
			switch {
			case len(a.Messages) > 0:
				fn(&a.Messages[0])
			case q.failIfUnanswered(a.Err):
			case q.reader.Now().Before(q.deadline):
				q.reader.After(LastRetry, send)
			default:
				fn(nil)
			}
		})
	}
	send()
}

// failIfUnanswered ends the read if NATS is down or a request has timed out, and reports whether it did. The caller
// then keeps its cursor. An incomplete digest would make it check every channel, which an overloaded
// cluster cannot afford.
func (q *digestRead) failIfUnanswered(err *status.Error) bool {
	isUnanswered := err == status.ErrDown || err == status.ErrStopping || err == status.ErrReadTimeout
	if isUnanswered {
		q.done(nil, err)
	}
	return isUnanswered
}
