package health

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	clusterv1 "hawser/proto/cluster/v1"
	"hawser/tests/testkit"
)

// fleet simulates a Detector and its monitored nodes in steps of 200 ms. Unless a fault is
// injected, each node sends one heartbeat per second. The heartbeats are staggered.
type fleet struct {
	t       *testing.T
	d       *Detector
	now     time.Time
	s       TickInput
	seq     uint64
	silent  map[string]bool
	change  func(*clusterv1.Heartbeat)
	effects []Effect // effects of all ticks so far
}

func newFleet(t *testing.T, nodes int) *fleet {
	f := &fleet{t: t, d: NewDetector(begin), now: begin, silent: map[string]bool{}}
	f.s = TickInput{
		VoterStatus: VoterStatus{Connected: true, Leading: true, LeadingSince: begin},
		Policy:      DefaultPolicy(),
	}
	for i := range nodes {
		f.s.Record = append(f.s.Record, &clusterv1.Node{
			Id: fmt.Sprint("n", i), Incarnation: 1, PeerAddr: fmt.Sprint("10.0.0.", i, ":7"), Weight: 100,
			HealthPermille: Full, State: clusterv1.NodeState_NODE_STATE_ACTIVE,
		})
	}
	return f
}

// run advances the time by d. It applies the detector's health and freeze effects in place
// of the ring.
func (f *fleet) run(d time.Duration) (effects []Effect) {
	for end := f.now.Add(d); f.now.Before(end); {
		f.now = f.now.Add(200 * time.Millisecond)
		f.beats()
		tick := f.d.Tick(f.now, f.s)
		f.commit(tick)
		effects = append(effects, tick...)
	}
	f.effects = append(f.effects, effects...)
	return effects
}

func (f *fleet) beats() {
	tick := int(f.now.Sub(begin) / (200 * time.Millisecond))
	for i, r := range f.s.Record {
		if tick%5 != i%5 || f.silent[r.GetId()] {
			continue
		}
		f.seq++
		b := &clusterv1.Heartbeat{Node: r.GetId(), Incarnation: r.GetIncarnation(), Seq: f.seq, Ready: true}
		if f.change != nil {
			f.change(b)
		}
		f.d.RecordHeartbeat(f.now, b)
	}
}

func (f *fleet) commit(effects []Effect) {
	for _, e := range effects {
		switch e := e.(type) {
		case SetFrozen:
			f.s.Frozen = ""
			if e.On {
				f.s.Frozen = e.Reason
			}
		case SetHealth:
			for _, n := range e.Nodes {
				f.node(n.GetId()).HealthPermille = n.GetHealthPermille()
			}
		}
	}
}

func (f *fleet) node(id string) *clusterv1.Node {
	i := slices.IndexFunc(f.s.Record, func(r *clusterv1.Node) bool { return r.GetId() == id })
	return f.s.Record[i]
}

// restart registers a node again with the given incarnation.
func (f *fleet) restart(id string, incarnation uint64) {
	renewed := proto.CloneOf(f.node(id))
	renewed.Incarnation = incarnation
	f.s.Record[slices.Index(f.s.Record, f.node(id))] = renewed
}

// find returns the effects of type E.
func find[E Effect](effects []Effect) (found []E) {
	for _, e := range effects {
		if e, ok := e.(E); ok {
			found = append(found, e)
		}
	}
	return found
}

func (f *fleet) status(id string) Status {
	f.t.Helper()
	for _, s := range f.d.Fleet(f.now) {
		if s.Node == id {
			return s
		}
	}
	f.t.Fatalf("%s is not watched", id)
	return Status{}
}

// TestDetectorQuiet verifies that a healthy cluster causes no effects.
func TestDetectorQuiet(t *testing.T) {
	f := newFleet(t, 7)
	if effects := f.run(10 * time.Minute); len(effects) > 0 {
		t.Errorf("got %v, want nothing", effects)
	}
}

