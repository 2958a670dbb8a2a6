package peers

import (
	"slices"
	"testing"
	"time"

	"hawser/proto/support/lateness"
)

// newCoreMesh returns the core nodes n1 to n3, and one client node for each: n4, n5 and n6.
func newCoreMesh(t *testing.T) *mesh {
	return newMesh(t, 6, func(m *mesh) {
		m.coreOf, m.breaks = map[string]string{"n4": "n1", "n5": "n2", "n6": "n3"}, map[string]uint64{}
	})
}

// failOver reconnects a client node to another core node.
func (m *mesh) failOver(client, core string) {
	m.coreOf[client], m.due[client] = core, m.now
	m.breaks[client]++
}

func TestOnlyCoreNodesAreAwaited(t *testing.T) {
	m := newCoreMesh(t)
	for name, want := range map[string][]string{"n1": {"n2", "n3"}, "n4": {"n1", "n2", "n3"}} {
		var got []string
		for _, id := range m.tables[name].Linked() {
			got = append(got, id.Node)
		}
		m.want("awaited by "+name, got, want...)
	}
}

func TestClientsDoNotCountTowardTheMajority(t *testing.T) {
	m := newCoreMesh(t)
	for _, name := range []string{"n3", "n4", "n5", "n6"} {
		m.kill(name)
	}
	m.run(2 * timeout)
	m.wantAccepting("n1", "n2")

	m = newCoreMesh(t)
	m.coreOf["n5"], m.coreOf["n6"] = "n1", "n1"
	m.run(interval)
	m.cut[pair("n1", "n2")], m.cut[pair("n1", "n3")] = true, true
	m.run(2 * timeout)
	m.wantAccepting("n2", "n3")
}

func TestPlannedMoveIsNotReported(t *testing.T) {
	m := newCoreMesh(t)
	m.coreOf["n4"] = "n2"
	m.run(interval)
	m.stop("n1")
	m.run(2 * timeout)
	m.start("n1")
	m.run(interval)
	m.wantAccepting(m.names...)
	m.wantAtRisk()
	m.wantLosses()
}

// TestClientRecoversBeforeTheTimeout verifies that no client node waits for the silence of a core node that has
// crashed. A node that stays unready for that long would start moving its clients away.
// TestStalledMoveDelaysAllPeers covers a client node whose heartbeats still pass through its previous core node, while a
// broken link holds up the publications on its next one.
func TestStalledMoveDelaysAllPeers(t *testing.T) {
	m := newCoreMesh(t)
	wantDelayed := func(when string, want int) {
		t.Helper()
		if got := m.tables["n4"].State().Delayed; len(got) != want {
			t.Errorf("%s: got %v, want %d delayed peers", when, got, want)
		}
	}
	m.run(2 * interval)
	m.moving = "n4"
	m.run(timeout)
	wantDelayed("during a short move", 0)
	m.run(3 * interval)
	wantDelayed("during a stalled move", len(m.names)-1)
	m.moving = ""
	m.run(2 * timeout)
	wantDelayed("after the move", len(m.names)-1)
	m.run(maxBacklogTime)
	wantDelayed("long after the move", 0)
}

func TestClientRecoversBeforeTheTimeout(t *testing.T) {
	m := newCoreMesh(t)
	m.kill("n1")
	m.failOver("n4", "n2")
	m.run(interval + 500*time.Millisecond)
	m.wantAccepting("n2", "n3", "n4", "n5", "n6")
	m.wantLosses("n4")
	m.run(timeout + interval)
	m.wantAtRisk("n2", "n3", "n4", "n5", "n6")
}

func TestClientFollowsItsCoreNode(t *testing.T) {
	m := newCoreMesh(t)
	m.cut[pair("n2", "n3")] = true
	m.run(4 * timeout)
	m.wantAccepting("n1", "n2", "n4", "n5")
	m.want("with a broken link", m.where(func(s State) bool { return s.Broken != nil }), "n2", "n3")
	m.wantUnheard("n2", "n3", "n5", "n6")
	m.failOver("n6", "n1")
	m.run(interval)
	m.wantAccepting("n1", "n2", "n4", "n5", "n6")
}

// TestOverloadedClientCanCatchUp covers a client node that receives heartbeats, but is too busy to send its own.
func TestOverloadedClientCanCatchUp(t *testing.T) {
	m := newCoreMesh(t)
	m.muted = "n4"
	m.run(4 * timeout)
	m.muted = ""
	m.run(timeout)
	m.wantAccepting(m.names...)
	if m.tables["n4"].State().Losses == 0 {
		t.Error("the client has not noticed the loss of its links")
	}
	m.wantUnheard()
}

// TestClientRemembersThatItsCoreNodeIsLate covers a core node whose heartbeats then arrive too late as well.
func TestClientRemembersThatItsCoreNodeIsLate(t *testing.T) {
	m := newCoreMesh(t)
	isCoreLate := func(s State) bool { return s.IsCoreLate }
	m.late = []string{"n1"}
	m.run(2 * interval)
	m.muted = "n1"
	m.run(2 * timeout)
	m.want("nodes that depend on a late core node", m.where(isCoreLate), "n2", "n3", "n4")
	m.run(lateness.Factor * timeout)
	m.want("clients of a late core node", m.where(isCoreLate), "n4")
	m.muted, m.late = "", nil
	m.run(2 * interval)
	m.want("clients of a late core node", m.where(isCoreLate))
}

