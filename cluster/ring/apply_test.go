package ring

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	clusterv1 "hawser/proto/cluster/v1"
)

const (
	ok          = clusterv1.Code_CODE_OK
	same        = clusterv1.Code_CODE_UNCHANGED
	invalidCode = clusterv1.Code_CODE_INVALID
	missing     = clusterv1.Code_CODE_NOT_FOUND
	conflicting = clusterv1.Code_CODE_CONFLICT
	forbade     = clusterv1.Code_CODE_FORBIDDEN
	notYet      = clusterv1.Code_CODE_UNSUPPORTED
)

func TestBootstrap(t *testing.T) {
	w := &world{t: t, now: 5}
	w.refused(conflicting, &clusterv1.SetWeight{Id: "n1", Weight: 1})
	w.refused(invalidCode, &clusterv1.Bootstrap{})
	w.refused(invalidCode, &clusterv1.Bootstrap{
		ClusterId: "c1",
		Config:    &clusterv1.RingConfig{BoundedLoadPercent: 100},
	})
	w.do(&clusterv1.Bootstrap{ClusterId: "c1"})
	if got := w.state.GetConfig().GetPointsPerWeight_100(); got != DefaultPointsPerWeight100 {
		t.Errorf("got %d points per weight 100, want the default", got)
	}
	if !proto.Equal(w.state.GetHealth(), DefaultHealthPolicy()) {
		t.Errorf("got health policy %v, want the default", w.state.GetHealth())
	}
	if w.state.GetVersion() != 0 || w.state.GetModifyIndex() != w.index ||
		w.state.GetRingHash() != NewView(w.state).Ring.Hash() {
		t.Errorf("got %v, want version 0 at index %d with the hash of an empty ring", w.state, w.index)
	}
	w.refused(same, &clusterv1.Bootstrap{ClusterId: "c1"})
	w.refused(forbade, &clusterv1.Bootstrap{ClusterId: "c2"})
}

func TestRegister(t *testing.T) {
	w := newWorld(t, "n1")
	n := w.node("n1")
	if n.GetState() != active || n.GetHealthPermille() != 1000 || n.GetJoinedMs() != w.now ||
		n.GetModifyIndex() != w.index {
		t.Errorf("got %v, want it active and healthy, joined at %d", n, w.now)
	}
	for what, change := range map[string]func(n *clusterv1.Node){
		"id":          func(n *clusterv1.Node) { n.Id = "n.1" },
		"long id":     func(n *clusterv1.Node) { n.Id = strings.Repeat("n", 65) },
		"weight":      func(n *clusterv1.Node) { n.Weight = 10_001 },
		"health":      func(n *clusterv1.Node) { n.HealthPermille = 900 },
		"incarnation": func(n *clusterv1.Node) { n.Incarnation = 0 },
		"url":         func(n *clusterv1.Node) { n.PublicUrl = "http://n1:8080" },
		"admin":       func(n *clusterv1.Node) { n.AdminUrl = "n1:8090" },
		"address":     func(n *clusterv1.Node) { n.PeerAddr = "n1 7946" },
		"zone":        func(n *clusterv1.Node) { n.Zone = "a\nb" },
	} {
		bad := node("n2")
		change(bad)
		if r := w.refused(invalidCode, &clusterv1.RegisterNode{Node: bad}); !strings.Contains(r.GetMessage(), "must ") {
			t.Errorf("%s: got %q, want what is wanted", what, r.GetMessage())
		}
	}
	w.refused(invalidCode, &clusterv1.RegisterNode{})
	old := node("n2")
	old.CommandSet = 0
	w.refused(notYet, &clusterv1.RegisterNode{Node: old})
	w.do(&clusterv1.RegisterNode{Node: node("n0"), Joining: true})
	if got := w.node("n0").GetState(); got != joining {
		t.Errorf("got %v, want it joining", got)
	}
	if got := fmt.Sprint(w.view().Ring.Nodes()); got != "[n1]" {
		t.Errorf("got ring of %s, want n1 alone", got)
	}
}

