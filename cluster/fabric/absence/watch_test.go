package absence

import (
	"context"
	"slices"
	"testing"
	"time"

	"hawser/cluster/fabric/peers"
	"hawser/proto/support/ticks"
	"hawser/tests/testkit"
)

// rig is the node n1 with the default intervals. It must run in a bubble.
type rig struct {
	*Watch
	t           *testing.T
	isAccepting bool
}

// withNode runs a test on a current node that has the given other core nodes.
func withNode(t *testing.T, isClient bool, cores []string, test func(*rig)) {
	testkit.Bubble(t, func(t *testing.T) {
		r := &rig{t: t, isAccepting: true}
		r.Watch = New(t.Context(), Config{
			Self:        peers.ID{Node: "n1", Process: "p-n1"},
			Start:       time.Now(),
			Interval:    time.Second,
			Timeout:     3 * time.Second,
			IsAccepting: func() bool { return r.isAccepting },
		})
		members := map[string]bool{"evicted": false}
		for _, node := range cores {
			members[node] = true
		}
		r.Observe(peers.Surroundings{Members: members, IsClient: isClient})
		r.Enable()
		r.wantHold("a starting node", 0)
		r.run(5, cores...)
		test(r)
	})
}

// hear passes on a peer heartbeat that echoes the one that n1 has sent the given time ago.
func (r *rig) hear(node string, age time.Duration) {
	echo := peers.Status{ID: r.cfg.Self, Uptime: time.Since(r.cfg.Start) - age}
	r.Receive(peers.Heartbeat{Status: statusOf(node), Hears: []peers.Heard{{Status: echo}}})
}

func statusOf(node string) peers.Status {
	return peers.Status{ID: peers.ID{Node: node, Process: "p-" + node}}
}

// run lets the seconds pass, in which the nodes send peer heartbeats at the least favorable moment.
func (r *rig) run(seconds int, nodes ...string) {
	for range seconds {
		ticks.Sleep(r.t.Context(), time.Second)
		for _, node := range nodes {
			r.hear(node, time.Second)
		}
	}
}

func (r *rig) fetch() {
	r.t.Helper()
	round, isPending := r.Pending()
	if !isPending {
		r.t.Fatal("the node does not fetch the lists")
	}
	r.Finish(round)
}

// isHeld reports whether a delivery would have to wait.
func (r *rig) isHeld() bool {
	return !r.IsCurrent() && !r.mayDeliver(time.Now().Add(time.Hour), r.isAccepting)
}

func (r *rig) wantHeld(when string, want bool) {
	r.t.Helper()
	if got := r.isHeld(); got != want {
		r.t.Errorf("%s: deliveries wait: %v, want %v", when, got, want)
	}
}

func (r *rig) wantHold(when string, want time.Duration) {
	r.t.Helper()
	began := time.Now()
	r.HoldMessage()
	if got := time.Since(began); got != want {
		r.t.Errorf("%s: a delivery waited for %v, want %v", when, got, want)
	}
}

func TestMajorityIsEnough(t *testing.T) {
	for _, test := range []struct {
		name         string
		isClient     bool
		cores, heard []string
		wantAbsence  bool
	}{
		{name: "single node"},
		{name: "one of three has failed", cores: []string{"n2", "n3"}, heard: []string{"n2"}},
		{name: "cut off", cores: []string{"n2", "n3"}, wantAbsence: true},
		{name: "one of two", cores: []string{"n2"}, wantAbsence: true},
		{name: "client", isClient: true, cores: []string{"n2", "n3", "n4"}, heard: []string{"n2", "n3"}},
		{
			name:        "client of a core node that is cut off",
			isClient:    true,
			cores:       []string{"n2", "n3", "n4"},
			heard:       []string{"n2"},
			wantAbsence: true,
		},
	} {
		withNode(t, test.isClient, test.cores, func(r *rig) {
			r.run(60, test.heard...)
			r.wantHeld(test.name, test.wantAbsence)
			if got := r.Stats().Absences; (got > 0) != test.wantAbsence || got > 1 {
				r.t.Errorf("%s: got %d absences", test.name, got)
			}
		})
	}
}

func TestStall(t *testing.T) {
	withNode(t, false, []string{"n2", "n3"}, func(r *rig) {
		r.run(2) // the peers last heard the node 3 seconds ago
		r.isAccepting = false
		r.wantHeld("before any heartbeat", true)
		r.hear("n2", 3*time.Second)
		early, _ := r.Pending()
		r.hear("n3", 0)
		r.Finish(early)
		r.wantHeld("after a fetch that began before the peers heard the node again", true)
		if got := r.Heard(); !slices.Equal(got, []string{"n3", "n2"}) {
			r.t.Errorf("got the nodes %v, want the most recent echo first", got)
		}
		r.fetch()
		if _, isPending := r.Pending(); !r.IsCurrent() || isPending || !r.BehindSince().IsZero() {
			r.t.Error("the node is still behind")
		}
	})
}

