package history

import (
	"encoding/binary"
	"encoding/json"
	"slices"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/history/index"
	"hawser/cluster/fabric/internal/bus"
)

// Limits of the digest logs on the leader node.
const (
	digestLogAge     = time.Minute // how long an entry is kept
	maxDigestEntries = 2 << 20     // entries of all logs together; beyond it, each log loses its older half
	digestPageBytes  = 256 << 10   // size of a response, unless the server's max_payload is lower
)

// A digestRequest asks the leader node for the entries with the sequence numbers From to Through. It
// is sent as JSON.
//
// The response starts with the sequence number of its first entry, in 8 bytes. That number is above
// From if the log starts later. Each entry consists of its key and its stamp, in 4 bytes each. All
// numbers are big-endian. The response ends early if the log does, or if the page is full.
type digestRequest struct {
	Stream  string `json:"stream"`
	From    uint64 `json:"from"`
	Through uint64 `json:"through"`
}

const digestFieldBytes = 8 // size of a response's first number, and of each entry

// A digestEntry describes one message.
type digestEntry struct {
	key   DigestKey
	stamp uint32 // see ends.Stamp
}

// A digestLog has one entry for each of a stream's latest sequence numbers, without gaps.
type digestLog struct {
	first   uint64 // sequence number of entries[0]
	entries []digestEntry
}

// add appends the entry of a live message. Unless the message directly follows the previous one, the
// log starts again.
func (l *digestLog) add(seq uint64, key index.Key, stored time.Time) {
	if seq != l.first+uint64(len(l.entries)) {
		l.first, l.entries = seq, nil
	}
	if len(l.entries) == maxDigestEntries {
		l.removeOldest(maxDigestEntries / 2)
	}
	l.entries = append(l.entries, digestEntry{DigestKey(key), stampOf(stored)})
}

func (l *digestLog) removeOldest(n int) {
	l.first, l.entries = l.first+uint64(n), l.entries[n:]
	if len(l.entries) <= n {
		l.entries = append([]digestEntry(nil), l.entries...) // release the backing array
	}
}

// expire removes the entries that are older than digestLogAge.
func (l *digestLog) expire(now time.Time) {
	oldest := stampOf(now.Add(-digestLogAge))
	n := slices.IndexFunc(l.entries, func(e digestEntry) bool { return int32(e.stamp-oldest) >= 0 })
	if n < 0 {
		n = len(l.entries)
	}
	l.removeOldest(n)
}

// page returns the response to q, which has at most maxBytes.
func (l *digestLog) page(q digestRequest, maxBytes int) []byte {
	from, end := max(q.From, l.first), l.first+uint64(len(l.entries))
	page := binary.BigEndian.AppendUint64(nil, from)
	if from-q.From > 1 {
		return page // the requester cannot use entries that follow a gap
	}
	for seq := from; seq < end && seq <= q.Through && len(page)+digestFieldBytes <= maxBytes; seq++ {
		e := l.entries[seq-l.first]
		page = binary.BigEndian.AppendUint64(page, uint64(e.key)<<32|uint64(e.stamp))
	}
	return page
}

// parseDigestPage decodes the result of digestLog.page.
func parseDigestPage(page []byte) (first uint64, entries []digestEntry, ok bool) {
	if len(page) == 0 || len(page)%digestFieldBytes != 0 {
		return 0, nil, false
	}
	entries = make([]digestEntry, 0, len(page)/digestFieldBytes-1)
	for field := range slices.Chunk(page[digestFieldBytes:], digestFieldBytes) {
		n := binary.BigEndian.Uint64(field)
		entries = append(entries, digestEntry{DigestKey(n >> 32), uint32(n)})
	}
	return binary.BigEndian.Uint64(page), entries, true
}

// handleDigestRequest responds with a page of a stream's log.
func (x *indexer) handleDigestRequest(m *nats.Msg) {
	var q digestRequest
	if json.Unmarshal(m.Data, &q) != nil || !bus.IsInbox(m.Reply) {
		return
	}
	var log digestLog
	x.mu.Lock()
	if e := x.streams[q.Stream]; e != nil {
		log = e.digests // the copy stays valid, because an entry is never overwritten
	}
	x.mu.Unlock()
	maxBytes := min(digestPageBytes, int(x.history.Link.Connection.MaxPayload()))
	_ = m.Respond(log.page(q, maxBytes)) // without a response, the requester checks each channel
}

// trimDigestLogs enforces digestLogAge and maxDigestEntries. The caller must hold mu.
func (x *indexer) trimDigestLogs(now time.Time) {
	total := 0
	for _, e := range x.streams {
		e.digests.expire(now)
		total += len(e.digests.entries)
	}
	if total <= maxDigestEntries {
		return
	}
	for _, e := range x.streams {
		e.digests.removeOldest(len(e.digests.entries) / 2)
	}
}
