package admin_test

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"hawser/cluster/admin"
	"hawser/cluster/admin/api"
	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
)

func newMeshRig(t *testing.T, ids ...string) *rig {
	g := newRig(t, func(_ *admin.Config, deps *admin.Deps) { deps.Enrollment = fixedEnrollment{} }, ids...)
	g.cluster.EmbedNATS()
	return g
}

// reregister changes the record of a node.
func (g *rig) reregister(id string, change func(*clusterv1.Node)) {
	n := proto.CloneOf(g.cluster.View().Node(id))
	change(n)
	g.cluster.Apply(&clusterv1.Command{
		Body: &clusterv1.Command_RegisterNode{RegisterNode: &clusterv1.RegisterNode{Node: n}},
	})
}

func wantMesh(t *testing.T, g *rig) {
	t.Helper()
	if core := g.cluster.View().State.GetCore(); core != nil {
		t.Errorf("got the core %v, want an unchanged cluster", core)
	}
}

func joinAs(id, role string) api.Join {
	n := joinNode(id)
	n.CommandSet, n.NATSRoute = ring.CommandSet, id+".invalid:6222"
	return api.Join{Node: n, NATSRole: role, Voter: true}
}

func TestSetCore(t *testing.T) {
	const path = "/v1/cluster/core"
	g := newMeshRig(t, "n1", "n2", "n3", "n4")
	index := g.cluster.View().State.GetModifyIndex()
	wantReason(t, g.ask("n2", "PUT", path, api.Core{Size: 4}), api.ReasonInvalid)
	wantReason(t, g.ask("n2", "PUT", path, api.Core{Size: 3, Preferred: []string{"n9"}}), api.ReasonNotFound)
	wantReason(t, g.ask("n2", "PUT", path, api.Core{Size: 3, Convert: new(true)}, "If-Match", text(index-1)),
		api.ReasonPreconditionFailed)
	e := wantReason(t, g.ask("n2", "PUT", path, api.Core{Size: 3}), api.ReasonInvalid)
	if !strings.Contains(e.Message, `"convert"`) {
		t.Errorf("got %q, want a request for a confirmation", e.Message)
	}
	o := into[api.Outcome](t, g.ask("n2", "PUT", path+"?dry_run=1", api.Core{Size: 3}))
	if !o.DryRun || o.Outcome != "ok" || o.Message != "" {
		t.Errorf("dry run: got %+v, want a change without a warning", o)
	}
	wantMesh(t, g)

	core := api.Core{Size: 3, Preferred: []string{"n4"}, Convert: new(true)}
	if o := into[api.Outcome](t,
		g.ask("n2", "PUT", path, core, "If-Match", text(index))); o.Outcome != "ok" || o.Message != "" {
		t.Errorf("got %+v, want a change without a warning", o)
	}
	if o := into[api.Outcome](t, g.ask("n2", "PUT", path, core)); o.Outcome != "unchanged" {
		t.Errorf("repeat: got %+v, want no change", o)
	}
	if s := into[api.CoreStatus](t, g.ask("n2", "GET", path, nil)); len(s.Nodes) != 4 || s.Pending == "" {
		t.Errorf("got %+v, want four core nodes and a pending change", s)
	}
	g.cluster.Tick()
	if s := into[api.CoreStatus](t, g.ask("n2", "GET", path, nil)); len(s.Nodes) != 3 || s.Pending != "" {
		t.Errorf("got %+v, want three core nodes and no pending change", s)
	}
	c := into[api.Cluster](t, g.ask("n2", "GET", "/v1/cluster", nil))
	if c.Core == nil || c.Core.Size != 3 || c.CommandSet != ring.OldestCommandSet {
		t.Errorf("got %+v, want three core nodes", c)
	}
	for id, want := range map[string]string{"n3": api.RoleClient, "n4": api.RoleCore} {
		if got := into[api.Node](t, g.ask("n1", "GET", "/v1/nodes/"+id, nil)).NATSRole; got != want {
			t.Errorf("%s: got the role %q, want %q", id, got, want)
		}
	}
	if o := into[api.Outcome](t, g.ask("n1", "POST", "/v1/nodes/n4/remove",
		api.RemoveNode{Force: true})); !strings.Contains(o.Message, "another node a core node") {
		t.Errorf("removal of a core node: got %+v", o)
	}
}

