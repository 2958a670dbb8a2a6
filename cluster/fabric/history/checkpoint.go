package history

import (
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/streams"
	clientv1 "hawser/proto/client/v1"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/names"
)

// HeaderStamp identifies a publication from the PostgreSQL outbox. Its value is WRITER:NUMBER.
const HeaderStamp = "Hw-Stamp"

// Checkpoint implements Fabric.Checkpoint for the channel that is stored under the given subject in s.
func (h *History) Checkpoint(
	ctx context.Context,
	s *Stream,
	subject string,
	since *clientv1.Position,
) (*clusterv1.Checkpoint, error) {
	end, err := awaitRead(ctx, h, func(done func(End, *status.Error)) { h.Reader.Last(s, subject, done) })
	if err != nil {
		return nil, err
	}
	c := &clusterv1.Checkpoint{
		Position: &clientv1.Position{Incarnation: end.Epoch, Seq: end.Seq},
		Retained: uint32(s.Class().HistoryMessages),
	}
	c.ReachMs = streams.DuplicateWindow.Milliseconds()
	if age := s.Class().MaxAge(); age > 0 {
		c.ReachMs = min(c.ReachMs, age.Milliseconds())
	}
	if since == nil || end.Seq == 0 {
		return c, nil
	}
	c.Position.Seq, c.Progress = 0, map[string]uint32{}
	if since.Incarnation == end.Epoch && since.Seq <= end.Seq {
		c.Position.Seq = since.Seq
	}
	var count int
	var oldest time.Duration
	var purgeable purgeableData
	for c.Position.Seq < end.Seq {
		page, err := awaitRead(ctx, h, func(done func([]streams.Message, *status.Error)) {
			q := streams.Query{
				Seq:      c.Position.Seq + 1,
				NextFor:  subject,
				Batch:    streams.PageMessages,
				MaxBytes: streams.PageBytes,
			}
			h.Reader.getWithParser(s, q,
				func(header nats.Header, m *streams.Message) {
					recordStamp(c.Progress, header.Get(HeaderStamp))
					readMarker(header, m)
				},
				func(a streams.Response) { done(a.Messages, a.Err) })
		})
		if err != nil {
			return nil, err
		}
		if len(page) == 0 { // this replica lags behind the one that reported the end
			break
		}
		if stored, err := time.Parse(time.RFC3339Nano, page[0].Time); err == nil {
			oldest = max(oldest, time.Since(stored))
		}
		c.Position.Seq, count = page[len(page)-1].Seq, count+len(page)
		purgeable.add(page)
	}
	c.OldestAgeMs = purgeable.ageMs()
	if count >= int(c.Retained) { // a restart makes NATS forget the IDs of displaced messages
		c.ReachMs = 0
	}
	c.ReachMs = max(c.ReachMs, oldest.Milliseconds())
	return c, nil
}

// purgeableData finds the value of Checkpoint.OldestAgeMs in a channel's messages. If a marker follows a
// publication, a purge has hidden that publication from readers, even if the purge has not finished. Later
// publications then count as if they were the channel's first.
type purgeableData struct {
	since           string // the time of a message
	hasPublications bool
	endsWithMarker  bool
}

func (d *purgeableData) add(page []streams.Message) {
	for _, m := range page {
		followsPurge := d.hasPublications && d.endsWithMarker && !m.Marker
		if d.since == "" || followsPurge {
			d.since = m.Time
		}
		d.hasPublications, d.endsWithMarker = d.hasPublications || !m.Marker, m.Marker
	}
}

func (d *purgeableData) ageMs() int64 {
	if !d.hasPublications {
		return 0
	}
	stored, err := time.Parse(time.RFC3339Nano, d.since)
	if err != nil {
		return 1
	}
	return max(time.Since(stored).Milliseconds(), 1)
}

func recordStamp(progress map[string]uint32, stamp string) {
	writer, digits, _ := strings.Cut(stamp, ":")
	if n, err := strconv.ParseUint(digits, 10, 32); err == nil && names.IsToken(writer) {
		progress[strings.Clone(writer)] = max(progress[writer], uint32(n))
	}
}

// awaitRead starts a read on readLoop and waits for its result.
func awaitRead[T any](ctx context.Context, h *History, read func(done func(T, *status.Error))) (T, error) {
	var result, none T
	if !h.AcquireSlot() {
		return none, status.ErrFetchesFull
	}
	finished := make(chan *status.Error, 1)
	done := func(value T, err *status.Error) {
		h.ReleaseSlot()
		result = value
		finished <- err
	}
	if !h.Reader.Do(func() { read(done) }) {
		done(none, status.ErrStopping)
	}
	select {
	case err := <-finished:
		return result, status.OrNil(err)
	case <-ctx.Done():
		return none, status.ErrReadTimeout
	}
}