func TestAllNodesLearnOfALateNode(t *testing.T) {
	m := newCoreMesh(t)
	knowsOfLateness := func(s State) bool { return m.now.Sub(s.LateAt) <= 2*interval }
	m.want("nodes that know of a late node", m.where(knowsOfLateness))
	m.late = []string{"n4"}
	m.run(2 * interval)
	m.want("nodes that know of a late node", m.where(knowsOfLateness), m.names...)
	m.late = nil
	m.run(4 * interval)
	m.want("nodes that know of a late node", m.where(knowsOfLateness))
}

func TestClientLearnsOfAResetRoute(t *testing.T) {
	m := newCoreMesh(t)
	m.connect("n1", "n2")
	m.run(timeout)
	m.wantLosses("n1", "n2", "n4", "n5")
}

func TestClientsListOnlyCoreNodes(t *testing.T) {
	m := newCoreMesh(t)
	var got []string
	for _, heard := range m.tables["n4"].NextHeartbeat(m.now).Hears {
		got = append(got, heard.Node)
	}
	m.want("listed by n4", got, "n1", "n2", "n3")
	if all, _ := m.tables["n4"].Announcements(); len(all) != 5 {
		t.Errorf("n4 has the announcements of %d nodes, want 5", len(all))
	}
}

func TestIsSilent(t *testing.T) {
	m := newCoreMesh(t)
	want := func(node string, want bool) {
		t.Helper()
		if got := m.tables["n4"].IsSilent(node, m.now); got != want {
			t.Errorf("IsSilent(%s) = %v, want %v", node, got, want)
		}
	}
	m.kill("n5")
	want("n5", false)
	m.run(timeout + interval)
	want("n5", true)
	want("n6", false)
	want("unknown", false)
	m.start("n5")
	m.run(interval)
	want("n5", false)
}

// TestFailureOfAClientIsNoRisk verifies that the subscribers on other nodes are not notified.
func TestFailureOfAClientIsNoRisk(t *testing.T) {
	m := newCoreMesh(t)
	m.kill("n4")
	m.tables["n5"].NextHeartbeat(m.now) // is lost in the reconnect
	m.failOver("n5", "n1")
	for range 3 * timeout / interval {
		m.run(interval)
		m.want("other nodes at risk", slices.DeleteFunc(m.where(func(s State) bool { return !s.AtRiskUntil.IsZero() }),
			func(n string) bool { return n == "n5" }))
	}
	m.wantLosses("n5")
}

// TestFailedClientIsARiskAfterABreak verifies that a node warns if it cannot fetch what its own reconnect has lost.
func TestFailedClientIsARiskAfterABreak(t *testing.T) {
	m := newCoreMesh(t)
	m.failOver("n5", "n1")
	m.run(3 * timeout)
	m.wantWarned()
	m.failOver("n5", "n2")
	m.kill("n4")
	m.run(3 * timeout)
	m.wantWarned("n5")
}

func TestLateClientKeepsAccepting(t *testing.T) {
	m := newCoreMesh(t)
	isLinked := func() bool { _, is := m.tables["n1"].Conditions()["n4"]; return is }
	m.late = []string{"n4"}
	m.run(2 * interval)
	m.muted = "n4"
	m.run((lateness.Factor - 1) * timeout)
	m.want("accepting nodes", m.accepting(), m.names...)
	if !isLinked() {
		t.Error("the core node has given up a late client node before the extended timeout")
	}
	m.run(timeout + 2*interval)
	m.want("accepting nodes", m.accepting(), "n1", "n2", "n3", "n5", "n6")
	if isLinked() {
		t.Error("the core node is still linked with a silent client node")
	}
}

// TestLateClientAddsNoLoad covers a client node that has lost contact with the core nodes, because it lacks CPU time.
// Every node reads the heartbeats of the core nodes, so these must not become more frequent or larger.
func TestLateClientAddsNoLoad(t *testing.T) {
	for _, isLate := range []bool{true, false} {
		m := newCoreMesh(t)
		m.announcement = []byte("rules")
		m.run(2 * interval)
		m.muted = "n4"
		m.run(2 * timeout)
		core, h := m.tables["n1"], m.tables["n4"].NextHeartbeat(m.now)
		core.NextHeartbeat(m.now)
		h.IsLate, h.Unlinked = isLate, []string{"n2"}
		core.Receive(h, m.now)
		if core.HasNews() == isLate {
			t.Errorf("late: %v; the core node sends an early heartbeat: %v", isLate, core.HasNews())
		}
		next := core.NextHeartbeat(m.now)
		if !slices.ContainsFunc(next.Hears, func(h Heard) bool { return h.Node == "n4" }) {
			t.Errorf("late: %v; the next heartbeat does not list the client node: %v", isLate, next.Hears)
		}
		if slices.ContainsFunc(next.Hears, func(h Heard) bool { return h.Announcement != nil }) {
			t.Errorf("late: %v; the next heartbeat repeats announcements: %v", isLate, next.Hears)
		}
	}
}
