package peers

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

const (
	interval = time.Second
	timeout  = 3 * time.Second
	step     = 50 * time.Millisecond // also the delay of a message
)

// mesh connects Tables in virtual time, like embedded servers with a route between each pair.
type mesh struct {
	t       *testing.T
	now     time.Time
	names   []string
	tables  map[string]*Table // only the running nodes
	due     map[string]time.Time
	cut     map[[2]string]bool // links that drop all messages
	routes  map[[2]string]uint64
	flight  []message
	counter uint64

	coreOf map[string]string // the server that each client node uses
	breaks map[string]uint64
	muted  string // a node whose heartbeats are dropped
	moving string // a node whose move is unfinished
	quiet  []string
	late   []string
	disks  map[string]Disk
	slow   string // the node that turns client nodes away

	announcement []byte               // of every node
	hasNoRoutes  bool                 // the nodes cannot see the routes, as with external NATS
	lateness     func() time.Duration // if it is set, it delays each heartbeat, as a busy machine does
}

type message struct {
	to string
	h  Heartbeat
}

func pair(a, b string) [2]string { return [2]string{min(a, b), max(a, b)} }

// newMesh returns a mesh whose nodes n1, n2 and so on are all accepting.
func newMesh(t *testing.T, size int, options ...func(*mesh)) *mesh {
	m := &mesh{
		t:      t,
		now:    time.Unix(1e9, 0),
		tables: map[string]*Table{},
		due:    map[string]time.Time{},
		cut:    map[[2]string]bool{},
		routes: map[[2]string]uint64{},
	}
	for _, option := range options {
		option(m)
	}
	for i := range size {
		m.names = append(m.names, fmt.Sprint("n", i+1))
	}
	for _, name := range m.names {
		m.start(name)
	}
	m.run(time.Second)
	m.wantAccepting(m.names...)
	return m
}

func (m *mesh) start(name string) {
	m.counter++
	m.tables[name] = NewTable(Config{
		Self:      ID{name, fmt.Sprint(m.counter)},
		Interval:  interval,
		Timeout:   timeout,
		Clustered: true,
	}, m.now)
	m.due[name] = m.now
	for other := range m.tables {
		if !m.cut[pair(name, other)] {
			m.connect(name, other)
		}
	}
}

func (m *mesh) connect(a, b string) {
	m.counter++
	m.routes[pair(a, b)] = m.counter
}

func (m *mesh) kill(name string) {
	delete(m.tables, name)
	for _, other := range m.names {
		if !m.cut[pair(name, other)] {
			delete(m.routes, pair(name, other))
		}
	}
}

func (m *mesh) stop(name string) {
	h := m.tables[name].NextHeartbeat(m.now)
	h.Accepting, h.Leaving = false, true
	m.send(h)
	m.deliver()
	m.kill(name)
}

// heal repairs a link whose route has timed out.
func (m *mesh) heal(a, b string) {
	delete(m.cut, pair(a, b))
	delete(m.routes, pair(a, b))
	if m.tables[a] != nil && m.tables[b] != nil {
		m.connect(a, b)
	}
}

func (m *mesh) serverOf(name string) string { return cmp.Or(m.coreOf[name], name) }

func (m *mesh) send(h Heartbeat) {
	if h.Node == m.muted {
		return
	}
	h.Announcement = m.announcement
	for _, to := range m.names {
		if link := pair(m.serverOf(h.Node), m.serverOf(to)); m.routes[link] != 0 && !m.cut[link] {
			m.flight = append(m.flight, message{to, h})
		}
	}
}

func (m *mesh) deliver() {
	for _, msg := range m.flight {
		if table := m.tables[msg.to]; table != nil {
			table.Receive(msg.h, m.now)
		}
	}
	m.flight = nil
}

