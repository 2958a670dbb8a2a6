package history

import (
	"context"
	"slices"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/streams"
)

// StoredPublication describes one publication in a stream. The zero value indicates that
// the publication was not found.
type StoredPublication struct {
	Stream string // name of the JetStream stream
	Seq    uint64
	Time   time.Time // when the publication was stored
	ID     string    // value of the Nats-Msg-Id header, if any
	Sender string    // ID of the publishing user; empty for a backend
	Bytes  int
}

// findPages is the maximum number of pages that a search by message ID reads.
const findPages = 100

// FindStored implements Fabric.FindPublication for the channel that is stored under the
// given subject in s.
func (h *History) FindStored(ctx context.Context, s *Stream, subject string, seq uint64, ids ...string) (StoredPublication, error) {
	if !h.AcquireSlot() {
		return StoredPublication{}, status.ErrFetchesFull
	}
	q := &findQuery{reader: h.Reader, stream: s, subject: subject, seq: seq, ids: ids, result: make(chan findResult, 1), release: h.ReleaseSlot}
	if !q.reader.Do(q.read) {
		q.complete(StoredPublication{}, status.ErrStopping)
	}
	select {
	case a := <-q.result:
		return a.found, status.OrNil(a.err)
	case <-ctx.Done():
		return StoredPublication{}, status.ErrReadTimeout
	}
}

type findResult struct {
	found StoredPublication
	err   *status.Error
}

// A findQuery is the state of one FindStored call. It is owned by readLoop, which completes
// the query even if the caller has stopped waiting.
type findQuery struct {
	reader  *Reader
	stream  *Stream
	subject string
	seq     uint64          // sequence number to find, or where to continue when searching by message ID
	ids     []string        // message IDs to search for; if empty, the search is by sequence number
	result  chan findResult // capacity 1; receives exactly one value
	release func()

	pages   int
	pageIDs []string // message IDs on the current page
}

func (q *findQuery) complete(found StoredPublication, err *status.Error) {
	q.release()
	q.result <- findResult{found, err}
}

// read requests the message at seq, or the next page of a search by ID.
func (q *findQuery) read() {
	request := streams.Query{Seq: max(q.seq, 1), NextFor: q.subject, Batch: 1}
	if len(q.ids) > 0 {
		request.Batch, request.MaxBytes = streams.PageMessages, streams.PageBytes
	}
	q.pageIDs = nil
	q.reader.getWithParser(q.stream, request, func(h nats.Header, m *streams.Message) {
		q.pageIDs = append(q.pageIDs, h.Get(jetstream.MsgIDHeader))
		q.reader.parseHeaders(h, m)
	}, q.handleResponse)
}

func (q *findQuery) handleResponse(a streams.Response) {
	if a.Err != nil || len(a.Messages) == 0 {
		q.complete(StoredPublication{}, a.Err)
		return
	}
	for i, m := range a.Messages {
		if !m.Marker && q.isMatch(m.Seq, q.pageIDs[i]) {
			q.complete(StoredPublication{Stream: q.stream.Name, Seq: m.Seq, Time: storedAt(m.Time), ID: q.pageIDs[i], Sender: m.From.GetUser(), Bytes: len(m.Data)}, nil)
			return
		}
	}
	q.pages++
	if len(q.ids) == 0 || a.Pending == 0 || q.pages == findPages {
		q.complete(StoredPublication{}, nil)
		return
	}
	q.seq = a.Messages[len(a.Messages)-1].Seq + 1
	q.read()
}

// isMatch reports whether a message satisfies the query.
func (q *findQuery) isMatch(seq uint64, id string) bool {
	if len(q.ids) == 0 {
		return seq == q.seq
	}
	return slices.Contains(q.ids, id)
}
