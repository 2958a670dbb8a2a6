package journal

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"google.golang.org/protobuf/proto"

	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/streams"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/backoff"
	"hawser/proto/support/wakeup"
)

// Limits and timing for writes.
const (
	// journalBatch is the maximum number of records in a batch. A full batch is about 30
	// KB.
	journalBatch = 256
	// A batch that is not full collects records for batchInterval after the previous batch, because storing
	// a large batch costs about as much as storing a single record. It is written sooner if no record has
	// arrived for batchLull, because the clients may all be waiting for it. The first record after an idle
	// period is written immediately.
	batchInterval = 25 * time.Millisecond
	batchLull     = 10 * time.Millisecond
	// Waiting for further records pays only while clients connect concurrently. A new connection therefore waits
	// only if two open records have been unwritten at the same time within the last overlapMemory. PostgreSQL
	// restricts its commit_delay in a similar way, with commit_siblings.
	overlapMemory = 250 * time.Millisecond
	// journalTimeout is the timeout for one attempt to append a batch.
	journalTimeout = 2 * time.Second
)

// journalBackoff is the pause after a failed read or write.
var journalBackoff = backoff.Policy{First: 50 * time.Millisecond, Max: time.Second}

// A batch is a group of records that are being written together to one segment.
type batch struct {
	segment *segmentState
	entries []*queuedRecord
	opens   uint64        // number of entries that record a new connection
	states  *stateChanges // may be nil
	message *clusterv1.JournalBatch
}

// errFenced indicates that another node has locked this node's segment against further
// writes.
var errFenced = errors.New("another node has locked this node's segment of the session journal")

// writeLoop appends the queued records, one batch at a time. After Close is called, it
// writes the remaining records and seals the segment.
func (j *Journal) writeLoop() {
	for j.waitForBatch() {
		j.write(j.writing, j.nextBatch())
	}
	for b := j.nextBatch(); b != nil && j.writing.Err() == nil; b = j.nextBatch() {
		j.write(j.writing, b)
	}
	j.sealOwn()
}

// waitForBatch waits until the next batch is due. It returns false if Close has been
// called.
func (j *Journal) waitForBatch() bool {
	due := time.Now().Add(min(batchInterval, j.cfg.Wait/2)) // leaves time for the write
	pace := time.NewTimer(min(batchLull, time.Until(due)))
	defer pace.Stop()
	for known := 0; j.ctx.Err() == nil; {
		ready := j.countWritable()
		if ready >= journalBatch || ready > 0 && j.hasLoneOpen() {
			return true
		}
		if ready > known {
			known = ready
			pace.Reset(min(batchLull, time.Until(due)))
		}
		select {
		case <-j.ctx.Done():
		case <-j.kick:
		case <-pace.C:
			if ready > 0 {
				return true
			}
			return j.waitForFirstRecord()
		}
	}
	return false
}

// hasLoneOpen reports whether a new connection waits for its record while no other clients are connecting.
func (j *Journal) hasLoneOpen() bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.opens == 1 && time.Since(j.overlappedAt) >= overlapMemory
}

// waitForFirstRecord waits for the first record after an idle period.
func (j *Journal) waitForFirstRecord() bool {
	for j.countWritable() == 0 {
		select {
		case <-j.ctx.Done():
			return false
		case <-j.kick:
		}
	}
	return true
}

// countWritable returns the number of queued items that can be written now.
func (j *Journal) countWritable() int {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.suspended {
		return 0
	}
	if len(j.queue) == 0 {
		return j.pendingExtras()
	}
	if j.segmentFor(j.queue[0]) == nil {
		return 0
	}
	return len(j.queue)
}

// segmentFor returns the segment that a record belongs to, or nil if no segment can accept
// it yet. The caller must hold mu.
func (j *Journal) segmentFor(e *queuedRecord) *segmentState {
	if e.ticket.segment != nil {
		return e.ticket.segment
	}
	if j.current == nil || j.current.sealed {
		return nil
	}
	return j.current
}

// nextBatch builds a batch from the front of the queue. It returns nil if there is nothing
// to write.
func (j *Journal) nextBatch() *batch {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.suspended {
		return nil
	}
	j.dropFenced()
	b := &batch{segment: j.current}
	if len(j.queue) > 0 {
		b.segment = j.segmentFor(j.queue[0])
	} else if j.pendingExtras() == 0 {
		return nil
	}
	if b.segment == nil {
		return nil
	}
	for len(j.queue) > 0 && len(b.entries) < journalBatch && j.segmentFor(j.queue[0]) == b.segment {
		b.add(j.pop())
		j.dropFenced()
	}
	j.inFlight, j.appending = len(b.entries), true
	b.buildMessage(j)
	if b.segment == j.current {
		b.message.Holds, b.message.Breaks = j.holds.takeDue(journalBatch), j.takeBreaks()
		b.message.Corrections, b.message.Members = j.takeCorrections(), j.members.takeDue()
		b.states, b.message.StateChanges = j.states, j.states.list()
	}
	return b
}

