//go:build slow

package clustered

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	appv1 "hawser/proto/app/v1"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/ticks"
)

// This file checks that a read which begins after a purge has succeeded never returns the purged data.

const (
	// purgedChannels is the number of channels of each kind that are written and purged during the incidents.
	purgedChannels = 3
	// dormantPadding makes the dormant state channels fill the oldest block of their stream.
	dormantPadding = 6 << 10
)

// fillDormant writes to the dormant channels. Two of them are purged before each incident, and are never written again.
func (r *storageRun) fillDormant(ctx context.Context) error {
	for _, c := range r.record.dormant {
		count, padding := keptLimit, 0
		if c.kind == stateKind {
			count, padding = 1, dormantPadding
		}
		for range count {
			if err := r.write(ctx, r.nodes[0], padding, c); err != nil {
				return err
			}
		}
	}
	return nil
}

// purgeDormant purges the dormant channels of the incident with the given index.
func (r *storageRun) purgeDormant(ctx context.Context, index int, rng *rand.Rand) error {
	for _, c := range r.record.dormant[2*index:][:2] {
		if err := eventually(ctx, func(ctx context.Context) error { return r.purge(ctx, r.pickNode(rng), c) }); err != nil {
			return fmt.Errorf("purging %s: %w", c.name, err)
		}
	}
	return nil
}

// drawPurge returns a task that purges a channel, and then reads it at once on any node, even one that has failed.
func (r *storageRun) drawPurge(rng *rand.Rand) func(context.Context) {
	m, reader, c, page := r.pickNode(rng), pick(rng, r.nodes), pick(rng, r.record.purged), drawPage(rng)
	return func(ctx context.Context) {
		if err := r.purge(ctx, m, c); err != nil {
			r.log.Info("a purge failed", "node", m.id, "channel", c.name, "err", err)
		}
		_, _ = r.read(ctx, reader, c, page) // a fault may make the read fail
	}
}

// drawPage prefers short pages, which end before they reach the record of a purge.
func drawPage(rng *rand.Rand) *appv1.HistoryRequest {
	return &appv1.HistoryRequest{Newest: rng.IntN(3) == 0, Limit: pick(rng, []uint32{1, 1, 100})}
}

// purge sends one call, which is never repeated.
func (r *storageRun) purge(ctx context.Context, m *member, c *channel) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	writes := r.record.begin([]*channel{c}, 0)
	if len(writes) == 0 {
		return errors.New("the channel is busy")
	}
	err := r.api(m).Call(ctx, "purge", &appv1.PurgeRequest{Channel: c.name}, nil)
	r.record.endPurge(writes[0], err == nil)
	return err
}

func (r *record) endPurge(w *write, isConfirmed bool) {
	defer r.lock()()
	w.isPurge, w.ended = true, time.Now()
	if !isConfirmed {
		r.counts.Failed++
		return
	}
	if r.markConfirmed(w); w.isDurable {
		w.channel.lastPurge = w
		r.counts.Purges++
	}
}

// read reads the keys of a state channel or a page of history, as a backend does. It checks and returns their writes.
func (r *storageRun) read(ctx context.Context, m *member, c *channel, page *appv1.HistoryRequest) ([]*write, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	unlock := r.record.lock()
	purge := c.lastPurge
	unlock()
	var state appv1.StateResponse
	var history appv1.HistoryResponse
	var err error
	if c.kind == stateKind {
		err = r.api(m).Call(ctx, "state", &appv1.StateRequest{Channel: c.name}, &state)
	} else {
		page.Channel = c.name
		err = r.api(m).Call(ctx, "history", page, &history)
	}
	if err != nil {
		return nil, err
	}
	defer r.record.lock()()
	if purge != nil {
		r.record.counts.ReadsAfterPurge++
	}
	var found []*write
	for _, entry := range state.Entries {
		found = append(found, c.findWrite(entry.Data))
	}
	for _, p := range history.Publications {
		found = append(found, c.findWrite(p.Data))
	}
	for _, w := range found {
		r.record.checkNotPurged(fmt.Sprintf("a backend that reads %s on %s", c.name, m.id), w, purge)
	}
	return found, nil
}

