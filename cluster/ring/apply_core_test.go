package ring

import (
	"bytes"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	clusterv1 "hawser/proto/cluster/v1"
)

// meshNode returns the record of a node of this release that has a clustered NATS server.
func meshNode(id string) *clusterv1.Node {
	n := node(id)
	n.NatsRoute, n.CommandSet = id+":6222", CommandSet
	return n
}

func newMesh(t *testing.T, ids ...string) *world {
	w := newWorld(t)
	for _, id := range ids {
		w.do(&clusterv1.RegisterNode{Node: meshNode(id)})
	}
	return w
}

// newCoreWorld returns a cluster with the core nodes n1 to n3 and the client node n4.
func newCoreWorld(t *testing.T) *world {
	w := newMesh(t, "n1", "n2", "n3")
	w.do(&clusterv1.SetCommandSet{CommandSet: CoreSet})
	w.do(setCoreBody(3))
	client := meshNode("n4")
	client.NatsClient = true
	w.do(&clusterv1.RegisterNode{Node: client})
	return w
}

func setCoreBody(size uint32, preferred ...string) *clusterv1.SetCore {
	return &clusterv1.SetCore{Core: &clusterv1.Core{Size: size, Preferred: preferred}}
}

func (w *world) wantCoreNodes(want ...string) {
	w.t.Helper()
	var got []string
	for _, n := range CoreNodes(w.state) {
		got = append(got, n.GetId())
	}
	if !slices.Equal(got, want) {
		w.t.Errorf("got the core nodes %v, want %v", got, want)
	}
}

func TestSetCore(t *testing.T) {
	w := newMesh(t, "n1", "n2", "n3", "n4")
	w.refused(notYet, setCoreBody(3))
	w.do(&clusterv1.SetCommandSet{CommandSet: CoreSet})
	routeless := meshNode("n5")
	routeless.NatsRoute = ""
	w.do(&clusterv1.RegisterNode{Node: routeless})

	w.refused(invalidCode, &clusterv1.SetCore{})
	w.refused(invalidCode, setCoreBody(4))
	w.refused(invalidCode, setCoreBody(3, "n1", "n2", "n3", "n4"))
	w.refused(missing, setCoreBody(3, "n9"))
	w.refused(conflicting, setCoreBody(3, "n5"))

	version := w.state.GetVersion()
	w.do(setCoreBody(3, "n4", "n2", "n4"))
	if got, want := w.state.GetCore(), setCoreBody(3, "n2", "n4").GetCore(); !proto.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	if got := w.state.GetVersion(); got != version {
		t.Errorf("got ring version %d, want %d", got, version)
	}
	w.refused(same, setCoreBody(3, "n2", "n4"))
	w.wantCoreNodes("n1", "n2", "n3", "n4") // only SetNatsClient changes a role
}

func TestSetCoreNeedsEmbeddedNATS(t *testing.T) {
	w := newWorld(t)
	external := meshNode("n1")
	external.NatsRoute = ""
	w.do(&clusterv1.RegisterNode{Node: external})
	w.do(&clusterv1.SetCommandSet{CommandSet: CoreSet})
	w.refused(conflicting, setCoreBody(3))
}

func TestSetNATSClient(t *testing.T) {
	demote := func(id string) *clusterv1.SetNatsClient { return &clusterv1.SetNatsClient{Id: id, NatsClient: true} }
	newMesh(t, "n1", "n2").refused(conflicting, demote("n1"))

	w := newCoreWorld(t)
	w.refused(missing, demote("n9"))
	w.refused(same, demote("n4"))
	w.do(&clusterv1.SetNatsClient{Id: "n4"})
	w.wantCoreNodes("n1", "n2", "n3", "n4")
	if got := w.node("n4").GetModifyIndex(); got != w.index {
		t.Errorf("got the modify index %d, want %d", got, w.index)
	}

	w.do(&clusterv1.Freeze{On: true, Reason: "maintenance"})
	automatic := command(demote("n1"))
	automatic.Automatic = true
	w.refusedCommand(conflicting, automatic)
	for _, id := range []string{"n1", "n2", "n3"} {
		w.do(demote(id))
	}
	w.refused(conflicting, demote("n4"))
	w.wantCoreNodes("n4")
}

