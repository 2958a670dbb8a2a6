package history

import (
	"encoding/json"
	"time"

	"hawser/cluster/fabric/history/index"
	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/streams"
)

// A digest tells a node which channels of a stream have had messages. See "Digests" in the fabric's
// DESIGN.md.

const (
	// digestPatience is how long the leader node's log or a replica may lag behind the stream's leader.
	digestPatience = 2 * time.Second
	// minRestartMillis is a lower bound for the time that a server needs to restart after it has lost
	// messages.
	minRestartMillis = 500
)

// A DigestKey identifies a channel in a digest. Channels that share a key cause unnecessary checks of
// each other, but cannot hide a message.
type DigestKey uint32

// DigestKeyOf returns the key of the channel that is stored under the subject.
func DigestKeyOf(subject string) DigestKey { return DigestKey(index.KeyOf(subject)) }

// A digestEntry describes one message.
type digestEntry struct {
	key   DigestKey
	stamp uint32 // see stampOf
}

// stampOf shortens a message's timestamp to milliseconds modulo 2³². That is enough to tell two
// messages with the same sequence number apart.
func stampOf(stored time.Time) uint32 { return uint32(stored.UnixMilli()) }

// A Cursor is a position in a whole stream. The zero value precedes the first digest.
type Cursor struct {
	Epoch string
	Seq   uint64
	stamp uint32 // of the message at Seq; 0 if the stream was empty
}

// A Digest lists the messages that a stream has stored after the cursor From, up to the cursor To.
type Digest struct {
	From, To Cursor
	// IsComplete is false if the messages are unknown, or if the stream may have lost messages. The
	// digest then proves nothing, and only provides the cursor for the next digest.
	IsComplete bool

	entries []digestEntry // entries[i] has the sequence number From.Seq+1+i
}

// FindNewest sets the value of each key in newest to the highest sequence number that the digest lists
// for that key. It leaves the other values unchanged.
func (d *Digest) FindNewest(newest map[DigestKey]uint64) {
	for i, e := range d.entries {
		if _, wanted := newest[e.key]; wanted {
			newest[e.key] = d.From.Seq + 1 + uint64(i)
		}
	}
}

// Agrees reports whether the digest is consistent with a channel whose last message has the given sequence
// number and timestamp. The first argument is the channel's result from FindNewest, or 0 if it has none.
func (d *Digest) Agrees(newest, last uint64, lastTime string) bool {
	if last <= d.From.Seq {
		return newest == 0
	}
	return newest == last && d.stampAt(last) == stampOf(storedAt(lastTime))
}

// stampAt returns the stamp for a sequence number from d.From.Seq to d.end().
func (d *Digest) stampAt(seq uint64) uint32 {
	if seq == d.From.Seq {
		return d.From.stamp
	}
	return d.entries[seq-d.From.Seq-1].stamp
}

// end returns the sequence number of the last entry.
func (d *Digest) end() uint64 { return d.From.Seq + uint64(len(d.entries)) }

// A digestRead is a call of ReadDigest. It is owned by readLoop.
type digestRead struct {
	reader *Reader
	stream *Stream
	done   func(*Digest, *status.Error)

	digest   Digest
	check    CheckResult
	deadline time.Time // when to stop repeating the current request
}

// ReadDigest reads the digest from the cursor to the end of the stream, as reported by a stream check
// that starts after the call. It fails if that check fails, NATS is down or a request times out.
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
	case from.Epoch != v.epoch || from.Seq > v.State.LastSeq || v.State.LastSeq-from.Seq > maxDigestEntries:
		q.startOver()
	default:
		q.readEntries()
	}
}

// readEntries requests the remaining entries from the leader node, and then verifies them.
func (q *digestRead) readEntries() {
	if q.digest.end() == q.check.State.LastSeq {
		q.verifyFrom(q.digest.From.Seq)
		return
	}
	q.deadline = q.reader.Now().Add(digestPatience)
	q.requestPage()
}

// requestPage requests a page that overlaps the known entries by one.
func (q *digestRead) requestPage() {
	r := q.reader
	// Encoding strings and numbers cannot fail.
	body, _ := json.Marshal(digestRequest{q.stream.Name, q.digest.end(), q.check.State.LastSeq})
	r.queue = append(r.queue, &get{stream: q.stream, subject: r.index.digest, plain: body, done: q.handlePage})
}

func (q *digestRead) handlePage(a streams.Response) {
	if len(a.Messages) == 0 { // the leader node is unavailable
		if !q.failIfUnanswered(a.Err) {
			q.startOver()
		}
		return
	}
	d := &q.digest
	first, entries, ok := parseDigestPage(a.Messages[0].Data)
	if ok && first == d.end() && len(entries) > 0 {
		ok = entries[0].stamp == d.stampAt(first) || d.stampAt(first) == 0
		first, entries = first+1, entries[1:]
	}
	switch {
	case ok && first == d.end()+1 && len(entries) > 0 && d.end()+uint64(len(entries)) <= q.check.State.LastSeq:
		d.entries = append(d.entries, entries...)
		q.readEntries()
	case ok && first <= d.end()+1 && q.reader.Now().Before(q.deadline):
		// The leader node may still receive the messages.
		q.reader.After(LastRetry, q.requestPage)
	default:
		q.startOver()
	}
}

// verifyFrom compares some of the messages from seq on with the stream, and then completes the digest.
//
// If a stream loses its latest messages and reuses their numbers, the cursor or the log may end with
// lost messages. The log could even continue after them, if the leader node has missed the new
// messages with the same numbers. A restart takes time, however, so a pause follows the last lost message.
func (q *digestRead) verifyFrom(seq uint64) {
	d := &q.digest
	seq = max(seq, q.check.State.FirstSeq, 1)
	for seq > d.From.Seq && seq < d.end() && d.stampAt(seq+1)-d.stampAt(seq) < minRestartMillis {
		seq++
	}
	if seq > d.end() {
		d.To, d.IsComplete = Cursor{d.From.Epoch, d.end(), d.stampAt(d.end())}, true
		q.done(d, nil)
		return
	}
	q.readMessage(seq, func(m *streams.Message) {
		isReplaced := m != nil && m.Seq == seq && stampOf(storedAt(m.Time)) != d.stampAt(seq)
		if m == nil || isReplaced {
			q.startOver()
			return
		}
		q.verifyFrom(seq + 1)
	})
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
		finish(Cursor{q.check.epoch, m.Seq, stampOf(storedAt(m.Time))})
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