func (m *mesh) run(d time.Duration) {
	for end := m.now.Add(d); m.now.Before(end); m.now = m.now.Add(step) {
		m.deliver()
		for _, name := range m.names {
			table := m.tables[name]
			if table == nil {
				continue
			}
			if m.now.Before(m.due[name]) && !table.HasNews() && table.State().Started {
				continue
			}
			s := Surroundings{Members: map[string]bool{}, Routes: map[string]uint64{}, Connected: true}
			for _, other := range m.names {
				if other != name && m.coreOf[other] == "" {
					s.Members[other], s.Routes[other] = true, m.routes[pair(name, other)]
				}
			}
			if core := m.coreOf[name]; core != "" {
				s.IsClient = true
				s.Core = core
				s.Routes = nil
				s.Connected = m.tables[core] != nil
				s.Breaks = m.breaks[name]
			}
			s.IsQuiet, s.IsMoving, s.Disk = slices.Contains(m.quiet, name), name == m.moving, m.disks[name]
			s.TurnsAway, s.IsLate = name == m.slow, slices.Contains(m.late, name)
			if m.hasNoRoutes {
				s.Routes = nil
			}
			table.Observe(s, m.now)
			m.send(table.NextHeartbeat(m.now))
			m.due[name] = m.now.Add(interval)
			if m.lateness != nil {
				m.due[name] = m.due[name].Add(m.lateness())
			}
		}
	}
}

func (m *mesh) where(matches func(State) bool) (names []string) {
	for _, name := range m.names {
		if table := m.tables[name]; table != nil && matches(table.State()) {
			names = append(names, name)
		}
	}
	return names
}

func (m *mesh) accepting() []string { return m.where(func(s State) bool { return s.Err == nil }) }

func (m *mesh) want(what string, got []string, want ...string) {
	m.t.Helper()
	if !slices.Equal(got, want) {
		for name, table := range m.tables {
			m.t.Logf("%s: %+v", name, table.State())
		}
		m.t.Fatalf("%s: got %v, want %v", what, got, want)
	}
}

func (m *mesh) wantAccepting(want ...string) {
	m.t.Helper()
	m.want("accepting", m.accepting(), want...)
}

func (m *mesh) wantAtRisk(want ...string) {
	m.t.Helper()
	m.want("at risk", m.where(func(s State) bool { return s.AtRiskUntil.After(m.now) }), want...)
}

func (m *mesh) wantLosses(want ...string) {
	m.t.Helper()
	m.want("with losses", m.where(func(s State) bool { return s.Losses > 0 }), want...)
}

func (m *mesh) wantUnheard(want ...string) {
	m.t.Helper()
	m.want("missing an origin", m.where(func(s State) bool { return s.Unheard != nil }), want...)
}

// wantWarned compares the nodes that have ever been at risk.
func (m *mesh) wantWarned(want ...string) {
	m.t.Helper()
	m.want("ever at risk", m.where(func(s State) bool { return !s.AtRiskUntil.IsZero() }), want...)
}

func TestPlannedRestartIsNotReported(t *testing.T) {
	m := newMesh(t, 3)
	m.stop("n3")
	m.run(step)
	m.want("linked with n1", []string{m.tables["n1"].Linked()[0].Node}, "n2")
	m.start("n3")
	for range 100 {
		m.run(step)
		m.wantAtRisk()
	}
	m.wantAccepting("n1", "n2", "n3")
	m.wantLosses()
}

// TestCrashIsARiskButNoLoss verifies that a crash does not disconnect the clients of other nodes,
// however soon the node returns.
func TestCrashIsARiskButNoLoss(t *testing.T) {
	for _, away := range []time.Duration{step, time.Second, 2500 * time.Millisecond, 20 * time.Second} {
		m := newMesh(t, 3)
		m.kill("n1")
		m.run(away)
		m.start("n1")
		m.run(10 * time.Second)
		m.wantWarned("n2", "n3")
		m.wantAccepting("n1", "n2", "n3")
		m.wantAtRisk()
		m.wantLosses()
	}
}

func TestFailureOfAQuietNodeIsNoRisk(t *testing.T) {
	for name, fail := range map[string]func(*mesh){
		"crash":       func(m *mesh) { m.kill("n3") },
		"hang":        func(m *mesh) { delete(m.tables, "n3") },
		"broken link": func(m *mesh) { m.cut[pair("n2", "n3")] = true },
	} {
		t.Run(name, func(t *testing.T) {
			m := newMesh(t, 3)
			m.quiet = m.names
			m.run(2 * interval)
			fail(m)
			m.run(time.Minute)
			m.wantWarned()
			m.wantUnheard()
		})
	}
}