// TestDetectorCrash verifies that a node whose heartbeats stop is probed within 2 seconds
// and becomes suspect within 3.5 seconds.
func TestDetectorCrash(t *testing.T) {
	f := newFleet(t, 5)
	f.run(time.Minute)
	f.silent["n3"] = true
	asks := find[ProbeRequest](f.run(2 * time.Second))
	if len(asks) != 1 || asks[0].Node != "n3" || asks[0].Addr != "10.0.0.3:7" {
		t.Fatalf("asks %v, want one after n3", asks)
	}
	f.d.RecordProbe(f.now, Probe{By: "n0", Node: "n3", Incarnation: 1, Requested: true})
	f.run(1500 * time.Millisecond)
	confirms := find[Confirm](f.effects)
	if len(confirms) != 1 || confirms[0].Node != "n3" {
		t.Fatalf("confirms %v, want one of n3", confirms)
	}
	if !f.d.MayEvict(f.now, "n3", 1) {
		t.Error("may not evict")
	}
	f.node("n3").State = clusterv1.NodeState_NODE_STATE_DOWN
	f.run(time.Second)
	if got := len(f.d.Fleet(f.now)); got != 4 {
		t.Errorf("%d nodes are watched, want 4", got)
	}
	if f.d.MayEvict(f.now, "n3", 1) {
		t.Error("may evict who is down")
	}
}

// TestDetectorRefused verifies that a refused connection and one late heartbeat together
// trigger a vote.
func TestDetectorRefused(t *testing.T) {
	f := newFleet(t, 5)
	f.run(time.Minute)
	f.d.RecordProbe(f.now, Probe{By: "n0", Node: "n3", Incarnation: 1, Refused: true})
	if s := f.status("n3"); s.Suspect != "" {
		t.Fatalf("suspect with fresh heartbeats: %s", s.Suspect)
	}
	f.silent["n3"] = true
	f.run(2 * time.Second)
	f.d.RecordProbe(f.now, Probe{By: "n0", Node: "n3", Incarnation: 1, Refused: true, Requested: true})
	if confirms := find[Confirm](f.run(200 * time.Millisecond)); len(confirms) != 1 {
		t.Errorf("confirms %v, want one at once", confirms)
	}
}

// TestDetectorRefutes verifies that a suspected node that responds to the voters is not
// suspected again immediately. The delay between votes must grow.
func TestDetectorRefutes(t *testing.T) {
	f := newFleet(t, 5)
	f.run(time.Minute)
	f.silent["n3"] = true
	var gaps []time.Duration
	last := f.now
	for range 6 {
		for len(find[Confirm](f.run(200*time.Millisecond))) == 0 {
			if f.now.Sub(last) > time.Minute {
				t.Fatal("not asked after any more")
			}
		}
		gaps = append(gaps, f.now.Sub(last))
		last = f.now
		f.d.RecordOutcome(f.now, "n3", 1, Alive)
		if s := f.status("n3"); s.Suspect != "" {
			t.Fatalf("suspect after it answered: %s", s.Suspect)
		}
	}
	t.Logf("asked after %v", gaps)
	if gaps[2] <= gaps[1] || gaps[5] > 11*time.Second {
		t.Errorf("asked after %v, want growing gaps of at most 10 s", gaps)
	}
	f.silent["n3"] = false
	f.run(3 * time.Second)
	if s := f.status("n3"); s.Suspect != "" || s.Silence > 2*time.Second {
		t.Errorf("got %+v, want it well", s)
	}
	// The node is alive but has lost its NATS connection, so it should get fewer new
	// sessions.
	if got := f.node("n3").GetHealthPermille(); got == Full {
		t.Errorf("health %d, want it lowered meanwhile", got)
	}
}

// TestDetectorUnsure verifies that a vote is retried if too few voters respond.
func TestDetectorUnsure(t *testing.T) {
	f := newFleet(t, 5)
	f.run(time.Minute)
	f.silent["n3"] = true
	f.run(4 * time.Second)
	f.d.RecordOutcome(f.now, "n3", 1, Inconclusive)
	if confirms := find[Confirm](f.run(600 * time.Millisecond)); len(confirms) != 0 {
		t.Error("tried again at once")
	}
	if confirms := find[Confirm](f.run(600 * time.Millisecond)); len(confirms) != 1 {
		t.Errorf("confirms %v, want one more after a second", confirms)
	}
}

