package snapshots

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/klauspost/compress/s2"
	"github.com/nats-io/nats-server/v2/server/archive"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/streams"
)

const (
	// detectBytes is enough for the first compressed block of a snapshot, which reveals its format.
	detectBytes = 2 << 20
	// messageOverhead is an upper bound on the storage that NATS adds to a message, in bytes. See
	// fileStoreMsgSizeRaw in nats-server.
	messageOverhead = 34
	tailMessages    = 2048    // per request
	tailBytes       = 4 << 20 // per request
	// minTailBytes is the size of the tail that is allowed even for a small stream.
	minTailBytes = 256 << 20
)

// ErrSkipped is wrapped by the error for a stream that a backup omits. Nothing has been written
// for such a stream.
var ErrSkipped = errors.New("is not in the backup")

// errTooSlow reports that NATS gave up on a snapshot, which it does if the reader stalls for 5s.
var errTooSlow = errors.New("NATS canceled the snapshot because the backup was not read for several seconds")

// Save writes a snapshot of a stream to w. The stream remains in use. The snapshot contains all
// messages that the stream held at one moment shortly before Save returns.
func (s *Store) Save(ctx context.Context, name string, w io.Writer) (*Stream, error) {
	info, err := s.fetchInfo(ctx, name)
	switch {
	case err != nil:
		return nil, err
	case info == nil:
		return nil, fmt.Errorf("stream %s %w because it was deleted", name, ErrSkipped)
	case info.Config.Storage == jetstream.MemoryStorage && !s.ReadsMessages():
		return nil, fmt.Errorf("stream %s %w because nats-server %s cannot take a snapshot of a stream in memory", name, ErrSkipped, s.ServerVersion())
	}
	if info.Config.AllowRollup { // a state stream may have the only copy of a document
		if err := s.verifyRecords(ctx, info); err != nil {
			return nil, fmt.Errorf("stream %s: %w", name, err)
		}
	}
	saved, err := s.copySnapshot(ctx, info, w)
	if err != nil {
		return nil, fmt.Errorf("stream %s: %w", name, err)
	}
	return saved, nil
}

// ReadsMessages reports whether the NATS server uses the snapshot format that lists messages.
func (s *Store) ReadsMessages() bool {
	var major, minor int
	_, _ = fmt.Sscanf(s.ServerVersion(), "%d.%d", &major, &minor) // an unknown release counts as old
	return major > 2 || major == 2 && minor >= 15
}

func (s *Store) copySnapshot(ctx context.Context, info *jetstream.StreamInfo, w io.Writer) (*Stream, error) {
	name := info.Config.Name
	sub, err := s.connection.SubscribeSync(s.connection.NewInbox())
	if err != nil {
		return nil, err
	}
	defer func() { _ = sub.Unsubscribe() }() // fails only if the connection is closed
	var begun struct {
		State jetstream.StreamState `json:"state"`
	}
	if err := s.request(ctx, s.apiPrefix+"STREAM.SNAPSHOT."+name, encode(map[string]any{"deliver_subject": sub.Subject, "no_consumers": true}), &begun); err != nil {
		return nil, err
	}
	saved := &Stream{Config: info.Config, Created: streams.Created(info), LastSeq: begun.State.LastSeq}
	chunks := &chunkReader{ctx: ctx, sub: sub}
	snapshot := bufio.NewReaderSize(chunks, detectBytes)
	start, _ := snapshot.Peek(detectBytes) // a later read returns the error again
	magic := make([]byte, len(archive.MagicBytes))
	if _, err := io.ReadFull(s2.NewReader(bytes.NewReader(start)), magic); err != nil || string(magic) != archive.MagicBytes {
		saved.Opaque = true
		saved.setState(begun.State)
		_, err = io.Copy(w, snapshot)
		return saved, err
	}

	c := newCopier(w, saved)
	if err := c.copySnapshot(snapshot); err != nil && (c.failed || chunks.err != errTooSlow) {
		return nil, errors.Join(err, chunks.failure(err))
	} // after errTooSlow, the tail includes the rest of the snapshot
	if err := s.copyTail(ctx, c); err != nil {
		return nil, err
	}
	if info, err = s.fetchInfo(ctx, name); err != nil {
		return nil, err
	}
	if info == nil || !streams.Created(info).Equal(saved.Created) || info.State.LastSeq < c.last {
		return nil, errors.New("the stream was deleted or lost messages during the backup")
	}
	if c.messages+(info.State.LastSeq-c.last) < info.State.Msgs {
		return nil, streams.ErrUnreadable
	}
	saved.setState(info.State)
	if saved.Kind() == KindState { // the channel's next base may not have been copied
		saved.FirstSeq = begun.State.FirstSeq
	}
	saved.LastSeq = max(saved.LastSeq, c.last)
	saved.FirstSeq = min(max(saved.FirstSeq, min(saved.LastSeq, 1)), saved.LastSeq+min(saved.LastSeq, 1))
	saved.Messages = min(saved.Messages, c.messages)
	return saved, c.close()
}

