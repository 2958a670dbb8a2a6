package history

import (
	"context"
	"time"

	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/streams"
)

// Retained summarizes the publications that a stream retains for one channel.
type Kept struct {
	Stream    string    // name of the JetStream stream
	Messages  uint64    // if 0, the remaining fields are zero
	FirstSeq  uint64    // sequence number of the oldest publication
	LastSeq   uint64    // sequence number of the newest publication
	FirstTime time.Time // when the oldest publication was stored
	LastTime  time.Time // when the newest publication was stored
}

// Retained implements Fabric.Retained. subject is the channel's subject in the stream s.
func (h *History) Kept(ctx context.Context, s *Stream, subject string) (Kept, error) {
	if !h.Admit() {
		return Kept{}, status.ErrFetchesFull
	}
	q := &keptQuery{reader: h.Reader, stream: s, subject: subject, answer: make(chan keptAnswer, 1), dismiss: h.Dismiss}
	if !q.reader.Do(q.begin) {
		q.end(status.ErrStopping)
	}
	select {
	case a := <-q.answer:
		return a.kept, status.OrNil(a.err)
	case <-ctx.Done():
		return Kept{}, status.ErrReadTimeout
	}
}

type keptAnswer struct {
	kept Kept
	err  *status.Error
}

// A retainedQuery is the state of one Retained call. It is owned by readLoop, which
// completes it even if the caller has stopped waiting.
type keptQuery struct {
	reader  *Reader
	stream  *Stream
	subject string
	answer  chan keptAnswer // capacity 1; receives exactly one value
	dismiss func()

	kept Kept
}

func (q *keptQuery) end(err *status.Error) {
	q.dismiss()
	q.answer <- keptAnswer{q.kept, err}
}

// start requests the channel's newest message, and then its oldest.
func (q *keptQuery) begin() {
	q.kept.Stream = q.stream.Name
	q.reader.Last(q.stream, q.subject, func(a End, err *status.Error) {
		if err != nil || a.Seq == 0 {
			q.end(err)
			return
		}
		q.kept.LastSeq, q.kept.LastTime = a.Seq, storedAt(a.Time)
		// The response for the oldest message also includes the number of later messages.
		q.reader.get(q.stream, streams.Query{Seq: 1, NextFor: q.subject, Batch: 1}, q.counted)
	})
}

func (q *keptQuery) counted(a streams.Answer) {
	if a.Err == nil && len(a.Messages) > 0 {
		oldest := a.Messages[0]
		q.kept.Messages, q.kept.FirstSeq, q.kept.FirstTime = a.Pending+1, oldest.Seq, storedAt(oldest.Time)
	}
	q.end(a.Err)
}

// storedAt parses a message timestamp from the server. It returns the zero time if the
// timestamp is invalid.
func storedAt(text string) time.Time {
	at, err := time.Parse(time.RFC3339Nano, text)
	if err != nil {
		return time.Time{}
	}
	return at
}
