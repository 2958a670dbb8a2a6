package ordered

import (
	"maps"
	"slices"
	"testing"

	"hawser/tests/testkit"
)

// An audit fills the place of a removed channel with its last channel, so the order of the removals matters.
func TestLeavingChannelsKeepsTheOthersAudited(t *testing.T) {
	t.Parallel()
	joined := []string{"h.a", "h.b", "h.c", "h.d", "h.e", "h.f"}
	for name, leaving := range map[string][]string{
		"oldest first":  {"h.a", "h.b", "h.c", "h.d"},
		"newest first":  {"h.f", "h.e", "h.d", "h.c"},
		"moved channel": {"h.a", "h.f", "h.e", "h.d"},
		"middle first":  {"h.c", "h.e", "h.a", "h.f"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t, nil)
			for _, name := range joined {
				r.follow(name)
			}
			testkit.Eventually(t, "the first checks have finished", r.isSettled)
			for _, name := range leaving {
				r.leave(name)
			}

			// No later message reveals these losses, so only an audit can find them.
			remaining := slices.DeleteFunc(slices.Clone(joined), func(name string) bool {
				return slices.Contains(leaving, name)
			})
			r.toDrop.Store(int64(len(remaining)))
			for _, name := range remaining {
				r.say(name, "missed")
			}
			testkit.Eventually(t, "the live messages are dropped", func() bool { return r.toDrop.Load() <= 0 })
			r.CheckAll()
			for _, name := range remaining {
				r.wait(name, "missed")
				r.leave(name)
			}
			testkit.Eventually(t, "the empty audit is removed", func() (isRemoved bool) {
				r.onTracker(func(l *tracker) { isRemoved = len(l.audits) == 0 && len(l.auditOf) == 0 })
				return isRemoved
			})
		})
	}
}

// leave unsubscribes from a channel, and verifies that the audit has exactly the remaining channels. It ends the
// test if a channel has a wrong place, because removing that channel could panic on the dispatch goroutine.
func (r *rig) leave(name string) {
	r.t.Helper()
	subject := "hw.live.acme." + name
	var a *audit
	r.onChannel(name, func(_ *tracker, c *channel) { a = c.audit })
	r.lane.Unsubscribe(subject)

	var subscribed, audited, misplaced []string
	testkit.Eventually(r.t, name+" is no longer tracked", func() bool {
		r.onTracker(func(l *tracker) { subscribed = slices.Sorted(maps.Keys(l.channels)) })
		return !slices.Contains(subscribed, subject)
	})
	r.onTracker(func(*tracker) {
		for i, c := range a.channels {
			audited = append(audited, c.subject)
			if c.place != i {
				misplaced = append(misplaced, c.name)
			}
		}
	})
	slices.Sort(audited)
	if !slices.Equal(audited, subscribed) {
		r.t.Fatalf("after leaving %s: got the audited channels %q, want %q", name, audited, subscribed)
	}
	if len(misplaced) > 0 {
		r.t.Fatalf("after leaving %s: got a wrong place in the audit for %q", name, misplaced)
	}
}
