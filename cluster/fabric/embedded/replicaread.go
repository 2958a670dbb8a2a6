package embedded

import (
	"cmp"
	"errors"
	"fmt"
	"syscall"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"hawser/cluster/fabric/streams"
)

// This file reads the messages of a replica. nats-server passes over a message that fails its checksum, so each
// read compares the messages that it has found with the store's own count.

const (
	// maxReadMessages and maxReadBytes limit one response. They are those of nats-server's direct gets.
	maxReadMessages, maxReadBytes = 1024, 64 << 20
	// readTries is how often a read starts again because limits have removed all of its messages meanwhile.
	readTries = 3
	// settleTries is how many milliseconds a read waits for the store's totals to agree with its blocks.
	settleTries = 20
)

var (
	errUnreadable = errors.New("a stored message cannot be read")
	errUnwritten  = errors.New("the replica is missing its latest messages because a write failed")
	errOvertaken  = errors.New("the messages were removed while they were read")
)

// read responds to a query as a direct get would, but does not make the stream's writes wait.
func (r Replica) read(q *streams.Query) (page streams.Page, err error) {
	defer func() { err = cmp.Or(r.awaitTotals(), err) }()
	limitQuery(q)
	if len(q.MultiLast) > 0 {
		return r.readLast(q)
	}
	if q.From != nil {
		q.Seq = r.store.GetSeqFromTime(*q.From)
	}
	for range readTries {
		if page, err = r.readNext(q); err != errOvertaken {
			break
		}
	}
	return page, err
}

func limitQuery(q *streams.Query) {
	q.Batch = min(max(q.Batch, 1), maxReadMessages)
	if q.MaxBytes <= 0 || q.MaxBytes > maxReadBytes {
		q.MaxBytes = maxReadBytes
	}
}

// readLast reads the last message of each subject, atomically.
func (r Replica) readLast(q *streams.Query) (page streams.Page, err error) {
	_, last, _ := r.Bounds()
	size := 0
	total, pending, err := r.store.MultiLastMsgs(q.MultiLast, q.Seq, 0, maxReadMessages, func(m *server.StoreMsg, _ uint64) bool {
		stored := storedMessageOf(m)
		page.Messages, size = append(page.Messages, stored), size+stored.Size()
		page.UpTo = max(last, stored.Seq)
		return size < q.MaxBytes && len(page.Messages) < q.Batch
	})
	if err != nil && total > 0 {
		err = r.explain(err)
	}
	page.Pending = pending
	return page, err
}

// readNext reads the messages from q.Seq on. Limits remove the oldest messages first, so the page has no gap if its
// first message still exists afterward.
func (r Replica) readNext(q *streams.Query) (page streams.Page, err error) {
	filter := q.NextFor
	if filter == "" {
		filter = ">"
	}
	isWildcard, next, isAtEnd := !server.IsValidLiteralSubject(filter), max(q.Seq, 1), false
	for size := 0; !isAtEnd && len(page.Messages) < q.Batch && size < q.MaxBytes; {
		m, seq, err := r.store.LoadNextMsg(filter, isWildcard, next, nil)
		if isAtEnd = errors.Is(err, server.ErrStoreEOF); err != nil && !isAtEnd {
			return page, r.explain(err)
		}
		if next = max(next, seq+1); !isAtEnd {
			stored := storedMessageOf(m)
			page.Messages, size = append(page.Messages, stored), size+stored.Size()
		}
	}
	if page.Pending, err = r.verifyFound(filter, q.Seq, next, len(page.Messages), !isAtEnd); err != nil || len(page.Messages) == 0 {
		return page, err
	}
	for !r.has(page.Messages[0].Seq) {
		if page.Messages = page.Messages[1:]; len(page.Messages) == 0 {
			return page, errOvertaken
		}
		// The proofs count a channel's messages, so the count must include the message that has displaced this one.
		if page.Pending, _, err = r.store.NumPending(next, filter, false); err != nil {
			return page, err
		}
	}
	return page, nil
}