// TestDetectorFreezes verifies that the ring is frozen if three of eight nodes fail
// together, because that suggests a common cause. The ring must be unfrozen when the nodes
// return.
func TestDetectorFreezes(t *testing.T) {
	f := newFleet(t, 8)
	f.run(time.Minute)
	for _, id := range []string{"n1", "n4", "n6"} {
		f.silent[id] = true
	}
	effects := f.run(10 * time.Second)
	freezes := find[SetFrozen](effects)
	if len(freezes) != 1 || !freezes[0].On || !strings.HasPrefix(freezes[0].Reason, AutoReason) {
		t.Fatalf("got %v, want the ring frozen once", freezes)
	}
	for _, id := range []string{"n1", "n4", "n6"} {
		if f.d.MayEvict(f.now, id, 1) {
			t.Errorf("%s may be evicted", id)
		}
	}
	clear(f.silent)
	thaws := find[SetFrozen](f.run(time.Minute))
	if len(thaws) != 1 || thaws[0].On {
		t.Errorf("got %v, want the ring thawed once", thaws)
	}
}

// TestDetectorDeathsTogether verifies that the first of three simultaneously failing nodes
// is not evicted, even though the other two are not suspect yet.
func TestDetectorDeathsTogether(t *testing.T) {
	f := newFleet(t, 8)
	f.run(time.Minute)
	for _, id := range []string{"n1", "n4", "n6"} {
		f.silent[id] = true
	}
	for len(find[Confirm](f.run(200*time.Millisecond))) == 0 {
		if f.now.Sub(begin) > 2*time.Minute {
			t.Fatal("nobody is asked after")
		}
	}
	f.run(200 * time.Millisecond)
	if f.status("n1").Suspect != "" && f.status("n4").Suspect != "" && f.status("n6").Suspect != "" {
		t.Fatal("all are suspect at once: the test proves nothing")
	}
	for _, id := range []string{"n1", "n4", "n6"} {
		if f.d.MayEvict(f.now, id, 1) {
			t.Errorf("%s may be evicted", id)
		}
	}
}

// evict marks a node as down in the ring, effective now.
func (f *fleet) evict(id string) {
	gone := proto.CloneOf(f.node(id))
	gone.State, gone.StateSinceMs = clusterv1.NodeState_NODE_STATE_DOWN, f.now.UnixMilli()
	f.s.Record[slices.Index(f.s.Record, f.node(id))] = gone
}

// comeBack registers an evicted node again.
func (f *fleet) comeBack(id string) {
	f.restart(id, f.node(id).GetIncarnation()+1)
	f.node(id).State, f.node(id).StateSinceMs = clusterv1.NodeState_NODE_STATE_ACTIVE, f.now.UnixMilli()
}

// vote advances the time by d while all voters confirm every suspicion. It returns the
// evicted nodes.
func (f *fleet) vote(d time.Duration) (evicted []string) {
	for end := f.now.Add(d); f.now.Before(end); {
		for _, c := range find[Confirm](f.run(200 * time.Millisecond)) {
			outcome := Inconclusive
			if f.d.MayEvict(f.now, c.Node, c.Incarnation) {
				outcome, evicted = Dead, append(evicted, c.Node)
				f.evict(c.Node)
			}
			f.d.RecordOutcome(f.now, c.Node, c.Incarnation, outcome)
		}
	}
	return evicted
}

// wantFrozen fails the test unless the leader has frozen the ring.
func (f *fleet) wantFrozen() {
	f.t.Helper()
	if !strings.HasPrefix(f.s.Frozen, AutoReason) {
		f.t.Errorf("a third node of five fell silent within %s: got frozen %q, want it by the leader",
			FreezeWindow, f.s.Frozen)
	}
}

