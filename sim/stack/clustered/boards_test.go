//go:build slow

package clustered

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	appv1 "hawser/proto/app/v1"
	clientv1 "hawser/proto/client/v1"
)

// This file checks P14 on quiet state channels.

func describeKeys(keys map[string]bool) string { return fmt.Sprint(slices.Sorted(maps.Keys(keys))) }

// handleState applies a message, which is too small to have parts. The caller holds r.mu.
func (r *record) handleState(c *cursor, s *clientv1.State) {
	r.counts.States++
	if !c.isSubscribed {
		c.isSubscribed, c.since = true, time.Now()
	}
	if !s.Snapshot && s.Seq <= c.at.seq {
		return
	}
	if s.Snapshot || c.keys == nil {
		c.keys = map[string]bool{}
	}
	for _, op := range s.Ops {
		if op.Op == "delete" {
			delete(c.keys, op.Key)
		} else {
			c.keys[op.Key] = true
		}
	}
	c.at.seq, c.moved = s.Seq, time.Now()
	if s.Incarnation != "" {
		c.at.epoch = s.Incarnation
		r.observeEpoch(stateKind, s.Incarnation)
	}
	keys := describeKeys(c.keys)
	if other, isKnown := c.channel.states[c.at]; isKnown && other != keys {
		r.ledger.Report("P14", "%v has the keys %s, where another client had %s", c, keys, other)
	}
	c.channel.states[c.at] = keys
}

// checkStates returns an error unless each cursor of a state channel has the server's keys, and the server has
// the confirmed updates. No publisher may be running.
func (r *storageRun) checkStates(ctx context.Context, cursors []*cursor) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	for _, c := range cursors {
		if c.channel.kind != stateKind || c.channel.isPurgeable {
			continue
		}
		var response appv1.StateResponse
		m := r.nodes[rand.N(len(r.nodes))]
		if err := r.api(m).Call(ctx, "state", &appv1.StateRequest{Channel: c.channel.name}, &response); err != nil {
			return fmt.Errorf("reading %s on %s: %w", c.channel.name, m.id, err)
		}
		stored := map[string]bool{}
		for _, entry := range response.Entries {
			stored[entry.Key] = true
		}
		if err := r.record.compareState(c, stored); err != nil {
			return &lagError{"P14", fmt.Errorf("on %s, %w", m.id, err)}
		}
	}
	return nil
}

func (r *record) compareState(c *cursor, stored map[string]bool) error {
	defer r.lock()()
	writes := c.channel.writes
	for i, w := range writes {
		isKept, isLatest := w.isConfirmed && !r.mayHaveLostSince(w.began), i+boardKeys >= len(writes)
		if isKept && isLatest && !stored[strconv.Itoa(i)] {
			return fmt.Errorf("%s has the keys %s, which lack %v", c.channel.name, describeKeys(stored), w)
		}
		if deleted := i - boardKeys; isKept && deleted >= 0 && writes[deleted].isConfirmed && stored[strconv.Itoa(deleted)] {
			return fmt.Errorf("%s has the keys %s, one of which %v has deleted", c.channel.name, describeKeys(stored), w)
		}
	}
	if !maps.Equal(c.keys, stored) {
		return fmt.Errorf("the keys are %s, but %v has %s", describeKeys(stored), c, describeKeys(c.keys))
	}
	return nil
}
