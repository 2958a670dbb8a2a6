package absence

import (
	"fmt"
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
	t *testing.T
}

// A setup lists the other core nodes and all voters.
type setup struct {
	isClient      bool
	cores, voters []string
}

var three = setup{cores: []string{"n2", "n3"}, voters: []string{"n1", "n2", "n3"}}

// withProcess runs a test on a node that has not been enabled yet.
func withProcess(t *testing.T, s setup, test func(*rig)) {
	testkit.Bubble(t, func(t *testing.T) {
		r := &rig{t: t}
		r.Watch = New(t.Context(), Config{
			Self:     peers.ID{Node: "n1", Process: "p-n1"},
			Start:    time.Now(),
			Interval: time.Second,
			Timeout:  3 * time.Second,
		})
		members := map[string]bool{"evicted": false}
		for _, node := range s.cores {
			members[node] = true
		}
		r.Observe(peers.Surroundings{Members: members, IsClient: s.isClient}, s.voters)
		test(r)
	})
}

// withNode runs a test on a current node.
func withNode(t *testing.T, s setup, test func(*rig)) {
	withProcess(t, s, func(r *rig) {
		r.Enable()
		r.run(5, append([]string{"n1"}, s.cores...)...)
		r.fetch(Sources{Nodes: s.cores})
		r.want("a healthy node", serving)
		test(r)
	})
}