// TestDetectorRecalls verifies that a newly started leader counts the evictions of the
// previous leader. It is a regression test for a bug in which three of five nodes were
// evicted within 10 seconds (sim/model, scenario "anything", seed 27).
func TestDetectorRecalls(t *testing.T) {
	f := newFleet(t, 5)
	f.run(time.Second)
	f.evict("n1")
	f.silent["n1"] = true
	f.run(SettleTime)
	f.silent["n2"], f.silent["n3"] = true, true
	f.run(5 * time.Second)
	f.wantFrozen()
}

// TestDetectorRecallsWhatItSlept verifies that a voter that was evicted during a pause
// counts its own eviction once it becomes the leader. The simulator found this bug
// (scenario "anything", tier S0, seed 503).
func TestDetectorRecallsWhatItSlept(t *testing.T) {
	f := newFleet(t, 5)
	f.run(time.Minute)
	f.now = f.now.Add(3 * time.Second)
	f.evict("n1")
	f.run(time.Second)
	f.comeBack("n1")
	f.run(SettleTime)
	f.silent["n2"], f.silent["n3"] = true, true
	f.run(5 * time.Second)
	f.wantFrozen()
}

// TestDetectorDoubtsWhoCameBack covers a voter that starts just after a node has registered
// again. The voter cannot determine whether that node was evicted, so it must wait for
// FreezeWindow before it evicts two more nodes. The simulator found this bug (scenario
// "anything", tier S0, seed 931).
func TestDetectorDoubtsWhoCameBack(t *testing.T) {
	f := newFleet(t, 5)
	f.comeBack("n1")
	f.run(10 * time.Second)
	f.silent["n2"], f.silent["n3"] = true, true
	if evicted := f.vote(FreezeWindow - 11*time.Second); len(evicted) > 0 {
		t.Errorf("%v evicted within %s of a node that came back as this voter started", evicted, FreezeWindow)
	}
	if evicted := f.vote(3 * time.Second); len(evicted) != 2 || f.s.Frozen != "" {
		t.Errorf("%v evicted later, frozen %q, want both and no freeze", evicted, f.s.Frozen)
	}
}

// TestDetectorCountsEvictions verifies that an evicted node counts toward a freeze from the
// time of its eviction, even if it became suspect much earlier. The simulator found this
// bug (scenario "anything", tier S0, seed 678).
func TestDetectorCountsEvictions(t *testing.T) {
	f := newFleet(t, 5)
	f.run(time.Minute)
	f.silent["n1"] = true
	f.run(20 * time.Second)
	f.evict("n1")
	f.run(15 * time.Second)
	f.silent["n2"], f.silent["n3"] = true, true
	f.run(5 * time.Second)
	f.wantFrozen()
}

// TestDetectorCountsOldSuspects covers nodes that fail one by one while too few voters
// respond to evict them. It verifies that those nodes are not all evicted together later.
func TestDetectorCountsOldSuspects(t *testing.T) {
	f := newFleet(t, 5)
	f.run(time.Minute)
	for _, id := range []string{"n1", "n2", "n3"} {
		f.silent[id] = true
		f.run(FreezeWindow + 5*time.Second)
	}
	f.wantFrozen()
}

// TestDetectorThawedByPeople verifies that all failed nodes are evicted after an operator
// unfreezes the ring, regardless of their number.
func TestDetectorThawedByPeople(t *testing.T) {
	f := newFleet(t, 9)
	f.run(time.Minute)
	for _, id := range []string{"n1", "n2", "n3", "n5", "n7"} {
		f.silent[id] = true
	}
	if evicted := f.vote(time.Minute); len(evicted) > 0 {
		t.Errorf("%v evicted, want the ring frozen", evicted)
	}
	f.s.Frozen = ""
	if evicted := f.vote(5 * time.Second); len(evicted) != 5 || f.s.Frozen != "" {
		t.Errorf("%v evicted after the thaw, frozen %q, want all five and no new freeze", evicted, f.s.Frozen)
	}
}