// TestRegisterAgain verifies which incarnations of a node may replace the node's existing
// record.
func TestRegisterAgain(t *testing.T) {
	start := func(incarnation uint64, addr string) *clusterv1.RegisterNode {
		n := node("n1")
		n.Incarnation, n.PeerAddr, n.Weight, n.Program = incarnation, addr, 7, "1.1.0"
		return &clusterv1.RegisterNode{Node: n}
	}
	for _, c := range []struct {
		what  string
		state clusterv1.NodeState
		again *clusterv1.RegisterNode
		want  clusterv1.Code
		after clusterv1.NodeState
	}{
		{"next start", active, start(6, "n1:7946"), ok, active},
		{"next start elsewhere", active, start(6, "other:1"), ok, active},
		{"next start of a draining node", draining, start(6, "n1:7946"), ok, active},
		{"next start of a dead node", down, start(6, "n1:7946"), ok, active},
		{"next start of one that left", left, start(6, "n1:7946"), ok, active},
		{"repeat", active, start(5, "n1:7946"), ok, active},
		{"repeat of a draining node", draining, start(5, "n1:7946"), ok, draining},
		{"two machines", active, start(5, "other:1"), conflicting, active},
		{"two machines, one draining", draining, start(5, "other:1"), conflicting, draining},
		{"late message", active, start(4, "n1:7946"), conflicting, active},
		{"late message after an eviction", down, start(5, "n1:7946"), conflicting, down},
		{"lost disk", down, start(1, "n1:7946"), conflicting, down},
	} {
		t.Run(c.what, func(t *testing.T) {
			w := newWorld(t, "n2")
			n := node("n1")
			n.Incarnation = 5
			w.do(&clusterv1.RegisterNode{Node: n})
			w.put("n1", c.state)
			if r := w.try(c.again); r.GetCode() != c.want {
				t.Fatalf("got %v (%s), want %v", r.GetCode(), r.GetMessage(), c.want)
			}
			got := w.node("n1")
			if got.GetState() != c.after || got.GetWeight() != 100 {
				t.Errorf("got %v of weight %d, want %v, and the operators' weight kept",
					got.GetState(), got.GetWeight(), c.after)
			}
			if c.want == ok && got.GetProgram() != "1.1.0" {
				t.Errorf("got program %s, want what the node says now", got.GetProgram())
			}
		})
	}
	w := newWorld(t, "n1")
	w.refused(same, &clusterv1.RegisterNode{Node: node("n1")})
}

// put moves an active node into the given state.
func (w *world) put(id string, state clusterv1.NodeState) {
	w.t.Helper()
	switch state {
	case active:
	case draining:
		w.do(&clusterv1.StartDrain{Id: id, Drain: &clusterv1.Drain{Id: "d1", Rate: 10}})
	default:
		w.do(&clusterv1.SetNodeState{Id: id, Incarnation: w.node(id).GetIncarnation(), State: state, Reason: "test"})
	}
}

func TestSetNodeState(t *testing.T) {
	for _, c := range []struct {
		from, to clusterv1.NodeState
		want     clusterv1.Code
	}{
		{active, down, ok},
		{active, left, ok},
		{active, active, same},
		{active, draining, invalidCode},
		{active, joining, invalidCode},
		{draining, down, ok},
		{draining, left, ok},
		{draining, active, conflicting},
		{down, active, ok},
		{down, left, ok},
		{down, down, same},
		{left, active, conflicting},
		{left, down, conflicting},
		{active, clusterv1.NodeState_NODE_STATE_UNSPECIFIED, invalidCode},
		{active, 77, invalidCode},
	} {
		w := newWorld(t, "n1", "n2")
		w.put("n1", c.from)
		r := w.try(&clusterv1.SetNodeState{Id: "n1", Incarnation: 1, State: c.to, Reason: "because"})
		if r.GetCode() != c.want {
			t.Errorf("%v to %v: got %v (%s), want %v", c.from, c.to, r.GetCode(), r.GetMessage(), c.want)
		}
		got := w.node("n1")
		hasNewState := got.GetState() == c.to && got.GetStateSinceMs() == w.now
		isApplied := hasNewState && got.GetReason() == "because" && got.GetDrain() == nil
		if c.want == ok && !isApplied {
			t.Errorf("%v to %v: got %v", c.from, c.to, got)
		}
	}
	w := newWorld(t, "n1", "n2")
	w.refused(missing, &clusterv1.SetNodeState{Id: "n9", Incarnation: 1, State: down})
	w.refused(conflicting, &clusterv1.SetNodeState{Id: "n1", Incarnation: 2, State: down})
	w.do(&clusterv1.RegisterNode{Node: node("n3"), Joining: true})
	w.do(&clusterv1.SetNodeState{Id: "n3", Incarnation: 1, State: active})
}

// automatically wraps body in a command that is marked as coming from a control loop.
func automatically(body proto.Message) *clusterv1.Command {
	c := command(body)
	c.Automatic = true
	return c
}

func TestFrozen(t *testing.T) {
	w := newWorld(t, "n1", "n2")
	evict := &clusterv1.SetNodeState{Id: "n1", Incarnation: 1, State: down}
	ill := &clusterv1.SetHealth{Nodes: []*clusterv1.NodeHealth{{Id: "n2", Incarnation: 1, HealthPermille: 500}}}
	w.do(&clusterv1.Freeze{On: true, Reason: "half of the nodes are suspect"})
	w.refused(same, &clusterv1.Freeze{On: true, Reason: "half of the nodes are suspect"})
	for _, body := range []proto.Message{evict, ill} {
		r := w.refusedCommand(conflicting, automatically(body))
		if !strings.Contains(r.GetMessage(), "half of the nodes are suspect") {
			t.Errorf("got %q, want why it is frozen", r.GetMessage())
		}
	}
	if w.state.GetVersion() != 2 {
		t.Errorf("got version %d, want 2: freezing moves no key", w.state.GetVersion())
	}
	w.do(ill) // an operator may change a frozen ring
	w.do(&clusterv1.RegisterNode{Node: node("n3")})
	if r := w.apply(automatically(&clusterv1.SetNodeState{Id: "n3", Incarnation: 1, State: left})); r.GetCode() != ok {
		t.Errorf("a node that stops: got %v, want what it says taken", r)
	}
	w.do(evict)
	w.do(&clusterv1.Freeze{Reason: "never mind"})
	if w.state.GetFrozen() || w.state.GetFrozenReason() != "" {
		t.Errorf("got frozen %v for %q", w.state.GetFrozen(), w.state.GetFrozenReason())
	}
	w.refused(invalidCode, &clusterv1.Freeze{On: true, Reason: strings.Repeat("x", 257)})
}