// checkNotPurged checks a write that a reader has received. The purge, if any, had succeeded when the read began. An
// unconfirmed write may have been stored after it. The caller holds r.mu.
func (r *record) checkNotPurged(reader any, w, purge *write) {
	switch {
	case w == nil:
		r.ledger.Report("purge", "%v receives data that was never written there", reader)
	case purge != nil && w.isConfirmed && w.index < purge.index:
		r.ledger.Report("purge", "%v receives %v, although a purge succeeded at %s",
			reader, w, purge.ended.Format(timeFormat))
	}
}

// checkPurges reads every purged channel as a backend and as a client. No publisher may be running.
func (r *storageRun) checkPurges(ctx context.Context, rng *rand.Rand) error {
	all := slices.Concat(r.record.purged, r.record.dormant)
	err := r.readEach(ctx, all, func(ctx context.Context, m *member, c *channel) error {
		_, err := r.read(ctx, m, c, &appv1.HistoryRequest{Limit: 1})
		return err
	})
	if err != nil {
		return err
	}
	err = eventually(ctx, func(context.Context) error {
		return r.visit(ctx, pick(rng, r.nodes), r.record.newReturners(all, false), func() error { return nil })
	})
	if err != nil {
		return fmt.Errorf("subscribing to the purged channels: %w", err)
	}
	return nil
}

// awaitPurges keeps an idle connection to a node until ctx is done, and subscribes to a channel as soon as it has
// been purged. A node that is frozen finds these commands when it continues, before it has caught up.
func (r *storageRun) awaitPurges(ctx context.Context, m *member) {
	for ticks.Sleep(ctx, pollInterval/5) {
		if r.holdsClients.Load() || !m.isServing() {
			continue
		}
		cursors := r.record.newReturners(r.record.purged, true)
		_ = r.follow(ctx, m, cursors, func(*connection) bool { // a fault may end the connection
			defer r.record.lock()()
			return slices.ContainsFunc(cursors, func(c *cursor) bool {
				return c.isSubscribed && time.Since(c.since) >= pollInterval
			})
		})
	}
}

// newReturners returns a cursor for each channel. A third of them are new subscribers, and the others resume from one
// of the channel's latest writes. If awaitsPurge is true, a cursor subscribes only after the channel's next purge.
func (r *record) newReturners(channels []*channel, awaitsPurge bool) (cursors []*cursor) {
	defer r.lock()()
	for _, c := range channels {
		next := &cursor{channel: c, purge: c.lastPurge, awaitsPurge: awaitsPurge}
		if len(c.writes) > 0 && rand.N(3) > 0 {
			next.at = c.writes[max(0, len(c.writes)-1-rand.N(keptLimit))].at
		}
		cursors = append(cursors, next)
	}
	return cursors
}

// handlePurgeable checks a message for a channel that is purged. The checks of P1 and P14 do not apply to such a
// channel. The caller holds r.mu.
func (r *record) handlePurgeable(c *cursor, m *clientv1.ServerMessage) {
	if !c.isSubscribed {
		c.isSubscribed, c.since = true, time.Now()
		if c.purge != nil {
			r.counts.ReadsAfterPurge++
		}
	}
	if at := m.GetSubscribed().GetPosition(); at != nil {
		c.at = position{at.Incarnation, at.Seq}
	}
	if p := m.GetPublication(); p != nil {
		r.checkNotPurged(c, c.channel.findWrite(p.Data), c.purge)
		c.at.seq = p.Seq
	}
	if s := m.GetState(); s != nil {
		for _, op := range s.Ops {
			if op.Op == "set" {
				r.checkNotPurged(c, c.channel.findWrite(op.Data), c.purge)
			}
		}
		c.at = position{cmp.Or(s.Incarnation, c.at.epoch), s.Seq}
	}
}