func TestBriefSilenceIsNoRisk(t *testing.T) {
	for offset := time.Duration(0); offset < interval; offset += step {
		m := newMesh(t, 3)
		m.run(offset)
		frozen := m.tables["n3"]
		delete(m.tables, "n3")
		m.run(timeout - 2*step)
		m.tables["n3"] = frozen
		m.run(2 * timeout)
		for _, name := range []string{"n1", "n2"} {
			if !m.tables[name].State().AtRiskUntil.IsZero() {
				t.Errorf("%s was at risk, with the offset %v", name, offset)
			}
		}
	}
}

func TestStartWaitsForEveryAcceptingNode(t *testing.T) {
	m := newMesh(t, 3)
	m.stop("n1")
	m.cut[pair("n1", "n3")] = true
	delete(m.routes, pair("n1", "n3"))
	m.start("n1")
	m.run(10 * time.Second)
	m.want("exchanging", m.where(func(s State) bool { return s.Exchanging }))
	m.run(time.Minute)
	m.wantAccepting("n2", "n3") // although n1 has the lower ID
	m.wantLosses()
	m.want("broken links of n3", m.tables["n3"].State().Broken, "n1")
	m.heal("n1", "n3")
	m.run(2 * time.Second)
	m.wantAccepting("n1", "n2", "n3")
	m.wantLosses()
}

// TestSlowExchangeIsNoBrokenLink delays the messages on a new route, as many subscriptions do.
func TestSlowExchangeIsNoBrokenLink(t *testing.T) {
	m := newMesh(t, 3)
	m.stop("n3")
	m.start("n3")
	m.cut[pair("n1", "n3")] = true
	m.run(20 * time.Second)
	m.wantAccepting("n1", "n2")
	m.want("with broken links", m.where(func(s State) bool { return s.Broken != nil }))
	m.want("exchanging", m.where(func(s State) bool { return s.Exchanging }), "n3")
	delete(m.cut, pair("n1", "n3"))
	m.run(2 * time.Second)
	m.wantAccepting("n1", "n2", "n3")
	m.wantLosses()
}

func TestBrokenLink(t *testing.T) {
	m := newMesh(t, 3)
	m.cut[pair("n2", "n3")] = true
	m.run(5500 * time.Millisecond)
	m.wantAtRisk("n2", "n3")
	m.run(5 * time.Second)
	m.wantAccepting("n1", "n2")
	m.wantLosses("n2", "n3")
	m.wantUnheard("n2", "n3")
	missed := m.tables["n2"].State().Unheard
	if err := m.tables["n3"].State().Err; !strings.Contains(err.Error(), "between n2 and n3") {
		t.Errorf("got %v, want both ends of the link", err)
	}
	losses := m.tables["n2"].State().Losses
	for range 120 {
		m.run(time.Second)
		m.wantAccepting("n1", "n2")
	}
	if got := m.tables["n2"].State().Unheard; !maps.Equal(got, missed) {
		t.Errorf("n2 has missed %v and then %v, although n3 was not accepting", missed, got)
	}
	m.want("broken links of n2", m.tables["n2"].State().Broken, "n3")
	m.heal("n2", "n3")
	m.run(5 * time.Second)
	m.wantAccepting("n1", "n2", "n3")
	m.wantAtRisk()
	m.wantUnheard()
	m.wantLosses("n2", "n3")
	if got := m.tables["n2"].State().Losses; got != losses {
		t.Errorf("n2 counted %d further losses while n3 was not accepting", got-losses)
	}
}

func TestLinkOfALateNodeBreaksLater(t *testing.T) {
	m := newMesh(t, 3)
	m.late = []string{"n2"}
	m.run(2 * interval)
	m.cut[pair("n2", "n3")] = true
	m.run(10 * time.Second)
	m.wantAccepting("n1", "n2", "n3")
	m.wantLosses()
	m.run(5 * time.Second)
	m.wantAccepting("n1", "n2")
}

