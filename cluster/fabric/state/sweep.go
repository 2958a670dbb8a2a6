package state

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"time"

	"hawser/cluster/fabric/history"
	"hawser/proto/support/channelrule"
	"hawser/proto/support/ticks"
)

// sweepEvery is the interval at which the leader node looks for abandoned channels.
const sweepEvery = time.Minute

// floorTime is how long one sweep of a stream relocates and drops floors. The next sweep continues.
const floorTime = sweepEvery * 3 / 4

// A sweeper reads each record of a stream once, when the record has reached the end of the
// retention. If it is still the last record of its channel, the channel is abandoned.
type sweeper struct {
	epoch    string
	after    uint64    // sequence number of the last record that has been examined
	scanAt   time.Time // when sweepRelocated is due
	surveyAt time.Time // when logSurvey may run again
	floors   floorList
}

// sweepLoop sweeps the state streams among those that "list" returns, while this node is the leader.
func (s *Store) sweepLoop(list func() []*history.Stream) {
	sweepers := map[*history.Stream]*sweeper{}
	for range ticks.Each(s.ctx, sweepEvery) {
		last := sweepers
		sweepers = map[*history.Stream]*sweeper{}
		for _, stream := range list() {
			if !stream.Class().IsState() || s.ctx.Err() != nil {
				continue
			}
			if !s.cfg.IsLeader() {
				if stream.Name == stream.SharedName() && stream.SubjectsUsed() >= floorShare {
					_, _, _ = s.fetchStreamFloor(stream) // after a failure, Stats uses the previous count of floors
				}
				continue
			}
			g, w := newGroup(stream), cmp.Or(last[stream], new(sweeper))
			sweepers[stream] = w
			s.sweepAt(g, w, time.Now())
			began := time.Now()
			if stream.Name == stream.SharedName() && stream.StateUsage() > nearlyFull && !began.Before(w.surveyAt) {
				pause := surveyEvery
				if err := s.logSurvey(g); err != nil {
					pause = 0
					s.count.failures.Add(1)
					s.cfg.Log.Debug("a nearly full state stream will be surveyed later", "stream", stream.Name, "err", err)
				}
				w.surveyAt = began.Add(max(pause, surveyPause*time.Since(began)))
			}
		}
	}
}

func (s *Store) sweepAt(g *group, w *sweeper, now time.Time) {
	err := s.reclaimExpired(g, w, now)
	if err == nil {
		err = s.relocateQuiet(g, minTombstones)
	}
	ctx, cancel := context.WithTimeout(s.ctx, floorTime)
	defer cancel()
	if err = errors.Join(err, s.sweepFloors(ctx, g, &w.floors, floorShare)); err != nil {
		s.count.failures.Add(1)
		s.cfg.Log.Debug("a state stream will be swept again later", "stream", g.stream.Name, "err", err)
	}
}

// reclaimExpired purges the channels that have been unused for the retention of their rule.
func (s *Store) reclaimExpired(g *group, w *sweeper, now time.Time) error {
	age := g.stream.Class().MaxAge()
	if age == channelrule.Forever {
		return nil
	}
	err := s.sweep(g, w, now.Add(-age))
	if err == nil && !now.Before(w.scanAt) {
		if err = s.sweepRelocated(g, now.Add(-age)); err == nil {
			w.scanAt = now.Add(age / scansPerAge)
		}
	}
	return err
}

// sweep purges the channels whose last record was stored before the given time.
func (s *Store) sweep(g *group, w *sweeper, before time.Time) error {
	epoch, err := s.fetchEpoch(g.stream)
	if err != nil {
		return err
	}
	if epoch != w.epoch {
		*w = sweeper{epoch: epoch}
	}
	for {
		page, err := s.fetchPage(g.stream, g.stored+">", w.after)
		if err != nil {
			return err
		}
		last, end := map[string]uint64{}, w.after
		for _, m := range page {
			if stored, err := time.Parse(time.RFC3339Nano, m.Time); err != nil || !stored.Before(before) {
				break
			}
			if last[m.Subject], end = m.Seq, m.Seq; decodePurge(&m) != nil {
				delete(last, m.Subject)
			}
		}
		if end == w.after {
			return nil
		}
		for _, subject := range slices.Sorted(maps.Keys(last)) {
			if err := s.reclaim(g, subject, last[subject]); err != nil {
				return err
			}
		}
		w.after = end
	}
}

// reclaim purges a channel unless it has a record after the given one.
func (s *Store) reclaim(g *group, subject string, last uint64) error {
	err := s.publishPurge(g.stream, subject, &last)
	if err == nil {
		s.count.reclaimed.Add(1)
		tenant, channel := splitSubject(subject[len(g.stored):])
		const message = "state channel deleted because it was unused for longer than state_age"
		s.cfg.Log.Event(slog.LevelInfo, message, message,
			"tenant", tenant, "channel", channel, "state_age", g.stream.Class().MaxAge().String())
	} else if errors.Is(err, errConflict) {
		return nil
	}
	return err
}
