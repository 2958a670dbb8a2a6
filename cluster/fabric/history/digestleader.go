package history

import (
	"encoding/json"

	"hawser/cluster/fabric/history/ends"
	"hawser/cluster/fabric/streams"
)

// This file reads a digest from the leader node's log, for streams without a table of ends.

// minRestartMillis is a lower bound for the time that a server needs to restart after it has lost
// messages.
const minRestartMillis = 500

func (q *digestRead) askLeaderNode() {
	q.digest.changes = nil
	if q.check.State.LastSeq-q.digest.From.Seq > maxDigestEntries {
		q.startOver()
		return
	}
	q.readEntries()
}

// stampAt returns the stamp for a sequence number from the start of the digest to q.end().
func (q *digestRead) stampAt(seq uint64) uint32 {
	if seq == q.digest.From.Seq {
		return q.digest.From.stamp
	}
	return q.entries[seq-q.digest.From.Seq-1].stamp
}

// end returns the sequence number of the last entry.
func (q *digestRead) end() uint64 { return q.digest.From.Seq + uint64(len(q.entries)) }

// readEntries requests the remaining entries from the leader node, and then verifies them.
func (q *digestRead) readEntries() {
	if q.end() == q.check.State.LastSeq {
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
	body, _ := json.Marshal(digestRequest{q.stream.Name, q.end(), q.check.State.LastSeq})
	r.queue = append(r.queue, &get{stream: q.stream, subject: r.index.digest, plain: body, done: q.handlePage})
}

func (q *digestRead) handlePage(a streams.Response) {
	if len(a.Messages) == 0 { // the leader node is unavailable
		if !q.failIfUnanswered(a.Err) {
			q.startOver()
		}
		return
	}
	first, entries, ok := parseDigestPage(a.Messages[0].Data)
	if ok && first == q.end() && len(entries) > 0 {
		ok = entries[0].stamp == q.stampAt(first) || q.stampAt(first) == 0
		first, entries = first+1, entries[1:]
	}
	switch {
	case ok && first == q.end()+1 && len(entries) > 0 && q.end()+uint64(len(entries)) <= q.check.State.LastSeq:
		q.entries = append(q.entries, entries...)
		q.readEntries()
	case ok && first <= q.end()+1 && q.reader.Now().Before(q.deadline):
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
	for seq > d.From.Seq && seq < q.end() && q.stampAt(seq+1)-q.stampAt(seq) < minRestartMillis {
		seq++
	}
	if seq > q.end() {
		for i, e := range q.entries {
			d.changes = append(d.changes, ends.Change{Key: uint32(e.key), Stamp: e.stamp, Seq: d.From.Seq + 1 + uint64(i)})
		}
		d.To, d.IsComplete = Cursor{Epoch: d.From.Epoch, Seq: q.end(), stamp: q.stampAt(q.end())}, true
		q.done(d, nil)
		return
	}
	q.readMessage(seq, func(m *streams.Message) {
		isReplaced := m != nil && m.Seq == seq && stampOf(storedAt(m.Time)) != q.stampAt(seq)
		if m == nil || isReplaced {
			q.startOver()
			return
		}
		q.verifyFrom(seq + 1)
	})
}
