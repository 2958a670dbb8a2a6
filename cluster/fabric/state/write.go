package state

import (
	"errors"
	"time"

	"google.golang.org/protobuf/proto"

	"hawser/cluster/fabric/status"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/statemap"
	statev1 "hawser/proto/support/statemap/v1"
)

const (
	maxBatch = 1024 // requests per record
	// syncTimeout limits the wait for the disk. It is below the 10 s for which clients wait for a command.
	syncTimeout = 7 * time.Second
	// compactionPause is how long a node does not try to compact a log after NATS has refused
	// the snapshot as too large.
	compactionPause = 10 * time.Second
	// maxRewriteAge is half of the default retention of release 0.7.0. A watched channel is rewritten at this age even
	// if its rule retains it longer, because the leader may run that release.
	maxRewriteAge = 360 * time.Hour
)

// An attempt is a record and the results that its requests have if the record is stored.
// The requests are the first len(results) of channel.writes.
type attempt struct {
	record  *statev1.Record
	epoch   string
	results []error
	renews  bool
	unknown bool // the record may have been stored without an acknowledgement
}

// write sends one record, if there is something to write and it is this node's turn.
func (c *channel) write(now time.Time) error {
	owners := c.ownersToRenew(now)
	needsTurn := len(c.writes)+len(owners) > 0 // any node can do the other work
	if !needsTurn {
		c.withdrawClaim()
		if !c.hasDeadlineBy(now) && !c.wantsCompaction(now) {
			return nil
		}
	}
	c.holdUntil = c.joiner.holdUntil(c.writes, now)
	if !c.holdUntil.IsZero() {
		return nil
	}
	c.holdUntil = c.waitForTurn(now, needsTurn)
	if !c.holdUntil.IsZero() || c.stale {
		return nil
	}
	s := c.store
	if c.needsCompaction(now) {
		return c.send(&attempt{record: c.log.next(s.writer, s.numbers.Add(1), nil, true), epoch: c.epoch})
	}
	plan, a := c.plan(now, owners)
	if !plan.IsEmpty() {
		a.record = c.log.next(s.writer, s.numbers.Add(1), plan.Changes(), false)
		if plan.ChangesSharedKeys() {
			a.record.SharedSeq = nil
		}
		return c.send(a)
	}
	// Without a write, nothing shows that the results were derived from the current state.
	if n := len(a.results); n > 0 && !c.writes[n-1].verified {
		c.stale = true
		return nil
	}
	c.finishAttempt(a, c.position())
	return nil
}

// needsCompaction reports whether the next record must be a base. A watched channel is also
// rewritten before its retention ends.
func (c *channel) needsCompaction(now time.Time) bool {
	long := c.log.isLong(slackBytes)
	if c.group.stream.BytesUsed() > clientShare {
		// The logs of clients must not grow into the share of the backends.
		long = c.log.isLong(0) || c.log.exceedsBase()
	}
	if now.Before(c.compactFrom) {
		return false
	}
	return long || c.isAging(now)
}

// wantsCompaction reports whether this node compacts the log although it has nothing else to
// write. That is the task of the last writer, so that deletions free space at once.
func (c *channel) wantsCompaction(now time.Time) bool {
	isResponsible := c.log.writer == c.store.writer || c.isAging(now)
	return isResponsible && c.needsCompaction(now)
}

func (c *channel) isAging(now time.Time) bool {
	return c.watched && c.log.keys.Len() > 0 &&
		now.Sub(c.log.written) > min(c.group.stream.Class().MaxAge()/2, maxRewriteAge)
}

// plan checks the waiting requests against the copy. A conditional update gets a plan of its
// own.
func (c *channel) plan(now time.Time, owners []string) (*statemap.Plan, *attempt) {
	lease := c.group.stream.Class().StateLease
	var noData error
	if c.store.cfg.IsPaused(c.group.stream.Name) {
		noData = status.ErrDiskShare
	}
	plan := c.log.keys.Plan(statemap.Options{
		Epoch:        c.epoch,
		NoData:       noData,
		NowMs:        now.UnixMilli(),
		LeaseMs:      lease.Milliseconds(),
		MaxBytes:     c.store.maxStateBytes(),
		NoGrowth:     c.checkRoom(backendShare, errStorageFull),
		NoClientData: c.checkRoom(clientShare, errClientsFull),
	})
	a := &attempt{epoch: c.epoch}
	startsWithConditional := len(c.writes) > 0 && c.writes[0].update.GetIfPosition() != nil
	if startsWithConditional && len(owners) == 0 && !c.hasDeadlineBy(c.writes[0].arrived) {
		a.results = []error{plan.Add(c.writes[0].update, c.writes[0].writer)}
		return plan, a
	}
	for _, session := range owners {
		plan.Renew(session, now.Add(lease-lease/renewalsPerLease).UnixMilli())
	}
	a.renews = len(owners) > 0
	plan.Expire(!now.Before(c.leasesFrom))
	for _, r := range c.writes[:min(len(c.writes), maxBatch)] {
		var err error
		switch {
		case r.kind == kindPurge || r.update.GetIfPosition() != nil:
			return plan, a
		case r.kind == kindRelease:
			err = plan.Release(r.writer.Session)
		default:
			err = plan.Add(r.update, r.writer)
		}
		if errors.Is(err, statemap.ErrPlanFull) {
			break
		}
		a.results = append(a.results, err)
	}
	return plan, a
}

// checkRoom returns nil if the given share of the storage and of the memory has room for more
// data. It returns full if the storage has none.
func (c *channel) checkRoom(share float64, full error) error {
	stream := c.group.stream
	isNewChannel := c.log.seq == 0 || c.log.purged
	switch {
	case stream.BytesUsed() > share, isNewChannel && stream.ChannelsUsed() >= share:
		stream.ScheduleCheck()
		return full
	case !c.hasMemory(share):
		return errMemoryFull
	}
	return nil
}