func TestLateNodeFailsLaterUnlessItsRouteCloses(t *testing.T) {
	hasFailedPeer := func(s State) bool { return slices.Contains(s.Failed, "n3") }
	m := newMesh(t, 3)
	m.late = []string{"n3"}
	m.run(2 * interval)
	m.muted = "n3"
	m.run(3 * timeout)
	m.want("nodes that have given up on n3", m.where(hasFailedPeer))
	m.run(2 * timeout)
	m.want("nodes that have given up on n3", m.where(hasFailedPeer), "n1", "n2")

	m = newMesh(t, 3)
	m.late = []string{"n1", "n2", "n3"}
	m.run(2 * interval)
	m.kill("n3")
	m.run(timeout)
	m.want("nodes that have given up on n3", m.where(hasFailedPeer), "n1", "n2")
}

func TestDetour(t *testing.T) {
	m := newMesh(t, 3)
	want := func(from, to, via string) {
		t.Helper()
		if got := m.tables[from].Detour(to, m.now); got != via {
			t.Errorf("%s reaches %s through %q, want %q", from, to, got, via)
		}
	}
	want("n2", "n3", "")
	m.cut[pair("n2", "n3")] = true
	m.run(4 * time.Second)
	want("n2", "n3", "n1")
	m.run(20 * time.Minute)
	want("n2", "n3", "n1")
	want("n3", "n2", "n1")
	want("n1", "n3", "")
	m.cut[pair("n1", "n3")] = true
	m.run(5 * time.Second)
	want("n2", "n3", "")
	want("n3", "n2", "")
}

// TestOnlyOneEndStandsAside varies the times of the heartbeats, so that one end of a link can find it
// broken while the other end's latest Status still counts the link.
func TestOnlyOneEndStandsAside(t *testing.T) {
	for seed := range uint64(1000) {
		r := rand.New(rand.NewPCG(seed, 0))
		m := newMesh(t, 3)
		m.lateness = func() time.Duration { return time.Duration(r.IntN(8)) * step }
		m.run(time.Duration(100+r.IntN(100)) * step)
		m.cut[pair("n2", "n3")] = true
		for range 10 * time.Second / step {
			m.run(step)
			if accepting := m.accepting(); len(accepting) < 3 {
				m.want(fmt.Sprint("accepting with seed ", seed), accepting, "n1", "n2")
			}
		}
		m.wantAccepting("n1", "n2")
	}
}

func TestNodeWithMoreBrokenLinksStandsAside(t *testing.T) {
	m := newMesh(t, 5)
	m.cut[pair("n1", "n4")], m.cut[pair("n1", "n5")] = true, true
	m.run(10 * time.Second)
	m.wantAccepting("n2", "n3", "n4", "n5")
}

func TestSlowNodeStandsAside(t *testing.T) {
	m := newMesh(t, 3)
	m.slow = "n2"
	m.run(2 * interval)
	m.cut[pair("n2", "n3")] = true
	m.run(10 * time.Second)
	m.wantAccepting("n1", "n3")
	m.slow = "" // its probation ends while the link is still broken
	m.run(10 * time.Second)
	m.wantAccepting("n1", "n3")
	clear(m.cut)
	m.run(10 * time.Second)
	m.wantAccepting("n1", "n2", "n3")
}