// TestLastNode verifies that commands are rejected if they would leave no node that accepts
// sessions. The exceptions are an operator marking a node as down and a node leaving the
// cluster.
func TestLastNode(t *testing.T) {
	w := newWorld(t, "n1", "n2")
	w.do(&clusterv1.SetWeight{Id: "n2", Weight: 0})
	w.refused(conflicting, &clusterv1.SetWeight{Id: "n1", Weight: 0})
	w.refused(conflicting, &clusterv1.StartDrain{Id: "n1", Drain: &clusterv1.Drain{Id: "d1"}})
	w.refused(conflicting, &clusterv1.StartDrain{Id: "n1", Drain: &clusterv1.Drain{Id: "d1", Leave: true}})
	w.refused(conflicting, &clusterv1.SetHealth{Nodes: []*clusterv1.NodeHealth{{Id: "n1", Incarnation: 1}}})
	evict := &clusterv1.SetNodeState{Id: "n1", Incarnation: 1, State: down}
	w.refusedCommand(conflicting, automatically(evict))
	w.do(evict)
	w.refused(conflicting, &clusterv1.StartDrain{Id: "n2", Drain: &clusterv1.Drain{Id: "d1"}})
	w.do(&clusterv1.SetWeight{Id: "n2", Weight: 10})
	w.do(&clusterv1.SetNodeState{Id: "n2", Incarnation: 1, State: left})
	if w.view().Ring.Len() != 0 {
		t.Error("a node that left has points")
	}
}

func TestSetHealth(t *testing.T) {
	w := newWorld(t, "n1", "n2")
	health := func(permille uint32, incarnation uint64) *clusterv1.NodeHealth {
		return &clusterv1.NodeHealth{Id: "n1", Incarnation: incarnation, HealthPermille: permille, Reason: "late"}
	}
	gone := &clusterv1.NodeHealth{Id: "gone", Incarnation: 1, HealthPermille: 0}
	w.refused(same, &clusterv1.SetHealth{})
	w.refused(same, &clusterv1.SetHealth{Nodes: []*clusterv1.NodeHealth{health(500, 7), gone}})
	w.refused(invalidCode, &clusterv1.SetHealth{
		Nodes: []*clusterv1.NodeHealth{health(500, 1), {Id: "n2", Incarnation: 1, HealthPermille: 999}},
	})
	w.do(&clusterv1.SetHealth{Nodes: []*clusterv1.NodeHealth{gone, health(500, 1)}})
	if got := w.view().Ring.Points("n1"); got != 80 {
		t.Errorf("got %d points at half health, want 80", got)
	}
	if got := w.node("n1").GetReason(); got != "late" {
		t.Errorf("got reason %q", got)
	}
	again := node("n1")
	again.Incarnation, again.HealthPermille = 2, 250
	w.do(&clusterv1.RegisterNode{Node: again})
	if got := w.node("n1").GetHealthPermille(); got != 250 {
		t.Errorf("slow start: got health %d, want 250", got)
	}
}

func TestWeight(t *testing.T) {
	w := newWorld(t, "n1", "n2")
	w.refused(missing, &clusterv1.SetWeight{Id: "n9", Weight: 1})
	w.refused(invalidCode, &clusterv1.SetWeight{Id: "n1", Weight: 10_001})
	w.refused(same, &clusterv1.SetWeight{Id: "n1", Weight: 100})
	w.do(&clusterv1.SetWeight{Id: "n1", Weight: 250})
	if got := w.view().Ring.Points("n1"); got != 400 {
		t.Errorf("got %d points, want 400", got)
	}
}

func TestMaxPoints(t *testing.T) {
	w := newWorld(t, "n1", "n2")
	w.do(&clusterv1.SetRingConfig{Config: &clusterv1.RingConfig{MaxPoints: 400}})
	r := w.refused(invalidCode, &clusterv1.SetWeight{Id: "n1", Weight: 151})
	if !strings.Contains(r.GetMessage(), "points_per_weight_100") {
		t.Errorf("got %q, want advice", r.GetMessage())
	}
	w.refused(invalidCode, &clusterv1.RegisterNode{Node: node("n3")})
	// Unhealthy and draining nodes count with all of their points. Otherwise their recovery
	// could exceed the limit.
	w.do(&clusterv1.SetHealth{Nodes: []*clusterv1.NodeHealth{{Id: "n1", Incarnation: 1, HealthPermille: 250}}})
	w.refused(invalidCode, &clusterv1.RegisterNode{Node: node("n3")})
	w.refused(invalidCode, &clusterv1.SetRingConfig{Config: &clusterv1.RingConfig{MaxPoints: 319}})
	w.do(&clusterv1.SetRingConfig{Config: &clusterv1.RingConfig{MaxPoints: 320}})
	w.do(&clusterv1.SetWeight{Id: "n1", Weight: 99})
	w.do(&clusterv1.SetNodeState{Id: "n1", Incarnation: 1, State: left})
	w.do(&clusterv1.RegisterNode{Node: node("n3")})
	again := node("n1")
	again.Incarnation = 2
	w.refused(invalidCode, &clusterv1.RegisterNode{Node: again})
}