func TestDefaultCoreSize(t *testing.T) {
	g := newMeshRig(t, "n1", "n2", "n3", "n4")
	for _, c := range []struct {
		body string
		want uint32
	}{
		{`{"preferred": ["n2", "n1", "n1", "n1"], "convert": true}`, 3},
		{`{"preferred": ["n1", "n2", "n3", "n4"]}`, 5},
		{`{"preferred": ["n1"]}`, 5},
		{`{"size": 3}`, 3},
	} {
		into[api.Outcome](t, g.ask("n1", "PUT", "/v1/cluster/core", c.body))
		if got := g.cluster.View().State.GetCore().GetSize(); got != c.want {
			t.Errorf("%s: got the size %d, want %d", c.body, got, c.want)
		}
	}
}

func TestSetCoreIsRefused(t *testing.T) {
	external := newRig(t, nil, "n1")
	wantReason(t, external.ask("n1", "PUT", "/v1/cluster/core", api.Core{Size: 3}), api.ReasonConflict)
	wantMesh(t, external)
}

func TestFourthNodeEnablesCoreNodes(t *testing.T) {
	const path = "/v1/raft/join"
	g := newMeshRig(t, "n1", "n2")
	into[api.Joined](t, g.ask("n1", "POST", path, joinAs("n3", api.RoleCore)))
	into[api.Joined](t, g.ask("n1", "POST", path+"?dry_run=1", joinAs("n4", api.RoleClient)))
	wantReason(t, g.ask("n1", "POST", path, joinAs("n 4", api.RoleClient)), api.ReasonInvalid)
	wantMesh(t, g)

	token := into[api.CreatedToken](t, g.ask("n1", "POST", "/v1/tokens", api.CreateToken{Uses: weight(2)})).Secret
	join := joinAs("n4", api.RoleClient)
	join.Token = token
	into[api.Joined](t, g.ask("n2", "POST", path, join))
	if v := g.cluster.View(); v.State.GetCore().GetSize() != 3 || !v.Node("n4").GetNatsClient() {
		t.Errorf("got %v, want three core nodes and the client node n4", v.State)
	}
	// The next machine checks that it can reach each of these ports.
	for _, m := range into[api.Enrollment](t, g.ask("n1", "POST", "/v1/enroll", api.Enroll{
		Token: token,
		Node:  "n5",
	})).Members {
		if (m.NATSRoute == "") != (m.ID == "n4") {
			t.Errorf("got the member %+v, want a route port only on core nodes", m)
		}
	}
}

func TestJoinRefusesOutdatedRelease(t *testing.T) {
	g := newMeshRig(t, "n1")
	for version, commandSet := range map[string]uint32{
		"devel": 3, "v0.4.0": 4, "v0.5.0": 5, "v0.6.0": 5, "v0.6.0+0123456789ab": 5,
	} {
		join := joinAs("n2", "")
		join.Node.Program, join.Node.CommandSet = version, commandSet
		for _, path := range []string{"/v1/raft/join?dry_run=1", "/v1/raft/join"} {
			e := wantReason(t, g.ask("n1", "POST", path, join), api.ReasonUnsupported)
			if !strings.Contains(e.Message, "upgrade every node to 0.7.0 first") {
				t.Errorf("%s with %s: got %q, want the steps to take", path, version, e.Message)
			}
		}
	}
	if n := g.cluster.View().Node("n2"); n != nil {
		t.Errorf("got the record %v, want none", n)
	}
}