// hear passes on a peer heartbeat that echoes the one that n1 has sent the given time ago.
func (r *rig) hear(node string, age time.Duration) {
	echo := peers.Status{ID: r.cfg.Self, Uptime: time.Since(r.cfg.Start) - age}
	r.Receive(peers.Heartbeat{Status: statusOf(node), Hears: []peers.Heard{{Status: echo}}, PlainIDs: new(time.Duration)})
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

// fetch ends the pending round, and returns the result of Finish.
func (r *rig) fetch(from Sources) bool {
	r.t.Helper()
	round, isPending := r.Pending()
	if !isPending {
		r.t.Fatal("the node does not fetch the removals")
	}
	return r.Finish(round, from)
}

var fromCurrent = Sources{Nodes: []string{"n2"}, HasCurrent: true, HasServing: true}

func (r *rig) want(when string, want verdict) {
	r.t.Helper()
	names := [...]string{serving: "serving", holding: "holding", refusing: "refusing"}
	if got := r.judge(); got != want {
		r.t.Errorf("%s: the node is %s, want %s", when, names[got], names[want])
	}
}

// runAttached is like run for a node whose external NATS works.
func (r *rig) runAttached(seconds int) {
	for range seconds {
		r.run(1, "n1")
		if r.NeedsConfirmation() {
			r.Confirm(time.Now())
		}
	}
}

func TestLateClientHasALongerLease(t *testing.T) {
	client := setup{isClient: true, cores: []string{"n2", "n3", "n4"}}
	setLate := func(r *rig, isLate bool) {
		r.Observe(peers.Surroundings{Members: r.members, IsClient: r.isClient, IsLate: isLate}, r.voters)
	}
	for _, test := range []struct {
		name string
		setup
		beforeSilence func(*rig)
		wantSeconds   int // after the latest heartbeat that was echoed
	}{
		{"a late client node", client, func(*rig) {}, 12},
		{"a late core node", three, func(*rig) {}, 3},
		{"a node that is no longer late", client, func(r *rig) { setLate(r, false) }, 3},
		{"a node that was not late in between", client, func(r *rig) { setLate(r, false); setLate(r, true) }, 3},
		{"a cluster with the previous release", client, func(r *rig) { r.Receive(peers.Heartbeat{Status: statusOf("n9")}) }, 3},
	} {
		withNode(t, test.setup, func(r *rig) {
			setLate(r, true)
			r.run(2, test.cores...)
			test.beforeSilence(r)
			seconds := 1 // the age of the last echo
			for ; r.Serves(); seconds++ {
				r.run(1)
			}
			if seconds != test.wantSeconds {
				r.t.Errorf("%s: the node has served for %d s, want %d s", test.name, seconds, test.wantSeconds)
			}
		})
	}
}

func TestRemovalsIncludeALateClientForItsWholeLease(t *testing.T) {
	for isLate, want := range map[bool]int{false: 3, true: 12} {
		withNode(t, three, func(r *rig) {
			h := peers.Heartbeat{Status: statusOf("n9"), IsLate: isLate}
			h.IsClient = true
			r.Receive(h)
			r.run(want, three.cores...)
			wasHeard := r.Hears("n9")
			if r.run(1, three.cores...); !wasHeard || r.Hears("n9") {
				r.t.Errorf("late: %t; the node is heard after %d s: %t, and a second later: %t", isLate, want, wasHeard, r.Hears("n9"))
			}
		})
	}
}

func TestQuorumIsEnough(t *testing.T) {
	client := setup{isClient: true, cores: []string{"n2", "n3", "n4"}}
	for _, test := range []struct {
		name string
		setup
		heard []string
		want  verdict
	}{
		{"single node", setup{}, nil, serving},
		{"one of three has failed", three, []string{"n2"}, serving},
		{"cut off", three, nil, refusing},
		{"the voter of two nodes", setup{cores: []string{"n2"}, voters: []string{"n1"}}, nil, serving},
		{"the other of two nodes", setup{cores: []string{"n2"}, voters: []string{"n2"}}, nil, refusing},
		{"one of two voters", setup{cores: []string{"n2"}, voters: []string{"n1", "n2"}}, nil, serving},
		{"separate voters have failed", setup{cores: three.cores, voters: []string{"v1", "v2", "v3"}}, three.cores, serving},
		{"only voters are left", setup{cores: []string{"n2", "n3", "n4", "n5"}, voters: three.voters}, []string{"n2"}, serving},
		{"client", client, []string{"n2", "n3"}, serving},
		{"client of a core node that is cut off", client, []string{"n2"}, refusing},
	} {
		withNode(t, test.setup, func(r *rig) {
			r.run(10, test.heard...)
			r.judge()
			r.run(10, test.heard...)
			r.want(test.name, test.want)
			if got := r.Stats().Absences; (got > 0) != (test.want != serving) || got > 1 {
				r.t.Errorf("%s: got %d absences", test.name, got)
			}
		})
	}
}

// TestClientNodeWaitsForItsNextCore checks that a client node holds commands while it replaces a failed core node.
func TestClientNodeWaitsForItsNextCore(t *testing.T) {
	withNode(t, setup{isClient: true, cores: []string{"n2", "n3", "n4"}}, func(r *rig) {
		r.run(2)
		for range 7 {
			r.want("during the switch", holding)
			r.run(1)
		}
		r.run(1, "n3", "n4")
		r.fetch(Sources{Nodes: []string{"n3"}, HasCurrent: true, HasServing: true})
		r.want("after the switch", serving)
	})
}

func TestClientNodeWithoutACoreRefusesCommands(t *testing.T) {
	withNode(t, setup{isClient: true, cores: []string{"n2", "n3", "n4"}}, func(r *rig) {
		r.run(2)
		r.want("at first", holding)
		r.run(int(MaxHold / time.Second))
		r.want("after MaxHold", refusing)
	})
}

func TestStall(t *testing.T) {
	withNode(t, three, func(r *rig) {
		r.run(60)
		r.want("before any heartbeat", holding)
		if got := r.Outage(); got != 58*time.Second {
			r.t.Errorf("got an outage of %v", got)
		}
		r.hear("n2", 3*time.Second)
		early, _ := r.Pending()
		r.hear("n3", 0)
		r.Finish(early, fromCurrent)
		r.want("after a fetch that began before the peers heard the node again", holding)
		if got := r.Heard(); !slices.Equal(got, []string{"n3", "n2"}) {
			r.t.Errorf("got the nodes %v, want the most recent echo first", got)
		}
		r.fetch(fromCurrent)
		if _, isPending := r.Pending(); !r.IsCurrent() || isPending || !r.BehindSince().IsZero() || r.Outage() != 0 {
			r.t.Error("the node is still behind")
		}
	})
}

// TestReturningPeersDoNotProlongAnAbsence covers the crash of a core node, whose client nodes return one by one.
func TestReturningPeersDoNotProlongAnAbsence(t *testing.T) {
	for name, from := range map[string]Sources{"a current node": fromCurrent, "a quorum": {Nodes: []string{"n2"}}} {
		for losesLease, want := range map[bool]verdict{false: serving, true: holding} {
			withNode(t, three, func(r *rig) {
				r.run(4)
				if r.IsCatchingUp() {
					r.t.Error("a node without a lease is catching up")
				}
				r.hear("n2", time.Second)
				round, _ := r.Pending()
				if losesLease {
					r.run(3)
					r.hear("n2", time.Second)
				}
				r.hear("client", 0)
				if got := r.Heard(); !slices.Equal(got, []string{"n2", "client"}) || !r.IsCatchingUp() {
					r.t.Errorf("got the sources %v, want the core node first, and a node that is catching up", got)
				}
				if r.IsQuorum([]string{"client"}) || !r.IsQuorum([]string{"n2"}) {
					r.t.Error("want only the core node to complete a quorum")
				}
				r.Finish(round, from)
				r.want(fmt.Sprintf("after a fetch from %s; the lease was lost meanwhile: %t", name, losesLease), want)
			})
		}
	}
}

func TestRenewalDoesNotHideAnAbsence(t *testing.T) {
	withNode(t, three, func(r *rig) {
		r.run(4)
		r.hear("n2", 0)
		r.want("after the renewal", holding)
	})
}

func TestClockThatStoodStill(t *testing.T) {
	withNode(t, three, func(r *rig) {
		r.Receive(peers.Heartbeat{Status: statusOf("n2")})
		r.Receive(peers.Heartbeat{Status: statusOf("n3")})
		r.want("after heartbeats without an echo", holding)
	})
}

func TestUpgradeOfTheOnlyPeer(t *testing.T) {
	withNode(t, setup{cores: []string{"n2"}}, func(r *rig) {
		r.Receive(peers.Heartbeat{Status: statusOf("n2"), Leaving: true})
		r.run(5)
		r.Receive(peers.Heartbeat{Status: peers.Status{ID: peers.ID{Node: "n2", Process: "next"}}})
		r.run(1)
		r.want("during the pause", serving)
	})
}

func TestCutOffNodeNeverGivesUp(t *testing.T) {
	withNode(t, three, func(r *rig) {
		r.run(3)
		r.fetch(Sources{})
		began := time.Now()
		if r.AwaitCommand() || time.Since(began) != r.term {
			r.t.Errorf("a command has run or has waited for %v, want a refusal after a term", time.Since(began))
		}
		delivered := make(chan bool, 1)
		go func() { delivered <- r.AwaitDelivery() }()
		r.run(600, "n1")
		r.run(60, "n1", "n2")
		r.want("with a lease but without the removals", refusing)
		if len(delivered) > 0 || r.Stats() != (Stats{Absences: 1, Timeouts: 1}) {
			r.t.Errorf("got %d deliveries and %+v", len(delivered), r.Stats())
		}
		r.fetch(fromCurrent)
		if r.want("after the fetch", serving); !<-delivered {
			r.t.Error("the delivery has been dropped")
		}
	})
}

func TestCommandsWaitLongerUnderALease(t *testing.T) {
	withNode(t, three, func(r *rig) {
		r.run(60)
		r.run(10, "n2")
		r.want("while the fetch is slow", holding)
		r.run(1, "n2")
		r.want("after MaxHold", refusing)
	})
}

func TestStoppedNodeDeliversNothing(t *testing.T) {
	withNode(t, three, func(r *rig) {
		r.run(10)
		if r.Stop(); r.AwaitDelivery() || r.Serves() {
			r.t.Error("a node that is behind serves while it stops")
		}
		if !r.HasDropped() {
			r.t.Error("the dropped delivery was not recorded")
		}
	})
}

func TestPausingProcessDeliversAfterItsLastHeartbeat(t *testing.T) {
	withNode(t, three, func(r *rig) {
		r.BeginPause(time.Now().Add(5 * time.Second))
		r.Stop()
		for _, node := range three.cores { // they no longer list a process that has announced its exit
			r.Receive(peers.Heartbeat{Status: statusOf(node)})
		}
		r.run(4)
		if !r.AwaitDelivery() || r.HasDropped() {
			r.t.Error("a message is dropped while the node cannot be evicted")
		}
		r.run(1)
		if r.AwaitDelivery() || !r.HasDropped() {
			r.t.Error("a message is delivered, or dropped without a record, after the exemption has ended")
		}
	})
}

func TestStartingNode(t *testing.T) {
	withProcess(t, setup{cores: []string{"n2", "n3", "n4", "n5"}}, func(r *rig) {
		r.Enable()
		r.runAttached(60)
		r.fetch(Sources{})
		r.want("without any other node", refusing)
		if !r.AwaitDelivery() || r.HasServed() || r.Stats() != (Stats{}) {
			r.t.Errorf("a node without sessions holds its lanes or counts an absence: %+v", r.Stats())
		}
		r.run(1, "n2", "n3")
		if r.fetch(Sources{Nodes: []string{"n2"}}) || r.Serves() {
			r.t.Error("a minority of nodes that have just started is enough")
		}
		r.fetch(Sources{Nodes: []string{"n2", "n3"}, HasFailed: true})
		r.want("after a restart of most nodes", serving)
	})
}

func TestNodeWithoutRing(t *testing.T) {
	withProcess(t, setup{}, func(r *rig) {
		r.Observe(peers.Surroundings{}, nil)
		r.Enable()
		r.fetch(Sources{})
		r.want("before it has joined", holding)
	})
}

func TestUpgradedProcess(t *testing.T) {
	withProcess(t, three, func(r *rig) {
		r.EnableUpgraded(time.Now().Add(5 * time.Second))
		r.run(4, "n1")
		r.want("before its peers hear it", serving)
		r.run(1, "n1")
		r.want("if they never do", holding)
	})
	withProcess(t, three, func(r *rig) {
		r.EnableUpgraded(time.Now().Add(5 * time.Second))
		r.run(60, "n2")
		r.want("after a short pause", serving)
	})
	withProcess(t, three, func(r *rig) {
		r.run(2, "n2")
		since := time.Now().Add(-time.Minute)
		r.EnableUpgraded(since)
		if r.want("after a long pause", holding); !r.BehindSince().Equal(since) {
			r.t.Errorf("the node is behind since %v, want %v", r.BehindSince(), since)
		}
	})
}

func TestExternalNATSWithoutQuorum(t *testing.T) {
	withNode(t, three, func(r *rig) {
		r.runAttached(3)
		r.fetch(Sources{})
		r.runAttached(600)
		if r.want("while NATS works", serving); r.IsCurrent() || r.Outage() != 0 {
			r.t.Error("the node claims to be current, or to be out of service")
		}

		r.Notice("p-n2")
		r.fetch(Sources{})
		r.want("a lane is ahead of the heartbeats", holding)
		r.runAttached(3)
		r.Notice("p-n2")
		r.want("the same sender again", serving)

		r.run(10, "n1")
		r.want("while NATS is partitioned", refusing)
		r.runAttached(1)
		r.want("before the peers can be heard again", refusing)
		r.runAttached(3)
		r.want("if no peer has returned", serving)

		r.hear("n3", time.Minute)
		r.want("a peer has returned", holding)
	})
}

func TestExternalNATSAfterStall(t *testing.T) {
	withNode(t, three, func(r *rig) {
		r.run(10)
		r.runAttached(10)
		r.fetch(Sources{})
		r.want("the others may have removed a user before they failed", refusing)
		r.fetch(Sources{Nodes: []string{"n4"}, HasServing: true})
		r.want("with the removals of a node that serves", serving)
	})
}