func TestRemove(t *testing.T) {
	w := newWorld(t, "n1", "n2", "n3", "n4")
	w.do(&clusterv1.SetPin{Pin: &clusterv1.Pin{Key: "acme/a", Node: "n1"}})
	w.do(&clusterv1.SetPin{Pin: &clusterv1.Pin{Key: "acme/b", Node: "n2"}})
	w.refused(missing, &clusterv1.RemoveNode{Id: "n9"})
	w.refused(conflicting, &clusterv1.RemoveNode{Id: "n1"})
	w.put("n2", draining)
	w.refused(conflicting, &clusterv1.RemoveNode{Id: "n2"})
	w.put("n3", down)
	w.do(&clusterv1.RemoveNode{Id: "n3"})
	w.do(&clusterv1.RemoveNode{Id: "n1", Force: true})
	if v := w.view(); v.Node("n1") != nil || v.Pin("acme/a") != "" || v.Pin("acme/b") != "n2" {
		t.Errorf("got %v: want n1 gone with its pin", w.state)
	}
	w.do(&clusterv1.RegisterNode{Node: node("n1")}) // a new machine may reuse the ID
}

func TestDrain(t *testing.T) {
	w := newWorld(t, "n1", "n2")
	drain := func(id string, rate uint32, deadline int64) *clusterv1.StartDrain {
		return &clusterv1.StartDrain{
			Id:     "n1",
			Drain:  &clusterv1.Drain{Id: id, Rate: rate, DeadlineMs: deadline},
			Reason: "new kernel",
		}
	}
	w.refused(missing, &clusterv1.StartDrain{Id: "n9", Drain: &clusterv1.Drain{Id: "d1"}})
	w.refused(invalidCode, &clusterv1.StartDrain{Id: "n1"})
	w.refused(invalidCode, drain("d1", 1_000_001, 0))
	w.refused(invalidCode, drain("d1", 0, w.now))
	w.do(drain("d1", 50, w.now+1))
	if n := w.node("n1"); n.GetState() != draining || n.GetDrain().GetRate() != 50 || n.GetReason() != "new kernel" {
		t.Errorf("got %v", n)
	}
	w.refused(same, drain("d1", 50, w.now+1))
	w.do(drain("d1", 100, 0))
	w.refused(conflicting, drain("d2", 100, 0))
	w.refused(conflicting, &clusterv1.StartDrain{Id: "n2", Drain: &clusterv1.Drain{Id: "d3"}})
	w.do(&clusterv1.CancelDrain{Id: "n1"})
	if n := w.node("n1"); n.GetState() != active || n.GetDrain() != nil {
		t.Errorf("got %v, want it active without a drain", n)
	}
	w.refused(same, &clusterv1.CancelDrain{Id: "n1"})
	w.refused(missing, &clusterv1.CancelDrain{Id: "n9"})
	w.put("n1", down)
	w.refused(conflicting, drain("d4", 1, 0))
	w.refused(conflicting, &clusterv1.CancelDrain{Id: "n1"})
}

func TestPins(t *testing.T) {
	w := newWorld(t, "n1", "n2")
	pin := func(key, node string) *clusterv1.SetPin {
		return &clusterv1.SetPin{Pin: &clusterv1.Pin{Key: key, Node: node}}
	}
	for _, key := range []string{"", "acme", "/s", "acme/", "acme/\x01", "acme/" + strings.Repeat("s", 260)} {
		w.refused(invalidCode, pin(key, "n1"))
	}
	w.refused(missing, pin("acme/s", "n9"))
	w.refused(same, pin("acme/s", ""))
	version := w.state.GetVersion()
	w.do(pin("acme/s", "n1"))
	w.refused(same, pin("acme/s", "n1"))
	w.do(pin("acme/a", "n2"))
	w.do(pin("acme/s", "n2"))
	if got := w.state.GetVersion(); got != version+3 {
		t.Errorf("got version %d, want %d: a pin places a key", got, version+3)
	}
	w.do(pin("acme/s", ""))
	if got := w.state.GetPins(); len(got) != 1 || got[0].GetKey() != "acme/a" {
		t.Errorf("got pins %v, want acme/a alone", got)
	}
}