// send sends a record that follows the copy, and handles the response.
func (c *channel) send(a *attempt) error {
	s := c.store
	if a.record.PreviousSeq == 0 { // a recreated stream would accept this record too
		epoch, _, err := s.checkStream(c.group.stream)
		if err != nil || epoch != a.epoch {
			c.stale = true
			return err
		}
	}
	a.record.StreamCreated = c.created
	data, err := proto.Marshal(a.record)
	if err != nil { // a user ID or a session ID is not UTF-8
		c.attempt = a
		c.failAttempt(errUnavailable)
		return err
	}
	seq, err := s.publish(c.group.stream, c.subject, data, a.record, &a.record.PreviousSeq)
	c.attempt = nil
	isRejected := errors.Is(err, errConflict) || errors.Is(err, errRefused)
	switch {
	case err == nil:
		return c.handleStored(a, seq, data)
	case a.unknown || !isRejected:
		a.unknown = true
		if len(a.results) > 0 { // other records are harmless if they are repeated
			c.attempt = a
		}
		return err
	case errors.Is(err, errConflict):
		s.count.conflicts.Add(1)
		c.turns.lostAt, c.turns.lost = c.log.seq, true
		return nil
	case len(a.record.Changes) == 0:
		c.compactFrom = time.Now().Add(compactionPause)
		return nil
	}
	c.attempt = a
	c.failAttempt(errStorageFull)
	return err
}

func (c *channel) handleStored(a *attempt, seq uint64, data []byte) error {
	r, err := decodeRecord(seq, time.Now(), data) // the copy must not share memory with the callers
	if err != nil {
		return err
	}
	if seq <= c.log.seq { // the stream has reused a sequence number, so the next sync starts a new epoch
		c.attempt = a
		c.failAttempt(errUnknown)
		return errRewound
	}
	c.apply(r)
	c.markVerified()
	if len(r.Changes) == 0 {
		c.store.count.compactions.Add(1)
		return nil
	}
	c.store.count.writes.Add(1)
	c.turns.own = claim{}
	c.finishAttempt(a, c.position())
	return nil
}

// resolveAttempt determines the outcome of an attempt after a sync. While the log has not
// changed, the record may still be on its way, so only the same record is sent again. NATS
// stores at most one of them, because both expect the same previous record.
func (c *channel) resolveAttempt() error {
	a, receipt := c.attempt, c.log.receipts[c.store.writer]
	switch {
	case receipt.GetNumber() == a.record.Number:
		c.attempt, c.turns.own = nil, claim{}
		c.store.count.writes.Add(1)
		c.finishAttempt(a, &clientv1.Position{Incarnation: c.epoch, Seq: receipt.Version})
	case a.epoch != c.epoch || c.log.receiptsAfter > a.record.PreviousSeq || c.log.seq < a.record.PreviousSeq:
		c.failAttempt(errUnknown)
	case c.log.seq == a.record.PreviousSeq:
		return c.send(a)
	default:
		c.attempt = nil // another record took its place, so the requests are planned again
	}
	return nil
}

func (c *channel) finishAttempt(a *attempt, p *clientv1.Position) {
	now := time.Now()
	if a.renews {
		c.postponeRenewal(now)
	}
	c.joiner.recordWrite(c.writes[:len(a.results)], now)
	if len(a.results) > 0 && (!c.confirmWrite() || c.syncIfNeeded(a) != nil) {
		c.attempt = a
		c.failAttempt(errUnknown)
		return
	}
	for _, err := range a.results {
		c.finish(shift(&c.writes), p, err)
	}
}

// syncIfNeeded makes an attempt survive a power loss if no other replica has it. Ephemeral keys and the tokens of a
// streamed answer do not wait for the disk. An attempt without a record may repeat an update whose sync has failed.
func (c *channel) syncIfNeeded(a *attempt) error {
	changesNoSharedKey := a.record != nil && a.record.SharedSeq != nil
	if changesNoSharedKey || areAppends(c.writes[:len(a.results)]) {
		return nil
	}
	return c.store.syncSoleReplica(c.group.stream)
}

func (c *channel) failAttempt(err error) {
	for range c.attempt.results {
		c.finish(shift(&c.writes), nil, err)
	}
	c.attempt = nil
}

// purge stores the purge that is first in line. It needs no copy and is not retried, because
// a repeated purge could delete later updates.
func (c *channel) purge() error {
	s := c.store
	if _, _, err := s.checkStream(c.group.stream); err != nil { // a recreated stream would accept the purge too
		return err
	}
	err := s.publishPurge(c.group.stream, c.subject, nil)
	if errors.Is(err, errRefused) { // even the reserve of the stream is used up
		err = c.purgeInFullStream()
	}
	r := shift(&c.writes)
	isConfirmed := false
	if err == nil {
		isConfirmed = c.confirmWrite()
	}
	switch {
	case isConfirmed:
		c.stale = true
		c.finish(r, nil, nil)
	case errors.Is(err, errRefused):
		c.finish(r, nil, errStorageFull)
	default:
		c.finish(r, nil, errUnknown)
	}
	return err
}

// purgeInFullStream makes room for a purge by removing the channel's records, unless they are an earlier purge.
func (c *channel) purgeInFullStream() error {
	s, stream := c.store, c.group.stream
	if last, err := s.fetchLast(stream, c.subject, true); err == nil && last != nil && last.Purge {
		return nil
	} else if err != nil && !errors.Is(err, errDamaged) {
		return err
	}
	if err := s.removeRecords(stream, c.subject, 0); err != nil {
		return err
	}
	return s.publishPurge(stream, c.subject, nil)
}
