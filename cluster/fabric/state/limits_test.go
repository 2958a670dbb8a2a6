package state_test

import (
	"strings"
	"testing"

	"hawser/cluster/fabric"
	"hawser/cluster/fabric/natstest"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/channelrule"
)

func updateIn(channel int, ops ...*op) *clientv1.Update {
	return &clientv1.Update{Channel: channelNumber(channel), Ops: ops}
}

// TestClientsLeaveStorageForBackends has a client fill the storage with keys, and then with
// records that do not add to the state.
func TestClientsLeaveStorageForBackends(t *testing.T) {
	skipIfRace(t)
	a, _ := openPair(t, func(c *fabric.Config) { c.Classes[0].StateBytes = 8 << 20 })
	const size = 100 << 10
	channels := 0
	for ; ; channels++ {
		if _, err := a.try("ann", updateIn(channels, set("a", filler(size)), set("b", "1"))); codeOf(err) == 503 {
			break
		} else if err != nil {
			t.Fatal(err)
		}
	}
	for i := range channels {
		if _, err := a.try("ann", updateIn(i, set("a", filler(size)))); err != nil && codeOf(err) != 503 {
			t.Fatal(err)
		}
	}
	a.write(set("a", filler(4*size)))
	a.expectCode(0, updateIn(channels, add("answer", "text")))
	if _, err := a.try("ann", updateIn(0, set("b", "2"))); codeOf(err) != 503 || !strings.Contains(err.Error(), "clients") {
		t.Errorf("a client's set: got %v, want code 503", err)
	}

	compactions := a.Stats().Compactions
	if _, err := a.try("ann", updateIn(channels, &op{Op: "end", Key: "answer", Status: "cancelled"})); err != nil {
		t.Errorf("a client's cancellation: %v", err)
	}
	natstest.Eventually(t, "the log of the small channel is compacted", func() bool { return a.Stats().Compactions > compactions })
	for i := range channels {
		if _, err := a.try("ann", updateIn(i, del("a"))); err != nil {
			t.Fatalf("a client's delete: %v", err)
		}
	}
	natstest.Eventually(t, "clients can write again", func() bool { _, err := a.try("ann", updateIn(0, set("b", "2"))); return err == nil })
}

// TestFullRuleRefusesAndKeepsItsChannels fills a rule without an age up to each of its limits.
func TestFullRuleRefusesAndKeepsItsChannels(t *testing.T) {
	skipIfRace(t)
	const stateBytes, mostChannels = 8 << 20, 8 << 10
	for limit, c := range map[string]struct{ size, fits int }{
		"bytes":    {size: 100 << 10, fits: 60},
		"channels": {size: 10, fits: mostChannels},
	} {
		t.Run(limit, func(t *testing.T) {
			a, b := openPair(t, func(config *fabric.Config) {
				config.Classes[0].StateAge, config.Classes[0].StateBytes = channelrule.Forever, stateBytes
			})
			stored := 0
			for ; ; stored++ {
				_, err := a.try("", updateIn(stored, set("a", filler(c.size))))
				if codeOf(err) == 503 {
					break
				} else if err != nil || stored > c.fits*3/2 {
					t.Fatalf("got %v for channel %d, want code 503 after about %d channels", err, stored, c.fits)
				}
			}
			if stored < c.fits*9/10 || a.Stats().RefusedStorage != 1 {
				t.Errorf("%d channels fit and %d refusals were counted, want about %d and 1",
					stored, a.Stats().RefusedStorage, c.fits)
			}
			natstest.Eventually(t, "the alert's metric and the doctor report the rule", func() bool {
				return a.Stats().StorageUsed > 0.9 && len(a.StorageProblems()) == 1
			})
			if keys, _ := b.read(channelNumber(0)); len(keys) != 1 {
				t.Errorf("the oldest channel has %d keys, want 1", len(keys))
			}
		})
	}
}

func TestStorageIsReportedBeforeItIsFull(t *testing.T) {
	skipIfRace(t)
	a, _ := openPair(t, func(c *fabric.Config) { c.Classes[0].StateBytes = 8 << 20 })
	const size = 150 << 10 // large enough that each write causes a check of the stream
	for i, used := 0, 0.0; used <= 0.7; i++ {
		if got := a.StorageProblems(); got != nil {
			t.Fatalf("got %q at a usage of %.2f", got, used)
		}
		a.expectCode(0, updateIn(i, set("a", filler(size))))
		natstest.Eventually(t, "the write is counted", func() bool { return a.Stats().StorageUsed > used+0.01 })
		used = a.Stats().StorageUsed
	}
	if got := a.StorageProblems(); len(got) != 1 || !strings.Contains(got[0], "raise state_bytes") {
		t.Errorf("got %q, want one problem", got)
	}
	if _, err := a.try("ann", updateIn(1000, set("b", "1"))); err != nil {
		t.Errorf("a client's update: %v", err)
	}
}

func TestClientsLeaveMemoryForBackends(t *testing.T) {
	a, _ := openPair(t, func(c *fabric.Config) { c.StateLimits.MemoryBytes = 256 << 10 })
	ready := make(chan error, 1)
	for i := 0; ; i++ {
		a.Watch(tenant, channelNumber(i), func(err error) { ready <- err })
		if err := natstest.Take(t, "the result", ready); codeOf(err) == 503 {
			break
		} else if err != nil {
			t.Fatal(err)
		}
	}
	a.write(set("a", "1"))
	if _, err := a.try("ann", updateOf(set("b", "1"))); codeOf(err) != 503 {
		t.Errorf("a client's set: got %v, want code 503", err)
	}
}

func TestSurveyNamesTheLargestChannels(t *testing.T) {
	skipIfRace(t)
	var log natstest.Log
	a, _ := openPair(t, func(c *fabric.Config) { c.Logger = log.Logger() })
	for i := range 3 { // more than one page
		a.expectCode(0, updateIn(i, set("a", filler((i+5)*100<<10))))
	}
	a.wait(func(done func(error)) {
		a.Update("other", &clientv1.Update{Channel: "s.50% off", Ops: []*op{set("a", "1")}}, "", "", false, func(_ *clientv1.Position, err error) { done(err) })
	})
	if err := a.Survey(); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"acme (1801 KiB, channels: 3), other (1 KiB, channels: 1)", "acme/s.2 (701 KiB), acme/s.1 (601 KiB), acme/s.0 (501 KiB), other/s.50% off (1 KiB)"} {
		if !strings.Contains(log.String(), want) {
			t.Errorf("the log does not contain %q:\n%s", want, log.String())
		}
	}
}

// TestPositionFromBeforeAPurge verifies that a client that was away during a purge loses its
// keys, even if the floor has been dropped before the channel is used again.
func TestPositionFromBeforeAPurge(t *testing.T) {
	a, b := openPair(t, nil)
	old := a.write(set("old", "1"))
	a.wait(func(done func(error)) { a.Purge(tenant, board, done) })
	a.check(a.SweepFloors(0))
	first := b.write(set("new", "1"))
	for _, n := range []*node{a, b} {
		n.expectRead("new=1")
		if m := n.watch().ChangesSince(tenant, board, old); !m.Snapshot {
			t.Errorf("got %v, want a snapshot", m)
		}
		if m := n.ChangesSince(tenant, board, first); m.Snapshot {
			t.Errorf("from the current position: got %v, want no snapshot", m)
		}
	}
}