func TestConfig(t *testing.T) {
	w := newWorld(t, "n1", "n2")
	ring := func(c *clusterv1.RingConfig) *clusterv1.SetRingConfig { return &clusterv1.SetRingConfig{Config: c} }
	w.refused(same, ring(nil))
	w.refused(invalidCode, ring(&clusterv1.RingConfig{PointsPerWeight_100: 10_001}))
	w.refused(invalidCode, ring(&clusterv1.RingConfig{MaxPoints: 4_000_001}))
	w.refused(invalidCode, ring(&clusterv1.RingConfig{BoundedLoadPercent: 1001}))
	version := w.state.GetVersion()
	w.do(ring(&clusterv1.RingConfig{BoundedLoadPercent: 150}))
	if w.state.GetVersion() != version {
		t.Error("a bound is no placement: want the version kept")
	}
	w.do(ring(&clusterv1.RingConfig{PointsPerWeight_100: 200}))
	if got := w.view().Ring.Len(); got != 400 || w.state.GetVersion() != version+1 {
		t.Errorf("got %d points at version %d", got, w.state.GetVersion())
	}
	policy := DefaultHealthPolicy()
	w.refused(same, &clusterv1.SetHealthPolicy{Health: policy})
	policy.Jitter = false
	w.do(&clusterv1.SetHealthPolicy{Health: policy})
	for what, p := range map[string]*clusterv1.HealthPolicy{
		"suspect_after":     {SuspectAfter: 101},
		"heartbeat_ms":      {HeartbeatMs: 9},
		"step_up_ms":        {StepUpMs: 1},
		"deadband_permille": {DeadbandPermille: 121},
		"freeze_permille":   {FreezePermille: 1001},
	} {
		r := w.refused(invalidCode, &clusterv1.SetHealthPolicy{Health: p})
		if !strings.HasPrefix(r.GetMessage(), what) {
			t.Errorf("got %q, want %s named", r.GetMessage(), what)
		}
	}
}

func TestJoinTokens(t *testing.T) {
	w := newWorld(t, "n1")
	token := func(id string, uses uint32, voter bool) *clusterv1.JoinToken {
		return &clusterv1.JoinToken{
			Id:        id,
			Hash:      make([]byte, 32),
			ExpiresMs: w.now + 1000,
			UsesLeft:  uses,
			Voter:     voter,
		}
	}
	put := func(t *clusterv1.JoinToken) *clusterv1.PutJoinToken { return &clusterv1.PutJoinToken{Token: t} }
	join := func(id, token string) *clusterv1.RegisterNode {
		return &clusterv1.RegisterNode{Node: node(id), JoinToken: token}
	}
	w.refused(invalidCode, put(&clusterv1.JoinToken{Id: "t", Hash: make([]byte, 31), ExpiresMs: w.now + 1}))
	w.refused(invalidCode, put(&clusterv1.JoinToken{Id: "t", Hash: make([]byte, 32), ExpiresMs: w.now}))
	w.do(put(token("twice", 2, true)))
	w.refused(same, put(token("twice", 2, true)))
	w.refused(conflicting, put(token("twice", 3, true)))
	w.do(put(token("ever", 0, false)))

	w.do(join("n2", "twice"))
	w.do(join("n3", "twice"))
	w.refused(forbade, join("n4", "twice"))
	w.refused(forbade, join("n4", "never"))
	w.do(join("n4", "ever"))
	w.do(join("n5", "ever"))
	if !w.node("n2").GetVoterEligible() || w.node("n4").GetVoterEligible() {
		t.Error("want voters by the token that makes them only")
	}
	again := node("n4")
	again.Incarnation = 2
	w.do(&clusterv1.RegisterNode{Node: again})
	if w.node("n4").GetVoterEligible() {
		t.Error("want a node that was barred from voting to stay so after a start")
	}
	w.now += 1000
	w.refused(forbade, join("n6", "ever"))
	w.do(put(token("next", 0, false)))
	if got := w.state.GetJoinTokens(); len(got) != 1 {
		t.Errorf("got %d tokens, want the expired one forgotten", len(got))
	}
	w.do(&clusterv1.DeleteJoinToken{Id: "next"})
	w.refused(missing, &clusterv1.DeleteJoinToken{Id: "next"})
	if got := Public(w.state); got.JoinTokens != nil || got.Answered != nil || len(got.GetNodes()) != 5 {
		t.Errorf("public state: got %v", got)
	}
}