func (s *Stream) setState(state jetstream.StreamState) {
	s.Messages, s.Bytes, s.FirstSeq, s.Oldest = state.Msgs, state.Bytes, state.FirstSeq, state.FirstTime
}

// A chunkReader receives a snapshot. NATS sends it in chunks, each of which must be acknowledged,
// and ends it with an empty message that has a status if the snapshot failed.
type chunkReader struct {
	ctx   context.Context
	sub   *nats.Subscription
	chunk []byte
	err   error
}

func (r *chunkReader) Read(p []byte) (int, error) {
	for len(r.chunk) == 0 && r.err == nil {
		r.chunk, r.err = r.receiveChunk()
	}
	if len(r.chunk) == 0 {
		return 0, r.err
	}
	n := copy(p, r.chunk)
	r.chunk = r.chunk[n:]
	return n, nil
}

func (r *chunkReader) receiveChunk() ([]byte, error) {
	m, err := receive(r.ctx, r.sub)
	if err != nil {
		return nil, err
	}
	if len(m.Data) > 0 {
		if m.Reply != "" {
			_ = m.Respond(nil) // without the acknowledgment, the snapshot fails with a status
		}
		return m.Data, nil
	}
	switch code := m.Header.Get("Status"); code {
	case "", "204":
		return nil, io.EOF
	case "408":
		return nil, errTooSlow
	default:
		return nil, fmt.Errorf("the snapshot failed with status %s: %s", code, m.Header.Get("Description"))
	}
}

// failure returns the reader's error if the given error does not already include it.
func (r *chunkReader) failure(known error) error {
	if r.err == io.EOF || errors.Is(known, r.err) {
		return nil
	}
	return r.err
}

func receive(ctx context.Context, sub *nats.Subscription) (*nats.Msg, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	m, err := sub.NextMsgWithContext(ctx)
	return m, streams.ExplainError(err)
}

// A copier writes messages in the snapshot format, without the initial state and the final marker.
// Restore adds those, because the state is known only after the tail has been copied.
type copier struct {
	stream     *Stream
	compressor *s2.Writer
	out        *archive.Writer
	last       uint64 // sequence number of the last message
	messages   uint64
	failed     bool // true after a failed write
}

func newCopier(w io.Writer, stream *Stream) *copier {
	compressor := s2.NewWriter(w, s2.WriterConcurrency(1))
	return &copier{stream: stream, compressor: compressor, out: archive.NewWriter(compressor)}
}

// copySnapshot copies the messages of a snapshot. It never copies a part of a message.
func (c *copier) copySnapshot(snapshot io.Reader) error {
	in, body := archive.NewReader(s2.NewReader(snapshot)), new(bytes.Buffer)
	for {
		h, err := in.Next()
		if err == nil {
			body.Reset()
			_, err = body.ReadFrom(in)
		}
		switch {
		case err != nil:
			return fmt.Errorf("the snapshot is incomplete: %w", err)
		case h.Sequence > 0:
			if err := c.writeMessage(h, body.Bytes()); err != nil {
				return err
			}
		case h.Name == "": // the final marker
			return nil
		}
	}
}