// TestDetectorKeepsManualFreeze verifies that the detector never lifts an operator's
// freeze.
func TestDetectorKeepsManualFreeze(t *testing.T) {
	f := newFleet(t, 5)
	f.run(time.Minute)
	f.s.Frozen = "maintenance"
	f.silent["n1"] = true
	effects := f.run(time.Minute)
	if len(find[SetFrozen](effects)) > 0 || len(find[Confirm](effects)) > 0 || len(find[SetHealth](effects)) > 0 {
		t.Errorf("got %v in a frozen ring, want notices only", effects)
	}
}

// TestDetectorOwnNATS verifies that a voter suspects no nodes while its own NATS connection
// is down, or after the connection is restored.
func TestDetectorOwnNATS(t *testing.T) {
	f := newFleet(t, 5)
	f.run(time.Minute)
	f.s.Connected = false
	for _, r := range f.s.Record {
		f.silent[r.GetId()] = true
	}
	effects := f.run(time.Minute)
	f.s.Connected = true
	clear(f.silent)
	effects = append(effects, f.run(time.Minute)...)
	if len(effects) > 0 {
		t.Errorf("got %v, want nothing", effects)
	}
}

// TestDetectorPaused verifies that a voter suspects no nodes after it was paused, for
// example by SIGSTOP.
func TestDetectorPaused(t *testing.T) {
	f := newFleet(t, 5)
	f.run(time.Minute)
	f.now = f.now.Add(time.Minute).Truncate(200 * time.Millisecond)
	if effects := f.run(time.Minute); len(effects) > 0 {
		t.Errorf("got %v, want nothing", effects)
	}
}

// TestDetectorFollowerIsReady verifies that a follower returns no effects but still tracks
// missing heartbeats, so that it can act as soon as it is elected.
func TestDetectorFollowerIsReady(t *testing.T) {
	f := newFleet(t, 5)
	f.s.Leading = false
	f.run(time.Minute)
	f.silent["n0"] = true // the old leader
	if effects := f.run(3 * time.Second); len(effects) > 0 {
		t.Fatalf("got %v of a follower, want nothing", effects)
	}
	f.s.Leading, f.s.LeadingSince = true, f.now
	if confirms := find[Confirm](f.run(1200 * time.Millisecond)); len(confirms) != 1 || confirms[0].Node != "n0" {
		t.Errorf("confirms %v, want n0 right after the election", confirms)
	}
}

// TestDetectorDuplicate verifies that a second process with the same node ID is reported.
// Its heartbeats must not hide the failure of the registered process.
func TestDetectorDuplicate(t *testing.T) {
	for _, outdated := range []*clusterv1.Heartbeat{
		{Node: "n2", Incarnation: 6, Seq: 10_000_000},
		{Node: "n2", Incarnation: 7, Seq: 1},
	} {
		f := newFleet(t, 5)
		f.restart("n2", 7)
		f.run(time.Minute)
		send := func(count int, every time.Duration) (notices []Notice) {
			for range count {
				if f.d.RecordHeartbeat(f.now, outdated) {
					t.Errorf("%v counts", outdated)
				}
				notices = append(notices, find[Notice](f.run(every))...)
			}
			return notices
		}
		if notices := append(send(40, 0), send(5, 20*time.Second)...); len(notices) > 0 {
			t.Errorf("late heartbeats like %v: got %v, want no notice", outdated, notices)
		}
		if notices := send(30, time.Second); len(notices) != 1 || notices[0].Kind != Duplicate {
			t.Errorf("a second process that sends %v: got %v, want one duplicate", outdated, notices)
		}
		f.silent["n2"] = true
		if notices := send(5, time.Second); len(notices) != 1 || notices[0].Kind != Suspected {
			t.Errorf("only %v arrives: got %v, want a suspicion", outdated, notices)
		}
	}
}

// TestDetectorNewStart verifies that a node's history is discarded when the node registers
// again.
func TestDetectorNewStart(t *testing.T) {
	f := newFleet(t, 5)
	f.run(time.Minute)
	f.silent["n2"] = true
	f.run(5 * time.Second)
	f.restart("n2", 2)
	f.run(200 * time.Millisecond)
	if s := f.status("n2"); s.Suspect != "" || s.Incarnation != 2 {
		t.Errorf("got %+v, want a clean sheet", s)
	}
	f.d.RecordOutcome(f.now, "n2", 1, Alive) // an outcome for the previous incarnation
	if f.d.MayEvict(f.now, "n2", 1) {
		t.Error("a verdict about the old start hits the new one")
	}
}

