//go:build slow

package detector

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"hawser/cluster/health"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/tests/testkit"
)

// TestQuiet verifies that the ring of a healthy cluster does not change in ten minutes.
func TestQuiet(t *testing.T) {
	skipLong(t)
	inWorld(t, 5, 3, func(w *world) {
		version := w.view().State.GetVersion()
		w.pass(10 * time.Minute)
		w.wantEvents()
		w.checkFleet()
		if got := w.view().State.GetVersion(); got != version {
			t.Errorf("ring version went from %d to %d", version, got)
		}
	})
}

// TestRagged verifies that a node loses weight within seconds once its round-trip times
// become erratic, even though it was sending few echoes beforehand.
func TestRagged(t *testing.T) {
	skipLong(t)
	inWorld(t, 3, 3, func(w *world) {
		m := w.node(1)
		m.restart(DefaultEchoInterval)
		w.pass(3 * time.Minute) // time to learn the baseline
		before := m.echoes.Load()
		w.pass(time.Minute)
		if sent := m.echoes.Load() - before; sent > 310 {
			t.Errorf("%d echoes in a calm minute, want 5 a second", sent)
		}
		full := func() bool { return w.record(m.id).GetHealthPermille() == health.Full }
		m.ragged.Store(int64(100 * time.Millisecond))
		w.until("less weight for the ragged node", 15*time.Second, func() bool { return !full() })
		m.ragged.Store(0)
		w.until("all of its weight again", 2*time.Minute, full)
	})
}

// checkFleet checks that each voter monitors all nodes and that non-voters monitor none.
// Every node must have the leader's ID and the loads of all nodes.
func (w *world) checkFleet() {
	w.t.Helper()
	for i, m := range w.nodes {
		fleet := m.control.Fleet()
		isExpected := fleet == nil
		if i < len(w.voters) {
			isExpected = len(fleet) == len(w.nodes)
		}
		if !isExpected {
			w.t.Errorf("%s knows %d nodes", m.id, len(fleet))
		}
		for _, s := range fleet {
			if s.Silence > 2*time.Second || s.Score < 0.99 || s.Heartbeat.GetSessions() != 7 || s.Suspect != "" {
				w.t.Errorf("%s knows %+v", m.id, s)
			}
			if want := min(len(w.nodes)-1, DefaultSuccessors); s.Observers != want {
				w.t.Errorf("%s: %s is seen by %d others, want %d", m.id, s.Node, s.Observers, want)
			}
		}
		if leader, ok := m.control.Leader(); !ok || leader != w.leader {
			w.t.Errorf("%s takes %q for the leader", m.id, leader)
		}
		l := m.loads.Load()
		if len(l.GetNodes()) != len(w.nodes) || l.GetNodes()[0].GetSessions() != 7 || l.GetTerm() != w.term {
			w.t.Errorf("%s was told the loads %v", m.id, l)
		}
	}
}

// TestShortPause verifies that a node is not evicted for a pause that is too short to
// confirm a failure.
func TestShortPause(t *testing.T) {
	skipLong(t)
	inWorld(t, 5, 3, func(w *world) {
		for range 20 {
			w.node(3).become(stopped)
			w.pass(2 * time.Second)
			w.node(3).become(up)
			w.pass(time.Duration(20+w.rng.IntN(10)) * time.Second)
			if !w.isActive("n3") || w.node(3).incarnation.Load() != 1 {
				t.Fatalf("evicted for a pause of 2 s: %v", w.told())
			}
		}
	})
}

// TestAsymmetricPartition verifies that a node is not evicted if the leader is the only
// voter that cannot reach it.
func TestAsymmetricPartition(t *testing.T) {
	skipLong(t)
	for _, bothWays := range []bool{false, true} {
		inWorld(t, 5, 3, func(w *world) {
			w.cut("n4", "n0")
			if bothWays {
				w.cut("n0", "n4")
			}
			w.pass(2 * time.Minute)
			if !w.isActive("n4") || w.node(4).incarnation.Load() != 1 {
				t.Errorf("n4 was evicted: %v", w.told())
			}
			if !slices.Contains(w.told(), "refuted n4") {
				t.Errorf("events %q, want the suspicion refuted", w.told())
			}
			w.heal()
			w.pass(5 * time.Minute)
			if h := w.record("n4").GetHealthPermille(); h != health.Full {
				t.Errorf("health %d after the partition, want 1000", h)
			}
		})
	}
}

// TestNATSLostForAll verifies that the ring does not change while NATS is unavailable to
// all nodes, however long the outage lasts.
func TestNATSLostForAll(t *testing.T) {
	inWorld(t, 5, 3, func(w *world) {
		version := w.view().State.GetVersion()
		for _, m := range w.nodes {
			m.nats.Store(false)
		}
		w.pass(10 * time.Minute)
		for _, m := range w.nodes {
			m.nats.Store(true)
		}
		w.pass(time.Minute)
		w.wantEvents()
		if got := w.view().State.GetVersion(); got != version {
			t.Errorf("ring version went from %d to %d", version, got)
		}
	})
}