func TestRegistrationKeepsRole(t *testing.T) {
	w := newCoreWorld(t)
	for id, claimsClient := range map[string]bool{"n1": true, "n4": false} {
		n := meshNode(id)
		n.Incarnation, n.NatsClient = 2, claimsClient
		w.do(&clusterv1.RegisterNode{Node: n})
	}
	w.wantCoreNodes("n1", "n2", "n3")

	mesh, client := newMesh(t, "n1"), meshNode("n2")
	client.NatsClient = true
	mesh.do(&clusterv1.RegisterNode{Node: client})
	mesh.wantCoreNodes("n1", "n2")
}

func TestRemoveCoreNode(t *testing.T) {
	remove := func(id string) *clusterv1.RemoveNode { return &clusterv1.RemoveNode{Id: id, Force: true} }
	w := newCoreWorld(t)
	w.do(setCoreBody(3, "n1", "n3"))
	w.do(remove("n1"))
	if got := w.state.GetCore().GetPreferred(); !slices.Equal(got, []string{"n3"}) {
		t.Errorf("got the preferred nodes %v, want only n3", got)
	}
	w.do(remove("n2"))
	w.refused(conflicting, remove("n3"))
	w.do(&clusterv1.SetNatsClient{Id: "n4"})
	w.do(remove("n3"))
	w.wantCoreNodes("n4")
}

func TestJoinsAsClient(t *testing.T) {
	withOlder := newMesh(t, "n1", "n2")
	older := meshNode("n3")
	older.CommandSet = CoreSet - 1
	withOlder.do(&clusterv1.RegisterNode{Node: older})
	large := newCoreWorld(t)
	large.do(setCoreBody(5))
	for name, c := range map[string]struct {
		w    *world
		id   string
		want bool
	}{
		"first node":             {newMesh(t), "new", false},
		"third node":             {newMesh(t, "n1", "n2"), "new", false},
		"fourth node":            {newMesh(t, "n1", "n2", "n3"), "new", true},
		"larger mesh":            {newMesh(t, "n1", "n2", "n3", "n4"), "new", false},
		"older release":          {withOlder, "new", false},
		"external NATS":          {newWorld(t, "n1", "n2", "n3"), "new", false},
		"complete core":          {newCoreWorld(t), "new", true},
		"incomplete core":        {large, "new", false},
		"core node that rejoins": {newCoreWorld(t), "n1", false},
		"client that rejoins":    {large, "n4", true},
	} {
		if got := JoinsAsClient(c.w.state, c.id); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

// TestRolesAreKept verifies that snapshots and ring updates contain the roles, and that a backup of
// another cluster does not change them.
func TestRolesAreKept(t *testing.T) {
	w := newCoreWorld(t)
	read, err := ReadSnapshot(bytes.NewReader(snapshot(t, w.state)))
	if err != nil {
		t.Fatal(err)
	}
	restored, _, err := Restore(w.state, newMesh(t, "n1", "n4").state)
	if err != nil {
		t.Fatal(err)
	}
	for name, s := range map[string]*clusterv1.State{"snapshot": read, "update": Public(w.state), "restore": restored} {
		if s.GetCore().GetSize() != 3 || !nodeOf(s, "n4").GetNatsClient() {
			t.Errorf("%s: got %v, want three core nodes and the client node n4", name, s)
		}
	}
}

func TestMaxAbsent(t *testing.T) {
	for _, c := range []struct {
		nodes    int
		permille uint32
		want     int
	}{{4, 0, 2}, {32, 0, 10}, {32, 100, 3}, {32, 1, 2}, {32, 1000, 10}} {
		if got := MaxAbsent(c.nodes, c.permille); got != c.want {
			t.Errorf("%d nodes, freeze_permille %d: got %d, want %d", c.nodes, c.permille, got, c.want)
		}
	}
}
