package health

import (
	"slices"
	"testing"
	"time"

	clusterv1 "hawser/proto/cluster/v1"
)

// newClientFleet returns twelve healthy nodes. The core nodes are n0 to n2, and each has three client nodes.
func newClientFleet(t *testing.T, change func(*clusterv1.Heartbeat)) *fleet {
	f := newFleet(t, 12)
	coreOf := map[string]string{}
	for i, n := range f.s.Record[3:] {
		n.NatsClient, coreOf[n.GetId()] = true, f.s.Record[i/3].GetId()
	}
	f.change = func(b *clusterv1.Heartbeat) { b.CoreNode = coreOf[b.GetNode()] }
	f.run(time.Minute)
	f.change = func(b *clusterv1.Heartbeat) {
		b.CoreNode = coreOf[b.GetNode()]
		change(b)
	}
	return f
}

// penalized returns the nodes whose weight has been reduced at any time.
func (f *fleet) penalized() (nodes []string) {
	for _, e := range find[SetHealth](f.effects) {
		for _, n := range e.Nodes {
			nodes = append(nodes, n.GetId())
		}
	}
	slices.Sort(nodes)
	return slices.Compact(nodes)
}

func TestOnlyANodeThatAloneIsLateLosesWeight(t *testing.T) {
	for name, c := range map[string]struct{ late, dependent, want []string }{
		"one client node":     {late: []string{"n4"}, want: []string{"n4"}},
		"two of twelve nodes": {late: []string{"n4", "n7"}, want: []string{"n4", "n7"}},
		"a quarter":           {late: []string{"n4", "n7", "n9"}},
		"one core node":       {late: []string{"n1"}, dependent: []string{"n6", "n7", "n8"}, want: []string{"n1"}},
		"two core nodes":      {late: []string{"n1", "n2"}, dependent: []string{"n3", "n6", "n9"}},
	} {
		isOverloaded := true
		f := newClientFleet(t, func(b *clusterv1.Heartbeat) {
			b.Late = isOverloaded && slices.Contains(c.late, b.GetNode())
			b.Ready = !b.Late && !(isOverloaded && slices.Contains(c.dependent, b.GetNode()))
		})
		f.run(3 * time.Minute)
		isOverloaded = false
		f.run(time.Minute)
		if got := f.penalized(); !slices.Equal(got, c.want) {
			t.Errorf("%s: the nodes %v have lost weight, want %v", name, got, c.want)
		}
	}
}

func TestClientNodesKeepTheirWeightWhileTheyChangeTheirCoreNode(t *testing.T) {
	f := newClientFleet(t, func(*clusterv1.Heartbeat) {})
	f.silent = map[string]bool{"n1": true, "n6": true, "n7": true, "n8": true}
	f.probeAndVote(20*time.Second, "n1")
	if got := slices.DeleteFunc(f.penalized(), func(id string) bool { return id == "n1" }); len(got) > 0 {
		t.Errorf("the nodes %v have lost weight within 20 s", got)
	}
	f.probeAndVote(maxCoreExcuse, "n1")
	if got := f.penalized(); !slices.Contains(got, "n6") {
		t.Errorf("only the nodes %v have lost weight, although n6 has not found another core node", got)
	}
}

func TestSharedOverloadExcusesASilentClientNode(t *testing.T) {
	for name, c := range map[string]struct {
		silent         string
		overload, want time.Duration
	}{
		"a client node":         {"n4", time.Hour, maxOverloadExcuse},
		"an overload that ends": {"n4", time.Minute, time.Minute},
		"a core node":           {"n1", time.Hour, 12 * time.Second},
	} {
		isOverloaded := true
		f := newClientFleet(t, func(b *clusterv1.Heartbeat) { b.Late = isOverloaded })
		f.run(5 * time.Second)
		f.silent[c.silent] = true
		var waited time.Duration
		for ; len(find[Confirm](f.run(time.Second))) == 0 && waited < time.Hour; waited += time.Second {
			isOverloaded = waited < c.overload
		}
		if (waited - c.want).Abs() > 3*time.Second {
			t.Errorf("%s: the vote has begun after %v, want about %v", name, waited, c.want)
		}
	}
}

func TestLateClientNodeIsNotEvictedDuringItsLease(t *testing.T) {
	f := newClientFleet(t, func(b *clusterv1.Heartbeat) { b.Late = b.GetNode() == "n4" })
	f.run(2 * time.Second)
	f.silent["n4"] = true
	if got := find[Confirm](f.run(11 * time.Second)); len(got) > 0 {
		t.Errorf("got the votes %v within 11 s", got)
	}
	if got := find[Confirm](f.run(2 * time.Second)); len(got) != 1 {
		t.Errorf("got the votes %v after 13 s, want one on n4", got)
	}
}

func TestLateVoterWaitsLongerForHeartbeats(t *testing.T) {
	f := newFleet(t, 5)
	f.run(time.Minute)
	f.s.IsLate, f.silent["n3"], f.silent["n4"] = true, true, true
	f.run(2 * time.Second)
	f.d.RecordProbe(f.now, Probe{By: "n0", Node: "n4", Incarnation: 1, Refused: true, Requested: true})
	if got := find[Confirm](f.run(9 * time.Second)); len(got) != 1 || got[0].Node != "n4" {
		t.Errorf("got the votes %v within 11 s, want only one on n4, whose process has exited", got)
	}
	if got := f.penalized(); len(got) > 0 {
		t.Errorf("the nodes %v have lost weight", got)
	}
	if got := find[Confirm](f.run(2 * time.Second)); len(got) != 1 || got[0].Node != "n3" {
		t.Errorf("got the votes %v after 13 s, want one on n3", got)
	}
}