// TestManyLost verifies that the ring is frozen if more than a third of the nodes fail
// together. The nodes must be evicted after an operator unfreezes the ring.
func TestManyLost(t *testing.T) {
	skipLong(t)
	inWorld(t, 9, 3, func(w *world) {
		for _, i := range []int{4, 5, 6, 7} {
			w.node(i).become(lost)
		}
		w.until("the ring is frozen", evictLimit, func() bool { return w.view().State.GetFrozen() })
		w.pass(10 * time.Minute)
		for _, i := range []int{4, 5, 6, 7} {
			if !w.isActive(w.node(i).id) {
				t.Errorf("n%d was evicted in a frozen ring", i)
			}
		}
		w.must(&clusterv1.Command{Body: &clusterv1.Command_Freeze{Freeze: &clusterv1.Freeze{}}})
		w.until("all four are down", 10*time.Second, func() bool {
			return w.isDown("n4")() && w.isDown("n5")() && w.isDown("n6")() && w.isDown("n7")()
		})
	})
}

// TestLinkLost verifies that a node that has lost NATS but still responds to probes stays a
// member and loses its weight.
func TestLinkLost(t *testing.T) {
	skipLong(t)
	inWorld(t, 8, 3, func(w *world) {
		w.node(6).nats.Store(false)
		w.pass(40 * time.Second)
		if h := w.record("n6").GetHealthPermille(); h > 250 || !w.isActive("n6") {
			t.Errorf("health %d, active %v, want it in without weight", h, w.isActive("n6"))
		}
		w.node(6).nats.Store(true)
		w.pass(5 * time.Minute)
		if h := w.record("n6").GetHealthPermille(); h != health.Full {
			t.Errorf("health %d when it is back, want 1000", h)
		}
	})
}

// TestFlapping verifies that a node that fails repeatedly waits longer each time before it
// rejoins.
func TestFlapping(t *testing.T) {
	skipLong(t)
	inWorld(t, 5, 3, func(w *world) {
		var waits []time.Duration
		for range 6 {
			w.node(3).become(stopped)
			w.until("n3 down", 10*time.Second, w.isDown("n3"))
			w.node(3).become(up)
			waits = append(waits, w.until("n3 back", 2*time.Minute, func() bool { return w.isActive("n3") }))
			w.pass(5 * time.Second)
		}
		t.Logf("back after %v", waits)
		if waits[5] < 8*waits[0] || waits[5] > rejoinBackoff.Max {
			t.Errorf("back after %v, want it to take longer each time", waits)
		}
	})
}

// TestUnready verifies that a node loses weight within 14 seconds if it sends heartbeats
// but cannot deliver messages. At most a third of the nodes may lose weight at the same
// time.
func TestUnready(t *testing.T) {
	skipLong(t)
	inWorld(t, 9, 3, func(w *world) {
		w.node(5).unready.Store(true)
		w.pass(16 * time.Second)
		if h := w.record("n5").GetHealthPermille(); h > 250 {
			t.Errorf("health %d after 16 s, want at most 250", h)
		}
		for _, m := range w.nodes {
			m.unready.Store(true)
		}
		w.pass(10 * time.Minute)
		lowered := 0
		for _, r := range w.view().State.GetNodes() {
			if r.GetHealthPermille() < health.Full {
				lowered++
			}
		}
		if lowered > 3 {
			t.Errorf("%d of 9 nodes lowered, want at most 3", lowered)
		}
	})
}

// TestRandomFaults injects random faults into one node at a time. It verifies that the
// failed node is evicted and rejoins after it recovers, and that all other nodes stay
// active.
func TestRandomFaults(t *testing.T) {
	rounds := 15
	if testkit.Sampled() {
		rounds = 2
	}
	inWorld(t, 7, 3, func(w *world) {
		for range rounds {
			m := w.nodes[1+w.rng.IntN(6)]
			how := condition(1 + w.rng.IntN(3))
			m.become(how)
			w.until(fmt.Sprint(m.id, " down after fault ", how), evictLimit, w.isDown(m.id))
			m.become(up)
			w.until(m.id+" back", 6*time.Minute, func() bool { return w.isActive(m.id) })
			// Otherwise three faults within 30 seconds would freeze the ring.
			w.pass(time.Duration(31+w.rng.IntN(60)) * time.Second)
			for _, o := range w.nodes {
				if !w.isActive(o.id) {
					t.Fatalf("%s is out: %v", o.id, w.told())
				}
			}
		}
	})
}