func TestRebalance(t *testing.T) {
	w := newWorld(t, "n1", "n2", "n3")
	plan := func(id string, transfers ...*clusterv1.Transfer) *clusterv1.StartRebalance {
		return &clusterv1.StartRebalance{Rebalance: &clusterv1.Rebalance{Id: id, Rate: 100, Transfers: transfers}}
	}
	arrow := func(from, to string, n, moved uint32) *clusterv1.Transfer {
		return &clusterv1.Transfer{From: from, To: to, Sessions: n, Moved: moved}
	}
	report := func(transfers ...*clusterv1.Transfer) *clusterv1.ReportRebalance {
		return &clusterv1.ReportRebalance{Id: "r1", Transfers: transfers}
	}
	w.refused(invalidCode, plan("r1"))
	w.refused(invalidCode, plan("r1", arrow("n1", "n1", 1, 0)))
	w.refused(invalidCode, plan("r1", arrow("n1", "n2", 0, 0)))
	w.refused(invalidCode, plan("r1", arrow("n1", "n2", 1, 0), arrow("n1", "n2", 2, 0)))
	w.refused(missing, plan("r1", arrow("n1", "n9", 1, 0)))
	w.refused(invalidCode, &clusterv1.StartRebalance{
		Rebalance: &clusterv1.Rebalance{Id: "r1", Transfers: []*clusterv1.Transfer{arrow("n1", "n2", 1, 0)}},
	})
	w.refused(missing, &clusterv1.SetRebalance{Id: "r1", State: paused})
	w.refused(missing, report())

	w.do(plan("r1", arrow("n2", "n3", 5, 5), arrow("n1", "n3", 10, 0)))
	got := w.state.GetRebalance()
	if got.GetState() != running || got.GetTransfers()[0].GetFrom() != "n1" || got.GetTransfers()[1].GetMoved() != 0 {
		t.Fatalf("got %v, want it running, sorted, with nothing moved", got)
	}
	w.refused(conflicting, plan("r2", arrow("n1", "n3", 1, 0)))
	w.do(&clusterv1.SetRebalance{Id: "r1", State: paused})
	w.refused(same, &clusterv1.SetRebalance{Id: "r1", State: paused})
	w.refused(conflicting, plan("r2", arrow("n1", "n3", 1, 0)))
	w.do(report(arrow("n1", "n3", 10, 3)))
	w.refused(same, report(arrow("n1", "n3", 10, 2)))
	w.do(&clusterv1.SetRebalance{Id: "r1", State: running})
	w.refused(invalidCode, &clusterv1.SetRebalance{Id: "r1", State: finished})
	w.refused(missing, report(arrow("n3", "n1", 1, 1)))
	w.do(report(arrow("n2", "n3", 5, 9)))
	w.do(report(arrow("n1", "n3", 4, 4))) // the node has no more sessions to move
	if got := w.state.GetRebalance(); got.GetState() != finished || got.GetTransfers()[0].GetSessions() != 4 ||
		got.GetTransfers()[1].GetMoved() != 5 {
		t.Fatalf("got %v, want it done", got)
	}
	w.refused(same, report(arrow("n1", "n3", 10, 10)))
	w.refused(conflicting, &clusterv1.SetRebalance{Id: "r1", State: cancelled})
	w.refused(conflicting, plan("r1", arrow("n1", "n3", 1, 0)))
	w.do(plan("r2", arrow("n1", "n3", 1, 0)))
	w.do(&clusterv1.SetRebalance{Id: "r2", State: cancelled})
	w.do(&clusterv1.SetWeight{Id: "n3", Weight: 0})
	w.refused(conflicting, plan("r3", arrow("n1", "n3", 1, 0)))
	w.put("n2", draining)
	w.refused(conflicting, plan("r3", arrow("n2", "n1", 1, 0)))
}

// TestRebalanceOutlivesNodes verifies that a rebalance does not wait for nodes that can no
// longer take part.
func TestRebalanceOutlivesNodes(t *testing.T) {
	for what, leave := range map[string]proto.Message{
		"down":    &clusterv1.SetNodeState{Id: "n1", Incarnation: 1, State: down},
		"left":    &clusterv1.SetNodeState{Id: "n1", Incarnation: 1, State: left},
		"drained": &clusterv1.StartDrain{Id: "n1", Drain: &clusterv1.Drain{Id: "d1"}},
		"removed": &clusterv1.RemoveNode{Id: "n1", Force: true},
	} {
		t.Run(what, func(t *testing.T) {
			w := newWorld(t, "n1", "n2", "n3")
			w.do(&clusterv1.StartRebalance{
				Rebalance: &clusterv1.Rebalance{Id: "r1", Rate: 1, Transfers: []*clusterv1.Transfer{
					{From: "n1", To: "n2", Sessions: 10},
					{From: "n2", To: "n1", Sessions: 10},
					{From: "n2", To: "n3", Sessions: 10},
				}},
			})
			w.do(leave)
			r := w.state.GetRebalance()
			if r.GetState() != running || r.GetTransfers()[0].GetSessions() != 0 ||
				r.GetTransfers()[1].GetSessions() != 0 {
				t.Fatalf("got %v, want the two transfers of n1 over", r)
			}
			w.do(&clusterv1.ReportRebalance{
				Id:        "r1",
				Transfers: []*clusterv1.Transfer{{From: "n2", To: "n3", Sessions: 10, Moved: 10}},
			})
			if got := w.state.GetRebalance().GetState(); got != finished {
				t.Errorf("got %v, want it done", got)
			}
		})
	}
}

func TestCommandSet(t *testing.T) {
	w := newWorld(t, "n1")
	w.refused(same, &clusterv1.SetCommandSet{CommandSet: 1})
	w.refused(conflicting, &clusterv1.SetCommandSet{CommandSet: 0})
	r := w.refused(notYet, &clusterv1.SetCommandSet{CommandSet: CommandSet + 1})
	if !strings.Contains(r.GetMessage(), "n1") {
		t.Errorf("got %q, want who is behind", r.GetMessage())
	}
	newer := command(&clusterv1.SetWeight{Id: "n1", Weight: 1})
	newer.CommandSet = CommandSet + 1
	if Known(newer) {
		t.Error("a command of a newer set is known")
	}
	w.refusedCommand(notYet, newer)
	// An unknown command from a command set that the cluster does not use yet must be
	// rejected in the same way by every version.
	unheard := &clusterv1.Command{CommandSet: CommandSet + 1}
	w.refusedCommand(notYet, unheard)
}