// mayBeDisplacing reports whether a state may count one message too many. The store releases its lock between
// adding a message and removing the one that it displaces (see storeRawMsg).
func (r Replica) mayBeDisplacing(state *server.StreamState, limit int64) bool {
	if limit <= 0 || state.Msgs == 0 {
		return false
	}
	var total uint64
	subject, err := r.store.SubjectForSeq(state.LastSeq)
	if err == nil {
		total, _, err = r.store.NumPending(0, subject, false)
	}
	after := r.state()
	return err != nil || total > uint64(limit) || after.LastSeq != state.LastSeq || after.Msgs != state.Msgs
}

func (r Replica) has(seq uint64) bool {
	_, err := r.store.SubjectForSeq(seq)
	return err == nil
}

// verifyFound returns an error if a search has passed over an unreadable message. The search has found the given
// number of messages from one sequence number up to, but excluding, another. If needsLater is true, the result counts the
// later messages. Otherwise, it is 0.
func (r Replica) verifyFound(filter string, from, end uint64, found int, needsLater bool) (later uint64, err error) {
	var beyond uint64
	all, _, err := r.store.NumPending(from, filter, false)
	if err == nil && (needsLater || all > uint64(found)) {
		beyond, _, err = r.store.NumPending(end, filter, false)
	}
	if err != nil {
		return 0, r.explain(err)
	}
	if needsLater {
		later = beyond
	}
	if all <= uint64(found)+beyond {
		return later, nil
	}
	return later, r.loadRange(from, end) // a concurrent rollup has the same effect on the counts, so the messages decide
}

// loadRange returns an error if a message from one sequence number up to, but excluding, another is unreadable.
func (r Replica) loadRange(from, end uint64) error {
	first, _, _ := r.Bounds()
	m := new(server.StoreMsg)
	for seq := max(from, first, 1); seq < end; seq++ {
		if err := r.load(seq, m); err != nil && !isAbsent(err) {
			return r.explain(err)
		}
	}
	return nil
}

// load repeats a failed load once, because the server can drop a block's cache in the middle of one.
func (r Replica) load(seq uint64, m *server.StoreMsg) error {
	_, err := r.store.LoadMsg(seq, m)
	if err != nil && !isAbsent(err) {
		_, err = r.store.LoadMsg(seq, m)
	}
	return err
}

// explain wraps errUnreadable if an error means damage. An I/O error may pass, so it counts only if another
// replica can take this one's place.
func (r Replica) explain(err error) error {
	if isCorrupt(err) || errors.Is(err, syscall.EIO) && r.group() != nil {
		return fmt.Errorf("%w: %w", errUnreadable, err)
	}
	return err
}

// awaitTotals must follow a read. If a block is damaged, the server cuts it off while it is loaded, and the read
// continues. The store's totals, which the verdict examines, reveal that only a moment later. They never reveal that a
// write has failed in the background, after which the block lacks its latest messages.
func (r Replica) awaitTotals() error {
	for range settleTries {
		before := r.state().Bytes
		_, inBlocks, _ := r.store.Utilization() // cannot fail
		if inBlocks >= min(before, r.state().Bytes) {
			return nil
		}
		time.Sleep(time.Millisecond)
	}
	if err := r.store.FlushAllPending(); err != nil && !isCorrupt(err) {
		return fmt.Errorf("%w: %w", errUnwritten, err)
	}
	return nil
}

// Scan implements ends.Store.
func (r Replica) Scan(from uint64, visit func(subject string, seq uint64, nanos int64, bytes int) bool) error {
	m := new(server.StoreMsg)
	subject, data, seq, nanos := fieldsOf(m)
	next, found, hasSkipped := from, 0, false
	for more := true; more; {
		// Only LoadNextMsg skips removed messages, but it makes writes wait while it loads a block.
		err := r.load(next, m)
		if isAbsent(err) && !errors.Is(err, server.ErrStoreEOF) {
			var last uint64
			_, last, err = r.store.LoadNextMsg(">", true, next, m)
			next, hasSkipped = max(next, last+1), true
		}
		if errors.Is(err, server.ErrStoreEOF) {
			break
		}
		if err != nil {
			return r.explain(err)
		}
		next, found, more = *seq+1, found+1, visit(*subject, *seq, *nanos, len(*data))
	}
	if !hasSkipped {
		return nil
	}
	_, err := r.verifyFound(">", from, next, found, false)
	return cmp.Or(r.awaitTotals(), err)
}

// recordOverhead is the least that a message takes in a block besides its data, in bytes.
const recordOverhead = 30