// A node whose disk has stalled keeps sending heartbeats, but counts as failed.
func TestSuspendedNode(t *testing.T) {
	m := newMesh(t, 3)
	m.disks = map[string]Disk{"n1": DiskSuspended, "n3": DiskSlow}
	m.run(2 * interval)
	m.wantAccepting("n2", "n3")
	n2 := m.tables["n2"]
	if s := n2.State(); !slices.Equal(s.Failed, []string{"n1"}) || !s.Cores["n1"].HasNoStreams || s.Broken != nil {
		t.Errorf("got %+v, want that n1 has failed without a broken link", s)
	}
	want := map[string]Condition{"n1": {Disk: DiskSuspended}, "n3": {IsAccepting: true, Disk: DiskSlow}}
	if got := n2.Conditions(); !maps.Equal(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
	if all, _ := n2.Announcements(); !slices.Equal(slices.Collect(maps.Keys(all)), []string{"n3"}) {
		t.Errorf("a change of the rules would wait for %v, want only n3", all)
	}
	m.disks = nil
	m.run(2 * interval)
	m.wantAccepting("n1", "n2", "n3")
	m.wantLosses()
}

func TestConditionsShowBrokenLinks(t *testing.T) {
	m := newMesh(t, 5)
	m.cut[pair("n1", "n3")], m.cut[pair("n2", "n4")] = true, true
	m.run(10 * time.Second)
	want := map[string]Condition{
		"n2": {IsAccepting: true, HasBrokenLink: true}, "n4": {HasBrokenLink: true}, "n5": {IsAccepting: true},
	}
	if got := m.tables["n1"].Conditions(); !maps.Equal(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestResetRouteIsALoss(t *testing.T) {
	m := newMesh(t, 3)
	m.connect("n1", "n2") // no heartbeat is lost
	m.run(2500 * time.Millisecond)
	m.wantAccepting("n1", "n2", "n3")
	m.wantLosses("n1", "n2")
	m.wantWarned()
}

func TestIsolatedNode(t *testing.T) {
	m := newMesh(t, 3)
	m.cut[pair("n1", "n2")], m.cut[pair("n1", "n3")] = true, true
	m.run(4500 * time.Millisecond)
	m.wantAccepting("n2", "n3")
	m.run(time.Second)
	m.wantAtRisk("n1", "n2", "n3")
	m.run(time.Hour / 4)
	m.wantAccepting("n2", "n3")
	m.heal("n1", "n2")
	m.heal("n1", "n3")
	m.run(5 * time.Second)
	m.wantAccepting("n1", "n2", "n3")
	m.wantLosses("n1")
}

// TestStartBesideDeadProcesses starts a node while the others still list a process that has died.
// The node need not wait if that process was its own predecessor.
func TestStartBesideDeadProcesses(t *testing.T) {
	for dead, delay := range map[string]time.Duration{"n1": 0, "n2": timeout} {
		m := newMesh(t, 3, func(m *mesh) { m.hasNoRoutes = true })
		m.kill(dead)
		if dead != "n1" {
			m.stop("n1")
		}
		m.start("n1")
		for range (delay + 2*interval) / step {
			m.run(step)
			m.want("with broken links", m.where(func(s State) bool { return s.Broken != nil }))
		}
		if err := m.tables["n1"].State().Err; err != nil {
			t.Errorf("after the death of %s: %v", dead, err)
		}
	}
}

// TestRandomFaults verifies that the accepting nodes become fully connected and stay the same, and
// that all nodes accept again after the repair.
func TestRandomFaults(t *testing.T) {
	for seed := range uint64(60) {
		r := rand.New(rand.NewPCG(seed, 0))
		m := newMesh(t, 3+2*r.IntN(2))
		for range 1 + r.IntN(6) {
			a, b := m.names[r.IntN(len(m.names))], m.names[r.IntN(len(m.names))]
			switch {
			case a != b && r.IntN(4) > 0:
				m.cut[pair(a, b)] = true
			case a != b:
				m.heal(a, b)
			case m.tables[a] == nil:
				m.start(a)
			default:
				m.kill(a)
			}
			m.run(time.Duration(r.IntN(120)) * step)
		}
		m.run(15 * time.Second)
		accepting := m.accepting()
		for _, a := range accepting {
			for _, b := range accepting {
				if m.cut[pair(a, b)] {
					t.Fatalf("seed %d: %s and %s are both accepting, but their link is cut (%v)", seed, a, b, m.cut)
				}
			}
		}
		for range 20 {
			m.run(time.Second / 2)
			m.want(fmt.Sprint("accepting with seed ", seed), m.accepting(), accepting...)
		}
		for link := range m.cut {
			m.heal(link[0], link[1])
		}
		for _, name := range m.names {
			if m.tables[name] == nil {
				m.start(name)
			}
		}
		m.run(10 * time.Second)
		m.want(fmt.Sprint("accepting after the repair with seed ", seed), m.accepting(), m.names...)
		m.wantAtRisk()
	}
}

// TestDelayedPeer verifies that the heartbeats that a cut has held up do not make the publications
// between them look recent.
func TestDelayedPeer(t *testing.T) {
	m := newMesh(t, 3)
	m.run(2 * interval)
	sender, receiver := m.tables["n1"], m.tables["n2"]
	if got := receiver.State().Delayed; got != nil {
		t.Fatalf("healthy cluster: got %v, want no delayed peer", got)
	}
	wantStart := func(when string) {
		t.Helper()
		got := receiver.State().Delayed
		late := got[sender.cfg.Self.Process].Sub(sender.Start())
		if len(got) != 1 || late < -time.Nanosecond || late > step {
			t.Errorf("%s: got %v, want only n1 with the start %v", when, got, sender.Start())
		}
	}
	m.cut[pair("n1", "n2")], m.cut[pair("n1", "n3")] = true, true
	m.run(interval)
	heldUp := sender.NextHeartbeat(m.now)
	m.run(2 * timeout)
	wantStart("during the cut")
	receiver.Receive(heldUp, m.now)
	wantStart("after an old heartbeat")
	clear(m.cut)
	m.run(2 * timeout)
	wantStart("after the cut")
	m.run(maxBacklogTime)
	if got := receiver.State().Delayed; got != nil {
		t.Errorf("long after the cut: got %v, want no delayed peer", got)
	}
}

func TestDelayedPeerAfterUpgrade(t *testing.T) {
	m := newMesh(t, 3)
	m.run(2 * interval)
	sender, receiver := m.tables["n1"], m.tables["n2"]
	around := sender.around
	around.Origin, around.Inherited = "first", time.Hour
	sender.Observe(around, m.now)
	receiver.Receive(sender.NextHeartbeat(m.now), m.now)
	m.cut[pair("n1", "n2")], m.cut[pair("n1", "n3")] = true, true
	m.run(2 * timeout)
	got, want := receiver.State().Delayed, sender.Start().Add(-time.Hour)
	if late := got["first"].Sub(want); len(got) != 1 || late < -time.Nanosecond || late > step {
		t.Errorf("got %v, want only the inherited origin with the start %v", got, want)
	}
}

// TestBothEndsCountTheLoss varies the times of the heartbeats, so that one end can stop accepting before
// the other end has found the link broken. It had confirmed publications until then.
func TestBothEndsCountTheLoss(t *testing.T) {
	missed := 0
	for seed := range uint64(1000) {
		r := rand.New(rand.NewPCG(seed, 0))
		m := newMesh(t, 3)
		m.lateness = func() time.Duration { return time.Duration(r.IntN(8)) * step }
		m.run(time.Duration(r.IntN(100)) * step)
		m.cut[pair("n2", "n3")] = true
		m.run(15 * time.Second)
		hasLost := m.where(func(s State) bool { return s.Losses > 0 })
		isMissing := m.where(func(s State) bool { return s.Unheard != nil })
		if ends := []string{"n2", "n3"}; !slices.Equal(hasLost, ends) || !slices.Equal(isMissing, ends) {
			missed++
		}
	}
	if missed > 0 {
		t.Errorf("with %d of 1,000 seeds, the loss was not counted by exactly the two ends", missed)
	}
}

func TestAnnouncementsCrossBrokenLink(t *testing.T) {
	m := newMesh(t, 3)
	m.cut[pair("n1", "n2")] = true
	m.run(10 * time.Second)
	m.announcement = []byte("version 2")
	m.run(3 * interval)
	for _, ends := range [][2]string{{"n1", "n2"}, {"n2", "n1"}} {
		if all, _ := m.tables[ends[0]].Announcements(); string(all[ends[1]]) != "version 2" {
			t.Errorf("%s knows %q of %s, want the announcement that n3 has received", ends[0], all[ends[1]], ends[1])
		}
	}
}