// TestDetectorSoftHealth verifies that errors or failed readiness checks lower a node's
// health within 14 seconds, even though its heartbeats continue. The health must recover in
// steps.
func TestDetectorSoftHealth(t *testing.T) {
	for what, change := range map[string]func(*clusterv1.Heartbeat){
		"errors":    func(b *clusterv1.Heartbeat) { b.ErrorsPermille = 1000 },
		"not ready": func(b *clusterv1.Heartbeat) { b.Ready = false },
	} {
		f := newFleet(t, 8)
		f.run(time.Minute)
		f.change = func(b *clusterv1.Heartbeat) {
			if b.GetNode() == "n5" {
				change(b)
			}
		}
		f.run(16 * time.Second)
		if got := f.node("n5").GetHealthPermille(); got > 250 {
			t.Errorf("%s: health %d after 16 s, want at most 250", what, got)
		}
		f.change = nil
		f.run(3 * time.Minute)
		if got := f.node("n5").GetHealthPermille(); got != Full {
			t.Errorf("%s: health %d after 3 good minutes, want 1000", what, got)
		}
	}
}

// TestDetectorObservers verifies that a node keeps its weight if one observer cannot reach
// it, but loses weight if most observers cannot.
func TestDetectorObservers(t *testing.T) {
	f := newFleet(t, 8)
	blind := map[string]bool{"n1": true}
	f.change = func(b *clusterv1.Heartbeat) {
		by := b.GetNode()
		if by == "n1" || by == "n2" || by == "n3" || by == "n4" {
			b.Peers = append(b.Peers, &clusterv1.PeerSeen{Node: "n5", Reachable: !blind[by]})
		}
	}
	f.run(2 * time.Minute)
	if got := f.node("n5").GetHealthPermille(); got < 750 {
		t.Errorf("health %d by one blind observer of four, want at least 750", got)
	}
	if s := f.status("n5"); s.Observers != 4 || s.Reached != 3 {
		t.Errorf("got %d of %d observers, want 3 of 4", s.Reached, s.Observers)
	}
	blind["n2"], blind["n3"] = true, true
	f.run(30 * time.Second)
	if got := f.node("n5").GetHealthPermille(); got > 500 {
		t.Errorf("health %d by three blind observers of four, want at most 500", got)
	}
}

// TestDetectorBrokenLink verifies that the end of a broken link that stops serving loses all of its
// weight at once, even if another node is already penalized, and that the other end loses none.
func TestDetectorBrokenLink(t *testing.T) {
	f := newFleet(t, 4)
	isBroken := false
	f.change = func(b *clusterv1.Heartbeat) {
		switch b.GetNode() {
		case "n0":
			b.ErrorsPermille = 500
		case "n3":
			b.Ready, b.StandsAside = !isBroken, isBroken
			b.Peers = []*clusterv1.PeerSeen{{Node: "n2", Reachable: !isBroken}}
		}
	}
	f.run(time.Minute)
	isBroken = true
	f.run(healthInterval + 2*time.Second)
	if got := f.node("n3").GetHealthPermille(); got != 0 || f.node("n0").GetHealthPermille() == Full {
		t.Errorf("got the health %d for n3 and %d for n0, want 0 and a penalty", got, f.node("n0").GetHealthPermille())
	}
	f.run(time.Minute)
	if got := f.status("n2").Level; got != Full {
		t.Errorf("the end that keeps serving has the level %d, want 1000", got)
	}
	isBroken = false
	f.run(3 * time.Minute)
	if got := f.node("n3").GetHealthPermille(); got != Full {
		t.Errorf("health %d after the repair, want 1000", got)
	}
}