// TestHalt verifies that Apply halts on a log entry that requires a newer version.
func TestHalt(t *testing.T) {
	upgraded := func() *world {
		w := newWorld(t, "n1")
		w.state = proto.CloneOf(w.state)
		w.state.CommandSet = CommandSet + 1
		return w
	}
	raised := newWorld(t)
	n := node("n1")
	n.CommandSet = CommandSet + 1
	raised.do(&clusterv1.RegisterNode{Node: n})
	for what, c := range map[string]struct {
		w *world
		c *clusterv1.Command
	}{
		"unknown body": {newWorld(t, "n1"), &clusterv1.Command{CommandSet: 1}},
		"newer command": {
			upgraded(),
			&clusterv1.Command{
				CommandSet: CommandSet + 1,
				Body:       command(&clusterv1.SetWeight{Id: "n1", Weight: 1}).Body,
			},
		},
		"newer set": {raised, command(&clusterv1.SetCommandSet{CommandSet: CommandSet + 1})},
	} {
		t.Run(what, func(t *testing.T) {
			defer func() {
				var halt *HaltError
				err, _ := recover().(error)
				if !errors.As(err, &halt) || halt.Index != 99 || !strings.Contains(err.Error(), "newer hawser") {
					t.Errorf("got %v, want a HaltError at 99", err)
				}
			}()
			Apply(c.w.state, 99, 1, c.c)
		})
	}
}

func TestIfModifyIndex(t *testing.T) {
	w := newWorld(t, "n1", "n2")
	seen := w.node("n1").GetModifyIndex()
	at := func(index uint64, body proto.Message) *clusterv1.Command {
		c := command(body)
		c.IfModifyIndex = index
		return c
	}
	w.do(&clusterv1.SetWeight{Id: "n2", Weight: 50}) // a change to another node does not matter
	if r := w.apply(at(seen, &clusterv1.SetWeight{Id: "n1", Weight: 50})); r.GetCode() != ok {
		t.Fatalf("got %v", r)
	}
	w.refusedCommand(conflicting, at(seen, &clusterv1.SetWeight{Id: "n1", Weight: 70}))
	w.refusedCommand(conflicting, at(seen, &clusterv1.SetWeight{Id: "n9", Weight: 70}))
	state := w.state.GetModifyIndex()
	w.refusedCommand(conflicting, at(state-1, &clusterv1.Freeze{On: true}))
	if r := w.apply(at(state, &clusterv1.Freeze{On: true})); r.GetCode() != ok {
		t.Fatalf("got %v", r)
	}
}

func TestOtherCluster(t *testing.T) {
	w := newWorld(t, "n1")
	c := command(&clusterv1.SetWeight{Id: "n1", Weight: 1})
	c.ClusterId, c.IdempotencyKey = "c2", []byte("k")
	w.refusedCommand(forbade, c)
	if len(w.state.GetAnswered()) != 0 {
		t.Error("a stranger's command is remembered")
	}
	c.ClusterId = "c1"
	if r := w.apply(c); r.GetCode() != ok {
		t.Errorf("got %v", r)
	}
}

func TestIdempotencyKey(t *testing.T) {
	w := newWorld(t, "n1", "n2")
	keyed := func(key string, body proto.Message) *clusterv1.Command {
		c := command(body)
		c.IdempotencyKey = []byte(key)
		return c
	}
	heavier := keyed("k1", &clusterv1.SetWeight{Id: "n1", Weight: 200})
	first := w.apply(heavier)
	w.do(&clusterv1.SetWeight{Id: "n1", Weight: 300})
	state := w.state
	if again := w.apply(heavier); !proto.Equal(again, first) || w.state != state {
		t.Errorf("got %v and a new state %v, want the first answer %v", again, w.state != state, first)
	}
	// A rejection is cached too. The retry must get the same result, even though the
	// command would now succeed.
	pin := keyed("k2", &clusterv1.SetPin{Pin: &clusterv1.Pin{Key: "a/s", Node: "n3"}})
	refused := w.apply(pin)
	w.do(&clusterv1.RegisterNode{Node: node("n3")})
	if again := w.apply(pin); !proto.Equal(again, refused) || refused.GetCode() != missing {
		t.Errorf("got %v, want the first answer %v", again, refused)
	}
	w.refusedCommand(invalidCode, keyed(strings.Repeat("k", 65), &clusterv1.Freeze{On: true}))

	for i := range MaxAnswers - 1 {
		w.state, _ = Apply(w.state, w.index+1, 1, keyed(fmt.Sprint("more", i), &clusterv1.Freeze{On: i%2 == 0}))
		w.index++
	}
	if got := len(w.state.GetAnswered()); got != MaxAnswers {
		t.Fatalf("got %d answers, want the last %d", got, MaxAnswers)
	}
	if again := w.apply(pin); !proto.Equal(again, refused) {
		t.Errorf("got %v, want the 1024th last answer kept", again)
	}
	if again := w.apply(heavier); again.GetModifyIndex() == first.GetModifyIndex() {
		t.Error("want the 1025th last answer forgotten")
	}
}

