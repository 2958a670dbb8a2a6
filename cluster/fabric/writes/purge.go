package writes

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/status"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/backoff"
	"hawser/proto/support/ticks"
)

// Limits for purges. A purge writes as many markers as the channel's stream retains per
// channel.
const (
	maxPurgeMarkers = 100_000 // keeps a purge within the timeout of an API call
	markerBytes     = 64      // stored size of a marker, excluding its subject
	// maxPurges is the number of purges that a node runs at once. Further calls wait. Each
	// purge has at most purgeWindow markers in flight, so that purges leave most of
	// Config.MaxWrites to publications.
	maxPurges   = 8
	purgeWindow = 64
	// purgeChecks is how often a purge looks for remaining publications, because the
	// responding replica may lag.
	purgeChecks = 8
)

// purgeBackoff is the pause after a check that has found remaining publications.
var purgeBackoff = backoff.Policy{First: 10 * time.Millisecond, Max: 1280 * time.Millisecond}

// ErrPurgeIncomplete is the error of a purge that has not finished in time.
var ErrPurgeIncomplete = status.Unavailable(
	"the purge did not finish, so some publications may remain; repeat the call",
)

// Purge deletes the messages on a hw.pub subject, and returns the position of its last marker. See fabric.Fabric.Purge.
func (w *Writer) Purge(ctx context.Context, s *history.Stream, subject string) (*clientv1.Position, error) {
	p := &purge{writer: w, stream: s, subject: subject}
	if err := w.runPurge(ctx, p); err != nil {
		return nil, err
	}
	w.purges.Add(1)
	return p.last, nil
}

// PurgeCopy is like Purge, but for a stream that no longer serves the channel or its tenant.
func (w *Writer) PurgeCopy(ctx context.Context, s *history.Stream, subject string) error {
	return w.runPurge(ctx, &purge{writer: w, stream: s, subject: subject, isCopy: true})
}

func (w *Writer) runPurge(ctx context.Context, p *purge) error {
	select {
	case w.purging <- struct{}{}:
		defer func() { <-w.purging }()
	case <-ctx.Done():
		return ErrPurgeIncomplete
	}
	return p.run(ctx)
}

// A purge is the state of one Purge call.
type purge struct {
	writer  *Writer
	stream  *history.Stream
	subject string
	isCopy  bool

	last *clientv1.Position // of the newest marker that has been stored
}

// run writes one marker and then, if the channel has older messages, enough markers to push
// those messages out of the stream. The first marker is written even to an empty channel,
// because hot buffers can outlast the stream's messages. A channel whose messages the byte limit
// has removed gets all markers, because a crash can restore those messages.
func (p *purge) run(ctx context.Context) error {
	limit, err := p.readLimit(ctx)
	if err != nil {
		return err
	}
	if err := p.writeMarkers(ctx, 1); err != nil {
		return err
	}
	first := p.last.Seq
	if oldest, err := p.readOldest(ctx); err != nil || oldest >= first && !p.mayHaveEvicted(ctx, first) {
		return err
	}
	if err := p.writeMarkers(ctx, limit); err != nil {
		return err
	}
	for i := range purgeChecks {
		if oldest, err := p.readOldest(ctx); err != nil || oldest >= first {
			return err
		}
		if !ticks.Sleep(ctx, purgeBackoff.Delay(i)) {
			return ErrPurgeIncomplete
		}
	}
	return ErrPurgeIncomplete
}

// readLimit returns the number of messages that the stream currently retains per channel. It
// fails if that many markers would take too long or would displace other channels' history.
func (p *purge) readLimit(ctx context.Context) (int, error) {
	limit, err := awaitCallback(ctx, func(done func(int64, error)) {
		p.stream.AfterCheck(func(v history.CheckResult, err *status.Error) {
			done(v.MessageLimit(), status.OrNil(err))
		})
	})
	switch need := limit * int64(markerBytes+len(p.subject)); {
	case err != nil:
		return 0, err
	case limit < 1 || limit > maxPurgeMarkers:
		return 0, &status.Error{Code: status.CodeBadName, Message: fmt.Sprintf(
			"cannot purge the channel, because its rule retains %d publications per channel; "+
				"lower history_messages to at most %d", limit, maxPurgeMarkers)}
	case need > p.stream.MaxBytes()/4:
		return 0, &status.Error{Code: status.CodeBadName, Message: fmt.Sprintf(
			"cannot purge the channel without removing the history of other channels; "+
				"raise history_bytes to at least %d, or lower history_messages", 4*need)}
	}
	return int(limit), nil
}

// writeMarkers stores n purge markers.
func (p *purge) writeMarkers(ctx context.Context, n int) error {
	acks := make(chan outcome[*clientv1.Position], purgeWindow)
	for sent, stored := 0, 0; stored < n; stored++ {
		for ; sent < n && sent-stored < purgeWindow; sent++ {
			header := nats.Header{history.HeaderPurge: {strconv.Itoa(n - sent - 1)}}
			o := bus.Outgoing{Subject: p.subject, Header: header, IgnoresFence: p.isCopy}
			p.writer.Store(p.stream, o, func(at *clientv1.Position, err error) {
				acks <- outcome[*clientv1.Position]{at, err}
			})
		}
		select {
		case a := <-acks:
			if a.err != nil {
				return a.err
			}
			if a.value == nil {
				return ErrPurgeIncomplete
			}
			if a.value.Seq > p.last.GetSeq() {
				p.last = a.value
			}
		case <-ctx.Done():
			return ErrPurgeIncomplete
		}
	}
	return nil
}

// readOldest returns the sequence number of the channel's oldest message. The result is 0 if
// the responding replica has no message yet.
func (p *purge) readOldest(ctx context.Context) (uint64, error) {
	return awaitCallback(ctx, func(done func(uint64, error)) {
		p.writer.history.Reader.Oldest(p.stream, p.subject, func(seq uint64, err *status.Error) {
			done(seq, status.OrNil(err))
		})
	})
}

func (p *purge) mayHaveEvicted(ctx context.Context, marker uint64) bool {
	may, err := awaitCallback(ctx, func(done func(bool, error)) {
		p.writer.history.Reader.MayHaveEvicted(p.stream, p.subject, marker, func(may bool) { done(may, nil) })
	})
	return may || err != nil
}

// An outcome holds the arguments that a callback received.
type outcome[T any] struct {
	value T
	err   error
}

// awaitCallback runs one asynchronous step of a purge and waits for its result.
func awaitCallback[T any](ctx context.Context, start func(done func(T, error))) (T, error) {
	results := make(chan outcome[T], 1)
	start(func(value T, err error) { results <- outcome[T]{value, err} })
	select {
	case r := <-results:
		return r.value, r.err
	case <-ctx.Done():
		return *new(T), ErrPurgeIncomplete
	}
}