// TestDetectorJitter verifies that increased round-trip times cost a node half of its
// weight, unless the policy disables jitter detection.
func TestDetectorJitter(t *testing.T) {
	for _, on := range []bool{true, false} {
		f := newFleet(t, 8)
		f.s.Policy.Jitter = on
		l := &link{rng: testkit.Random(t)}
		f.change = func(b *clusterv1.Heartbeat) {
			good := link{rng: l.rng}
			from := &good
			if b.GetNode() == "n5" {
				from = l
			}
			for range 33 {
				b.RttUs = append(b.RttUs, from.sample())
			}
		}
		f.run(5 * time.Minute)
		l.share, l.factor = 0.3, 10
		f.run(18 * time.Second)
		got := f.node("n5").GetHealthPermille()
		lacksPenalty := on && got > 500
		hasUnwantedPenalty := !on && got != Full
		if lacksPenalty || hasUnwantedPenalty {
			t.Errorf("jitter %v: health %d, want it lowered only when it is on", on, got)
		}
	}
}

// The round trips of a client node pass through its core node. n0 to n2 are the core nodes, and n8 is alone on n1.
func TestJitterOfClientNodes(t *testing.T) {
	for name, c := range map[string]struct {
		jittery []string
		moves   bool // n5 fails over to n2, which is further away
		want    []string
	}{
		"one client node":              {jittery: []string{"n5"}, want: []string{"n5"}},
		"a core node":                  {jittery: []string{"n3", "n4", "n5"}},
		"a core node, noticed by some": {jittery: []string{"n4", "n5"}},
		"a core node with one client":  {jittery: []string{"n8"}},
		"a failover":                   {jittery: []string{"n5"}, moves: true},
	} {
		f, rng := newFleet(t, 9), testkit.Random(t)
		f.s.Policy.Jitter = true
		cores := map[string]string{"n3": "n0", "n4": "n0", "n5": "n0", "n6": "n2", "n7": "n2", "n8": "n1"}
		var jittery []string
		f.change = func(b *clusterv1.Heartbeat) {
			path := link{rng: rng, factor: 10}
			if slices.Contains(jittery, b.GetNode()) {
				path.share = 0.3
			}
			for range 33 {
				b.RttUs = append(b.RttUs, path.sample())
			}
			b.CoreNode = cores[b.GetNode()]
		}
		f.run(5 * time.Minute)
		if jittery = c.jittery; c.moves {
			cores["n5"] = "n2"
		}
		var got []string
		for _, change := range find[SetHealth](f.run(time.Minute)) {
			for _, n := range change.Nodes {
				got = append(got, n.GetId())
			}
		}
		if got = slices.Compact(got); !slices.Equal(got, c.want) {
			t.Errorf("%s: the weights of %v have changed, want %v", name, got, c.want)
		}
	}
}

func TestPolicyOf(t *testing.T) {
	if got := PolicyOf(nil); got != DefaultPolicy() {
		t.Errorf("nil: got %+v, want the defaults", got)
	}
	got := PolicyOf(&clusterv1.HealthPolicy{
		SuspectAfter:     5,
		HeartbeatMs:      500,
		StepUpMs:         1000,
		DeadbandPermille: 900,
		FreezePermille:   500,
	})
	want := Policy{5, 500 * time.Millisecond, time.Second, maxDeadband, 0.5, false}
	if got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

// BenchmarkTick measures one tick of a leader that monitors 1000 nodes. A leader ticks five
// times per second.
func BenchmarkTick(b *testing.B) {
	f := &fleet{d: NewDetector(begin), now: begin, silent: map[string]bool{}}
	f.s = TickInput{VoterStatus: VoterStatus{Connected: true, Leading: true}, Policy: DefaultPolicy()}
	for i := range 1000 {
		f.s.Record = append(f.s.Record, &clusterv1.Node{Id: fmt.Sprintf("n%04d", i), Incarnation: 1, Weight: 100,
			HealthPermille: Full, State: clusterv1.NodeState_NODE_STATE_ACTIVE})
	}
	for b.Loop() {
		f.run(200 * time.Millisecond)
	}
}