// TestVersion verifies that the version increases if and only if a command affects the
// placement of keys.
func TestVersion(t *testing.T) {
	w := newWorld(t, "n1", "n2", "n3")
	for _, c := range []struct {
		body  proto.Message
		grows bool
	}{
		{&clusterv1.SetWeight{Id: "n1", Weight: 150}, true},
		{&clusterv1.Freeze{On: true}, false},
		{&clusterv1.StartDrain{Id: "n2", Drain: &clusterv1.Drain{Id: "d1"}}, true},
		{&clusterv1.SetNodeState{Id: "n2", Incarnation: 1, State: left}, false},
		{&clusterv1.RemoveNode{Id: "n2"}, false},
		{&clusterv1.RegisterNode{Node: node("n4"), Joining: true}, false},
		{&clusterv1.SetNodeState{Id: "n4", Incarnation: 1, State: active}, true},
		{&clusterv1.SetPin{Pin: &clusterv1.Pin{Key: "a/b", Node: "n1"}}, true},
		{&clusterv1.PutJoinToken{Token: &clusterv1.JoinToken{Id: "t", Hash: make([]byte, 32), ExpiresMs: 1 << 50}},
			false},
	} {
		before, hash := w.state.GetVersion(), w.state.GetRingHash()
		r := w.do(c.body)
		if got := r.GetVersion() > before; got != c.grows || r.GetVersion() > before+1 {
			t.Errorf("%T: version %d after %d", c.body, r.GetVersion(), before)
		}
		if r.GetModifyIndex() != w.index {
			t.Errorf("%T: got modify_index %d, want %d", c.body, r.GetModifyIndex(), w.index)
		}
		if w.state.GetRingHash() != NewView(w.state).Ring.Hash() {
			t.Errorf("%T: ring_hash is not that of the ring", c.body)
		}
		if hash != w.state.GetRingHash() && !c.grows {
			t.Errorf("%T: another ring of the same version", c.body)
		}
	}
}

// TestShareCopiesAllFields fails if State has a field that shallowCopy does not copy.
func TestShareCopiesAllFields(t *testing.T) {
	full := &clusterv1.State{}
	m := full.ProtoReflect()
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		f := fields.Get(i)
		switch {
		case f.IsList():
			list := m.Mutable(f).List()
			list.Append(list.NewElement())
		case f.Message() != nil:
			m.Mutable(f)
		case f.Kind() == protoreflect.StringKind:
			m.Set(f, protoreflect.ValueOfString("x"))
		case f.Kind() == protoreflect.BoolKind:
			m.Set(f, protoreflect.ValueOfBool(true))
		case f.Kind() == protoreflect.Uint32Kind:
			m.Set(f, protoreflect.ValueOfUint32(7))
		default:
			m.Set(f, protoreflect.ValueOfUint64(7))
		}
	}
	m.SetUnknown(protowire.AppendVarint(protowire.AppendTag(nil, 999, protowire.VarintType), 7))
	if got := shallowCopy(full); !proto.Equal(got, full) {
		t.Errorf("got %v, want %v", got, full)
	}
}

// TestNextKeepsTheRing verifies that Next reuses the ring after a command that moves no
// keys.
func TestNextKeepsTheRing(t *testing.T) {
	w := newWorld(t, "n1", "n2")
	v := w.view()
	w.do(&clusterv1.Freeze{On: true})
	if next := v.Next(w.state); next.Ring != v.Ring || !next.State.GetFrozen() {
		t.Error("want the new state with the ring it has")
	}
	w.do(&clusterv1.SetWeight{Id: "n1", Weight: 1})
	if next := v.Next(w.state); next.Ring == v.Ring || next.Ring.Hash() != w.state.GetRingHash() {
		t.Error("want a new ring")
	}
}

// TestTicketKeys verifies that only one of two updates based on the same keys succeeds. No
// update may succeed until the cluster's command set includes SetTicketKeys.
func TestTicketKeys(t *testing.T) {
	w := newWorld(t)
	n := node("n1")
	n.CommandSet = CommandSet
	w.do(&clusterv1.RegisterNode{Node: n})
	one := &clusterv1.TicketKey{Id: "k1", Wrapped: []byte("wrapped")}
	set := func(generation uint64, keys ...*clusterv1.TicketKey) *clusterv1.SetTicketKeys {
		return &clusterv1.SetTicketKeys{TicketKeys: &clusterv1.TicketKeys{Generation: generation, Keys: keys}}
	}
	w.refused(notYet, set(1, one))
	w.do(&clusterv1.SetCommandSet{CommandSet: 2})
	w.do(set(1, one))
	w.refused(conflicting, set(1, one))
	w.refused(invalidCode, set(2))
	w.refused(invalidCode, set(2, slices.Repeat([]*clusterv1.TicketKey{one}, MaxTicketKeys+1)...))
	w.refused(invalidCode, set(2, &clusterv1.TicketKey{Id: "a b", Wrapped: []byte("x")}))
	w.refused(invalidCode, set(2, &clusterv1.TicketKey{Id: "k2", Wrapped: make([]byte, MaxWrappedKeyBytes+1)}))
	if got := Public(w.state).GetTicketKeys().GetGeneration(); got != 1 {
		t.Errorf("nodes outside the group get generation %d, want 1", got)
	}
}
