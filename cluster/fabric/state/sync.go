package state

import (
	"cmp"
	"errors"
	"math"
	"slices"

	"hawser/cluster/fabric/history"
)

var (
	errRewound = errors.New("the stream has lost records")
	errBehind  = errors.New("the stream changed while it was read")
)

// sync brings the copy up to the channel's last record, according to the stream's leader.
func (c *channel) sync() error {
	s, stream := c.store, c.group.stream
	if c.log == nil && !c.hasMemory(c.largestShare()) {
		return errMemoryFull
	}
	if err := c.subscribe(); err != nil {
		return err
	}
	epoch, err := s.fetchEpoch(stream)
	if err != nil {
		return err
	}
	last, err := s.fetchLast(stream, c.subject, c.log == nil || epoch != c.epoch)
	switch {
	case err != nil:
	case c.log == nil || epoch != c.epoch:
		err = c.load(epoch, last)
	case c.log.isContradictedBy(last) || last != nil && last.seq > c.log.seq && last.StreamCreated != c.created:
		err = c.handleContradiction()
	default:
		err = c.catchUp(last)
	}
	if err != nil {
		return err
	}
	c.stale = false
	c.markVerified()
	c.postponeCheck()
	return nil
}

func (c *channel) subscribe() (err error) {
	if c.subscription == nil {
		c.subscription, err = c.store.Link.Connection.ChanSubscribe(c.live, c.store.received)
	}
	return err
}

// largestShare returns the largest part of the limits that any waiting request may use.
func (c *channel) largestShare() (share float64) {
	for _, r := range slices.Concat(c.reads, c.writes) {
		share = max(share, r.share())
	}
	return share
}

func (c *channel) hasMemory(share float64) bool {
	c.store.mu.Lock()
	defer c.store.mu.Unlock()
	return c.store.memory.hasRoom(c.tenant, 0, share)
}

// load replaces the copy with the log up to last, which is nil if the log is empty.
func (c *channel) load(epoch string, last *record) error {
	s, stream := c.store, c.group.stream
	current, created := stream.Current()
	l, foreign, err := s.readLog(stream, c.subject, last, created.UnixNano())
	if err == nil && foreign { // the stream has been recreated, or restored from a backup
		current, _, err = s.checkStream(stream)
	}
	switch {
	case err != nil:
		return err
	case current != epoch:
		return errBehind
	}
	s.count.loads.Add(1)
	c.created = created.UnixNano()
	c.replace(l, epoch)
	return nil
}

// readLog returns the log up to last. It also reports whether any record was written for a
// stream with a different creation time.
func (s *Store) readLog(stream *history.Stream, subject string, last *record, created int64) (l *channelLog, foreign bool, err error) {
	l = emptyLog()
	if last == nil {
		return l, false, nil
	}
	// The previous writer and number are ignored, so that all nodes can load a log to which a
	// node has written before it noticed that the stream had lost records.
	follows := func(r *record) bool { return r.Snapshot != nil || l.seq > 0 && r.PreviousSeq == l.seq }
	err = s.readRecords(stream, subject, 0, last, follows, func(r *record) {
		foreign = foreign || r.StreamCreated != created
		if r.Snapshot != nil {
			l = newLog(r)
		} else {
			l.apply(r)
		}
	})
	return l, foreign, err
}

// catchUp applies the records that the copy lacks.
func (c *channel) catchUp(last *record) error {
	if last == nil {
		return nil
	}
	follows := func(r *record) bool {
		return r.StreamCreated == c.created && (r.Snapshot != nil || c.log.isFollowedBy(r))
	}
	err := c.store.readRecords(c.group.stream, c.subject, c.log.seq, last, follows, c.apply)
	if !errors.Is(err, errDamaged) {
		return err
	}
	// If the log is intact, the copy contains records that the stream has lost.
	if _, _, err := c.store.readLog(c.group.stream, c.subject, last, c.created); err != nil {
		return err
	}
	c.group.stream.ReportLoss(c.epoch)
	return errRewound
}

// readRecords passes the records after a sequence number to apply, at least up to last. It
// reads from any replica, and turns to the leader if the replica fails, is behind or has no record that
// follows. It returns errDamaged if none of the leader's records follows either.
//
// Invariant: a leader has applied every record of a copy. A follower can be far ahead of a busy leader, so its
// records after last are ignored.
func (s *Store) readRecords(stream *history.Stream, subject string, after uint64, last *record, follows func(*record) bool, apply func(*record)) error {
	// advance returns nil once it has applied a record.
	advance := func(fetch pageSource, limit uint64) error {
		from, failure := after, errBehind
		// After a crash, nats-server can restore records that a base has replaced (see "Faults of
		// nats-server" in ../embedded/INTERNALS.md). They are skipped, because that base follows any log.
		for seen := after; after == from && seen < last.seq; {
			page, err := fetch(stream, subject, seen)
			if err != nil || len(page) == 0 {
				return cmp.Or(err, failure)
			}
			for i := range page {
				if r, err := decodeMessage(&page[i]); err == nil && r.seq <= limit && follows(r) {
					apply(r)
					after = r.seq
				}
			}
			seen, failure = page[len(page)-1].Seq, errDamaged
		}
		if after == from {
			return errDamaged
		}
		return nil
	}
	for after < last.seq {
		if follows(last) {
			apply(last)
			return nil
		}
		if advance(s.fetchPage, last.seq) == nil {
			continue
		}
		if err := advance(s.fetchLeaderPage, math.MaxUint64); err != nil {
			return err
		}
	}
	return nil
}

// handleContradiction finds out why the stream lacks the copy's last record, or has a record
// that was written for another stream. The stream may have been recreated or may have lost
// records, or the channel was purged and its floor has been dropped.
func (c *channel) handleContradiction() error {
	s, stream := c.store, c.group.stream
	epoch, end, err := s.checkStream(stream)
	if err != nil {
		return err
	}
	last, err := s.fetchLast(stream, c.subject, true)
	switch {
	case err != nil:
		return err
	case epoch != c.epoch:
		return c.load(epoch, last)
	case !c.log.isContradictedBy(last):
		return c.catchUp(last)
	case last == nil && end >= c.log.seq:
		return c.load(epoch, nil)
	case (last == nil || last.seq < c.log.seq) && !stream.MayHaveLost(c.log.stored):
		return errBehind // a former leader has responded
	}
	stream.ReportLoss(epoch)
	return errRewound
}
