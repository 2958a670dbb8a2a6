package state

import (
	"errors"
	"maps"
	"slices"
	"time"

	"hawser/cluster/fabric/streams"
)

// sweepEvery is the interval at which the leader node looks for abandoned channels.
const sweepEvery = time.Minute

// A sweeper reads each record of a stream once, when the record has reached the end of the
// retention. If it is still the last record of its channel, the channel is abandoned.
type sweeper struct {
	epoch  string
	after  uint64    // sequence number of the last record that has been examined
	scanAt time.Time // when sweepRelocated is due
}

func (s *Store) sweepLoop(g *group) {
	ticker := time.NewTicker(sweepEvery)
	defer ticker.Stop()
	var w sweeper
	var surveyFrom time.Time
	for {
		select {
		case <-s.ctx.Done():
			return
		case <-ticker.C:
		}
		if !s.cfg.IsLeader() {
			continue
		}
		s.sweepNow(g, &w)
		if began := time.Now(); g.stream.StateUsage() > surveyUsage && !began.Before(surveyFrom) {
			s.logSurvey(g)
			surveyFrom = began.Add(max(surveyEvery, surveyPause*time.Since(began)))
		}
	}
}

func (s *Store) sweepNow(g *group, w *sweeper) {
	now, age := time.Now(), g.stream.Class.MaxAge()
	err := s.sweep(g, w, now.Add(-age))
	if err == nil && g.stream.End() > minTombstones && !now.Before(w.scanAt) { // a shorter stream has never been relocated
		if err = s.sweepRelocated(g, now.Add(-age)); err == nil {
			w.scanAt = now.Add(age / scansPerAge)
		}
	}
	if err == nil {
		err = s.relocateQuiet(g, minTombstones)
	}
	if err != nil {
		s.count.failures.Add(1)
		s.cfg.Log.Debug("abandoned state channels will be reclaimed later", "stream", g.stream.Name, "err", err)
	}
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
		page := s.fetchPage(g.stream, streams.Query{Seq: w.after + 1, NextFor: g.stored + ">"})
		last, end := map[string]uint64{}, w.after
		for _, m := range page {
			if stored, err := time.Parse(time.RFC3339Nano, m.Time); err != nil || !stored.Before(before) {
				break
			}
			last[m.Subject], end = m.Seq, m.Seq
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
	} else if errors.Is(err, errConflict) {
		return nil
	}
	return err
}