// pop removes and returns the first entry of the queue. The caller must hold mu.
func (j *Journal) pop() *queuedRecord {
	e := j.queue[0]
	j.queue[0], e.then = e.then, nil
	if j.queue[0] != nil {
		return e
	}
	j.queue = j.queue[1:]
	if len(j.queue) == 0 {
		j.queue = nil // release the backing array
	}
	return e
}

// dropFenced removes entries from the front of the queue if they cannot be written
// unchanged. If a close record belongs to a segment that another node has locked, the
// record becomes a correction. dropFenced also discards unnecessary entries queued by
// Restore. The caller must hold mu.
func (j *Journal) dropFenced() {
	for len(j.queue) > 0 {
		if j.queue[0].restores && !j.prepareRestore(j.queue[0]) {
			j.pop()
			continue
		}
		if c := j.queue[0].ticket.segment; c == nil || !c.sealed {
			return
		}
		if e := j.queue[0]; e.ticket.segment.discarded && !IsSignIn(e.record) {
			j.reopenFirst()
			return
		}
		if e := j.pop(); !IsSignIn(e.record) { // the record that restores or corrects the connection names its user
			j.addCorrection(e)
			j.count.fenced.Add(1)
		}
	}
}

func (e *queuedRecord) isOpen() bool {
	return e.record.GetKind() == clusterv1.JournalKind_JOURNAL_KIND_OPEN
}

// add appends a record to the batch. If the record opens a connection, add assigns the
// segment's next connection number to that connection.
func (b *batch) add(e *queuedRecord) {
	if e.isOpen() {
		e.ticket.segment = b.segment
		b.opens++
		e.ticket.conn = b.segment.opened + b.opens
		if e.ticket.done != nil {
			noteWait(e.record)
		}
	}
	e.record.Conn = e.ticket.conn
	b.entries = append(b.entries, e)
}

// buildMessage builds the protobuf message for the batch.
func (b *batch) buildMessage(j *Journal) *batch {
	c := b.segment
	b.message = &clusterv1.JournalBatch{
		Node:        j.node,
		Incarnation: c.incarnation,
		Number:      c.number + 1,
		TimeMs:      time.Now().UnixMilli(),
		Opened:      c.opened + b.opens,
		Closed:      c.closed + uint64(len(b.entries)) - b.opens,
		State:       clusterv1.JournalState_JOURNAL_STATE_OPEN,
		Writer:      j.node,
		Nonce:       j.nonce,
	}
	for _, e := range b.entries {
		if IsSignIn(e.record) {
			b.message.SignIns = append(b.message.SignIns, e.record)
			b.message.Closed--
			continue
		}
		b.message.Records = append(b.message.Records, e.record)
	}
	return b
}

// write appends a batch to the journal. It retries until it succeeds, another node locks
// the segment, or ctx is done.
func (j *Journal) write(ctx context.Context, b *batch) {
	if b == nil {
		return
	}
	for wait := journalBackoff.First; ; wait = journalBackoff.Next(wait) {
		if j.isDiscarded(b.segment) {
			j.requeue(b)
			return
		}
		err := j.appendOwn(ctx, b.segment, b.message)
		switch {
		case err == nil:
			j.finishBatch(b)
			return
		case errors.Is(err, errFenced):
			j.handleFenced(b)
			return
		}
		j.count.retries.Add(1)
		j.setProblem(err)
		if !j.backOff(ctx, wait) {
			j.requeue(b)
			return
		}
	}
}

// backOff waits for d, or until there is a sign that the stream works again. It returns
// false if ctx is done.
func (j *Journal) backOff(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-j.retryKick:
	case <-timer.C:
	}
	return true
}

// appendOwn appends a batch to one of this node's segments. It is idempotent, so it can be
// retried with the same message.
func (j *Journal) appendOwn(ctx context.Context, c *segmentState, m *clusterv1.JournalBatch) error {
	seq, err := j.append(ctx, c.subject, c.seq, m)
	if errors.Is(err, errConflict) {
		seq, err = j.resolveConflict(ctx, c, m)
	}
	if err != nil {
		return err
	}
	if c.missing > 0 { // a quorum accepted the append, which confirms that the missing batches are lost
		j.log.Error("the journal stream lost records written by this node; a NATS server may have lost power",
			"stream", j.stream, "batches", c.missing)
	}
	c.seq, c.number, c.opened, c.closed, c.missing = seq, m.GetNumber(), m.GetOpened(), m.GetClosed(), 0
	return nil
}

// resolveConflict determines why a segment does not end with this node's most recent batch.
// If the stream is missing batches, writing continues after the last batch in the stream.
// The missing batches may still exist, because a NATS server that was paused may wrongly
// act as the leader. The next append shows whether they were really lost.
func (j *Journal) resolveConflict(ctx context.Context, c *segmentState, m *clusterv1.JournalBatch) (uint64, error) {
	last, err := j.lastBatch(ctx, c.subject)
	if err != nil {
		return 0, err
	}
	switch {
	case last == nil:
		c.seq, c.missing = 0, c.number
	case last.batch.GetNonce() != j.nonce:
		return 0, errFenced
	case last.batch.GetNumber() == m.GetNumber():
		c.missing = 0
		return last.seq, nil // an earlier attempt succeeded, but its acknowledgement was lost
	default:
		c.seq, c.missing = last.seq, c.number-min(c.number, last.batch.GetNumber())
	}
	return 0, errConflict
}