func TestRenewalDoesNotHideAnAbsence(t *testing.T) {
	withNode(t, false, []string{"n2", "n3"}, func(r *rig) {
		r.run(4)
		r.hear("n2", 0)
		r.wantHeld("after the renewal", true)
	})
}

func TestClockThatStoodStill(t *testing.T) {
	withNode(t, false, []string{"n2", "n3"}, func(r *rig) {
		r.Receive(peers.Heartbeat{Status: statusOf("n2")})
		r.Receive(peers.Heartbeat{Status: statusOf("n3")})
		r.wantHeld("after heartbeats without an echo", true)
	})
}

func TestUpgradeOfTheOnlyPeer(t *testing.T) {
	withNode(t, false, []string{"n2"}, func(r *rig) {
		r.Receive(peers.Heartbeat{Status: statusOf("n2"), Leaving: true})
		r.run(5)
		r.Receive(peers.Heartbeat{Status: peers.Status{ID: peers.ID{Node: "n2", Process: "next"}}})
		r.run(1)
		r.wantHeld("during the pause", false)
	})
}

func TestWithoutQuorum(t *testing.T) {
	withNode(t, false, []string{"n2", "n3"}, func(r *rig) {
		r.run(10)
		r.fetch()
		r.wantHold("an accepting node", 0)

		r.Notice("p-n2")
		r.fetch()
		r.wantHold("a lane is ahead of the heartbeats", r.term)
		r.Notice("p-n2")
		r.wantHold("the same sender again", 0)

		r.hear("n3", time.Minute)
		r.wantHeld("a peer has returned", true)
	})
}

func TestHoldIsBounded(t *testing.T) {
	withNode(t, false, []string{"n2", "n3"}, func(r *rig) {
		r.run(10)
		r.isAccepting = false
		r.fetch()
		r.HoldPresence()
		r.wantHold("a node that is cut off", MaxHold)
		r.hear("n2", time.Minute)
		r.wantHold("right after the timeout", 0)
		r.run(60)
		r.hear("n2", time.Minute)
		r.wantHeld("a peer has returned later", true)
		if got := r.Stats().Timeouts; got != 1 {
			r.t.Errorf("got %d timeouts, want 1", got)
		}
		r.Disable()
		r.wantHold("a stopping node", 0)
	})
}

func TestLongPause(t *testing.T) {
	w := New(context.Background(), Config{Start: time.Now()})
	since := time.Now().Add(-time.Minute)
	w.Suspect(since)
	if _, isPending := w.Pending(); w.IsCurrent() || !isPending || !w.BehindSince().Equal(since) {
		t.Error("the node does not count as behind")
	}
}

// wantCommandHold asks as often as the actors do.
func (r *rig) wantCommandHold(when string, want time.Duration) {
	r.t.Helper()
	began := time.Now()
	for r.HoldsCommands() {
		r.run(1)
	}
	if got := time.Since(began); got != want {
		r.t.Errorf("%s: a command waited for %v, want %v", when, got, want)
	}
}

func TestCommandsOfNodeThatIsCutOff(t *testing.T) {
	withNode(t, false, []string{"n2", "n3"}, func(r *rig) {
		r.wantCommandHold("a current node", 0)
		r.run(10)
		r.isAccepting = false
		r.fetch()
		r.wantCommandHold("the heartbeats may still be in the socket", r.term)
		r.run(60)
		r.wantCommandHold("a node that serves from memory", 0)
		if !r.IsCutOff() || r.Stats().Timeouts != 0 {
			r.t.Errorf("cut off: %v, with %d timeouts", r.IsCutOff(), r.Stats().Timeouts)
		}
		r.hear("n2", 0)
		if !r.HoldsCommands() || r.IsCutOff() {
			r.t.Error("commands do not wait after the lease has returned")
		}
		r.fetch()
		r.wantCommandHold("after the fetch", 0)
	})
}

func TestCommandHoldIsBounded(t *testing.T) {
	withNode(t, false, []string{"n2", "n3"}, func(r *rig) {
		r.run(10)
		r.HoldsCommands()
		r.run(60) // another stall does not use up the wait
		r.wantCommandHold("a node that cannot fetch the lists", MaxHold)
		if got := r.Stats().Timeouts; got != 1 {
			r.t.Errorf("got %d timeouts, want 1", got)
		}
	})
}