func TestJoinKeepsFullMesh(t *testing.T) {
	g := newMeshRig(t, "n1", "n2", "n3")
	into[api.Joined](t, g.ask("n1", "POST", "/v1/raft/join", joinAs("n4", ""))) // a node with nats.routes
	into[api.Joined](t, g.ask("n1", "POST", "/v1/raft/join", joinAs("n5", api.RoleCore)))
	wantMesh(t, g)
}

func TestExternalNATSHasNoRoles(t *testing.T) {
	g := newMeshRig(t, "n1", "n2", "n3")
	into[api.Joined](t, g.ask("n1", "POST", "/v1/raft/join", joinAs("n4", api.RoleClient)))
	for _, id := range []string{"n1", "n2", "n3", "n4"} {
		g.reregister(id, func(n *clusterv1.Node) { n.NatsRoute = "" })
	}
	if c := into[api.Cluster](t, g.ask("n1", "GET", "/v1/cluster", nil)); c.Core != nil {
		t.Errorf("got the core %+v, want none", c.Core)
	}
	if n := into[api.Node](t, g.ask("n1", "GET", "/v1/nodes/n4", nil)); n.NATSRole != "" {
		t.Errorf("got the role %q, want none", n.NATSRole)
	}
}

func TestChoiceOfVotersIsStored(t *testing.T) {
	g := newMeshRig(t, "n1", "n2", "n3")
	into[api.Joined](t, g.ask("n1", "POST", "/v1/raft/join", joinAs("n4", api.RoleClient)))
	change := func(verb, id, wantNote, wantChoice string) {
		t.Helper()
		done := into[api.RaftDone](t, g.ask("n2", "POST", "/v1/raft/"+verb, api.RaftMember{ID: id}))
		core := g.cluster.View().State.GetCore()
		choice := strings.Join(core.GetVoters(), ",") + "/" + strings.Join(core.GetNonVoters(), ",")
		hasUnwantedNote := wantNote == "" && done.Message != ""
		if choice != wantChoice || !strings.Contains(done.Message, wantNote) || hasUnwantedNote {
			t.Errorf("%s %s: got the choice %s and %+v, want %s and %q", verb, id, choice, done, wantChoice, wantNote)
		}
	}
	change("promote", "n3", "", "/")
	change("promote?dry_run=1", "n4", "keeps this choice", "/")
	change("promote", "n4", "keeps this choice", "n4/")
	change("demote", "n3", "keeps this choice", "n4/n3")
	change("promote", "n3", "", "n4/")
	into[api.Outcome](t, g.ask("n2", "PUT", "/v1/cluster/core", api.Core{Size: 3}))
	change("promote", "n3", "", "/")
	change("promote", "n4", "keeps this choice", "n4/")
	into[api.Outcome](t, g.ask("n1", "POST", "/v1/nodes/n4/remove", api.RemoveNode{Force: true}))
	change("promote", "n3", "", "/")
}

func TestChangesOfVotersKeepQuorum(t *testing.T) {
	g := newMeshRig(t, "n1", "n2", "n3")
	into[api.Joined](t, g.ask("n1", "POST", "/v1/raft/join", joinAs("n4", api.RoleClient)))
	into[api.Outcome](t, g.ask("n1", "POST", "/v1/nodes/n4/down", api.Note{}))
	wantReason(t, g.ask("n1", "POST", "/v1/raft/promote", api.RaftMember{ID: "n4"}), api.ReasonConflict)
	into[api.Outcome](t, g.ask("n1", "POST", "/v1/nodes/n3/down", api.Note{}))
	for _, verb := range []string{"demote", "remove"} {
		wantReason(t, g.ask("n1", "POST", "/v1/raft/"+verb, api.RaftMember{ID: "n2"}), api.ReasonConflict)
	}
	into[api.RaftDone](t, g.ask("n1", "POST", "/v1/raft/demote", api.RaftMember{ID: "n3"}))
}