// errConflict indicates that a subject's last sequence number differs from the expected
// value.
var errConflict = errors.New("the last record in this node's journal segment has an unexpected sequence number")

// JetStream API error codes, from errors.json in nats-server.
const (
	apiWrongLast     = 10071 // wrong last sequence
	apiWrongLastFast = 10164 // same as apiWrongLast, but the error omits the actual sequence number

	apiDuplicatePending = 10158 // a message with the same ID is being replicated
)

// isWrongLast reports whether err is a JetStream "wrong last sequence" error.
func isWrongLast(err error) bool {
	return streams.HasCode(err, apiWrongLast) || streams.HasCode(err, apiWrongLastFast)
}

// append writes one batch, provided that seq is the last sequence number on the subject.
// Otherwise it returns errConflict.
func (j *Journal) append(ctx context.Context, subject string, seq uint64, m *clusterv1.JournalBatch) (uint64, error) {
	data, err := proto.Marshal(m)
	if err != nil {
		return 0, fmt.Errorf("journal: %w", err)
	}
	if !j.link.IsConnected() {
		return 0, status.ErrDown
	}
	ctx, cancel := context.WithTimeout(ctx, journalTimeout)
	defer cancel()
	var ack *jetstream.PubAck
	publish := func(header nats.Header) error {
		return j.term.Ask(ctx, func(ctx context.Context) (err error) {
			ack, err = j.api.PublishMsg(ctx, &nats.Msg{Subject: subject, Header: header, Data: data},
				jetstream.WithExpectStream(j.stream), jetstream.WithExpectLastSequencePerSubject(seq),
				jetstream.WithRetryAttempts(0))
			return err
		})
	}
	err = publish(nats.Header{jetstream.MsgIDHeader: {fmt.Sprintf("%s/%s/%d", subject, m.GetNonce(), m.GetNumber())}})
	if streams.HasCode(err, apiDuplicatePending) {
		// A leader that was paused can keep refusing the ID of a write that it has lost. The expected sequence
		// number is enough to prevent a duplicate.
		err = publish(nil)
	}
	switch {
	case err == nil:
		j.count.batches.Add(1)
		return ack.Sequence, nil
	case isWrongLast(err):
		return 0, errConflict
	case errors.Is(err, jetstream.ErrNoStreamResponse):
		j.stopWaiting()
		wakeup.Send(j.checkKick)
		return 0, fmt.Errorf("stream %s is not available yet; waiting for the leader node to create it", j.stream)
	}
	return 0, streams.ExplainError(err)
}

// finishBatch is called after a batch has been written. It notifies the connections that
// were waiting for the batch, and sends the corresponding session events.
func (j *Journal) finishBatch(b *batch) {
	j.count.records.Add(uint64(len(b.entries)))
	j.mu.Lock()
	j.opens, j.inFlight, j.appending, j.skipWait = j.opens-int(b.opens), 0, false, false
	if b.states != nil && b.states == j.states {
		close(b.states.written)
		j.states = nil
	}
	j.mu.Unlock()
	for _, e := range b.entries {
		if e.isOpen() {
			j.releaseTicket(e.ticket)
		}
	}
	j.sendEvents(b.message)
}

// requeue puts the contents of a batch back at the front of the queue.
func (j *Journal) requeue(b *batch) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, e := range b.entries {
		if e.isOpen() {
			e.ticket.segment, e.ticket.conn = nil, 0
		}
	}
	j.queue, j.inFlight, j.appending = append(b.entries, j.queue...), 0, false
	j.corrections = append(b.message.GetCorrections(), j.corrections...)
	if b.segment == j.current {
		j.holds.undoTakeDue(b.message.GetHolds())
		j.members.undoTakeDue(b.message.GetMembers())
		j.breaks = append(b.message.GetBreaks(), j.breaks...)
	}
}

// handleFenced abandons a segment that another node has locked. The other node records the
// segment's connections as closed. The open records in batch b were never written, so they
// go into the next segment.
func (j *Journal) handleFenced(b *batch) {
	j.mu.Lock()
	b.segment.sealed = true
	j.mu.Unlock()
	j.requeue(b)
	j.log.Warn("other nodes recorded this node's connections as lost; the journal will be corrected after this node rejoins the cluster",
		"node", j.node, "incarnation", b.segment.incarnation)
	if j.cfg.OnFenced != nil {
		j.cfg.OnFenced(b.segment.incarnation)
	}
}

// sealOwn seals this node's segment at shutdown, provided that all of its connections have
// been closed.
func (j *Journal) sealOwn() {
	j.mu.Lock()
	c := j.current
	whole := c != nil && !c.sealed && !j.suspended && len(j.queue) == 0
	j.mu.Unlock()
	if !whole || c.opened != c.closed || c.number == 0 {
		return
	}
	b := (&batch{segment: c}).buildMessage(j)
	b.message.State = clusterv1.JournalState_JOURNAL_STATE_SEALED
	j.write(j.writing, b)
}