func (c *copier) writeMessage(h *archive.Header, body []byte) error {
	err := c.out.WriteHeader(h)
	if err == nil {
		_, err = c.out.Write(body)
	}
	c.failed, c.last = err != nil, h.Sequence
	c.messages++
	c.stream.CopiedBytes += uint64(len(h.Name) + len(body) + messageOverhead)
	c.stream.LargestMessage = max(c.stream.LargestMessage, int64(len(body)))
	return err
}

func (c *copier) close() error { return errors.Join(c.out.Close(), c.compressor.Close()) }

// copyTail copies messages until it reaches the end of the stream.
//
// A snapshot ends at the sequence number that was the last when it began, and it skips the messages
// that are removed before it reaches them. Without the tail, a state channel that is compacted
// during the backup would be missing, and a busy channel would have a gap within its history.
func (s *Store) copyTail(ctx context.Context, c *copier) error {
	limit := c.stream.CopiedBytes + max(4*uint64(max(c.stream.Config.MaxBytes, 0)), minTailBytes)
	for c.stream.CopiedBytes < limit {
		if more, err := s.copyPage(ctx, c); err != nil || !more {
			return err
		}
	}
	return errors.New("the stream receives messages faster than the backup is read; write the backup to a faster destination")
}

// copyPage copies the next messages with a direct get, and reports whether more may follow.
func (s *Store) copyPage(ctx context.Context, c *copier) (more bool, err error) {
	sub, err := s.connection.SubscribeSync(s.connection.NewInbox())
	if err != nil {
		return false, err
	}
	defer func() { _ = sub.Unsubscribe() }() // fails only if the connection is closed
	query := streams.Query{Seq: c.last + 1, NextFor: ">", Batch: tailMessages, MaxBytes: tailBytes}
	if err := s.connection.PublishRequest(s.apiPrefix+"DIRECT.GET."+c.stream.Name(), sub.Subject, encode(query)); err != nil {
		return false, err
	}
	for previous := uint64(0); ; {
		m, err := receive(ctx, sub)
		if err != nil {
			return false, err
		}
		message, ok := streams.ReadMessage(m)
		if !ok {
			return endPage(m, previous)
		}
		stored, err := time.Parse(time.RFC3339Nano, message.Time)
		if err != nil || message.Prev != previous || message.Seq <= c.last {
			return false, errIncompletePage
		}
		previous = message.Seq
		h := &archive.Header{Name: streams.ServerHeader(m.Header, "Nats-Subject"), Timestamp: stored.UnixNano(), Sequence: message.Seq, PayloadSize: int64(len(m.Data))}
		body := storedHeaders(m.Header)
		h.HeaderSize = int64(len(body))
		if err := c.writeMessage(h, append(body, m.Data...)); err != nil {
			return false, err
		}
	}
}

var errIncompletePage = errors.New("a response from NATS was incomplete")

// endPage interprets the status that ends a direct get. ADR-31 defines the codes.
func endPage(m *nats.Msg, last uint64) (more bool, err error) {
	switch code := m.Header.Get("Status"); {
	case code == "404" && last == 0:
		return false, nil
	case code != "204":
		return false, fmt.Errorf("cannot read the newest messages: status %s %s", code, m.Header.Get("Description"))
	case streams.ServerHeader(m.Header, streams.HeaderLast) != fmt.Sprint(last):
		return false, errIncompletePage
	}
	return streams.ServerHeader(m.Header, "Nats-Num-Pending") != "0", nil
}

// storedHeaders encodes the headers of a message without those that the direct get has added. It
// modifies h.
func storedHeaders(h nats.Header) (encoded []byte) {
	for _, added := range []string{streams.HeaderStream, "Nats-Subject", streams.HeaderSequence, streams.HeaderTime, streams.HeaderLast, "Nats-Num-Pending"} {
		h[added] = h[added][:max(len(h[added])-1, 0)]
	}
	for _, key := range slices.Sorted(maps.Keys(h)) {
		for _, value := range h[key] {
			encoded = fmt.Appendf(encoded, "%s: %s\r\n", key, value)
		}
	}
	if encoded == nil {
		return nil
	}
	return slices.Concat([]byte("NATS/1.0\r\n"), encoded, []byte("\r\n"))
}
