//go:build slow

package placement

import (
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
)

// TestRecover verifies that one voter can continue alone after the other two are
// permanently lost. The lost voters then rejoin with empty disks.
func TestRecover(t *testing.T) {
	c, leader := three(t, nil)
	c.do(setWeight("n1", 321))
	if err := leader.Snapshot(testContext(t)); err != nil {
		t.Fatal(err)
	}
	c.do(setWeight("n2", 123))
	last := leader.cfg.NodeID
	if _, err := Inspect(c.dir(last)); !errors.Is(err, ErrLocked) {
		t.Fatalf("inspect a live one: got %v, want ErrLocked", err)
	}
	peers := c.voters(last)
	if err := Recover(c.dir(last), last, peers, nil); !errors.Is(err, ErrLocked) {
		t.Fatalf("recover a live one: got %v, want ErrLocked", err)
	}
	cluster := leader.ClusterID()
	for _, g := range c.running() {
		c.stop(g)
	}
	checkReport(t, c.dir(last), cluster)

	if err := Recover(c.dir(last), last, []Voter{{"n9", "127.0.0.1:9"}}, nil); err == nil {
		t.Fatal("recovered without itself")
	}
	if err := Recover(c.dir(last), last, peers, testLogger(t, last)); err != nil {
		t.Fatalf("recover: %v", err)
	}
	g := c.start(last)
	c.leader()
	wantServers(t, g, Server{last, c.net.addr(last), true})
	weightAt(t, g, "n1", 321)
	weightAt(t, g, "n2", 123)
	if g.ClusterID() != cluster {
		t.Fatalf("cluster %s, want %s", g.ClusterID(), cluster)
	}
	c.do(setWeight("n1", 1))

	other := "n1"
	if last == other {
		other = "n2"
	}
	if err := os.RemoveAll(c.dir(other)); err != nil {
		t.Fatal(err)
	}
	back := c.start(other)
	if err := g.AddVoter(testContext(t), other, c.net.addr(other), 0); err != nil {
		t.Fatalf("add one that comes back: %v", err)
	}
	weightAt(t, back, "n1", 1)
}

func checkReport(t *testing.T, dir, cluster string) {
	t.Helper()
	r, err := Inspect(dir)
	if err != nil {
		t.Fatalf("inspect: %v", err)
	}
	if r.ClusterID != cluster || r.Term == 0 || r.VotedFor == "" || r.LastIndex < r.CommitIndex ||
		r.LastTerm == 0 || r.CommitIndex == 0 {
		t.Errorf("report %+v", r)
	}
	if len(r.Servers) != 3 || !r.Servers[0].Voter || r.Servers[0].Addr == "" || len(r.Snapshots) == 0 ||
		r.State.Nodes != 3 || r.State.Version == 0 {
		t.Errorf("report %+v", r)
	}
}

// TestUnknownCommand verifies that an unsupported command is rejected before it enters the
// log, and that a node halts if it finds such a command in the log.
func TestUnknownCommand(t *testing.T) {
	c := newTestCluster(t, nil)
	g := c.bootstrap("n1")
	newer := setWeight("n1", 1)
	newer.CommandSet = ring.CommandSet + 1
	if code := mustCode(t, g, newer); code != clusterv1.Code_CODE_UNSUPPORTED {
		t.Errorf("newer command set: got %v, want CODE_UNSUPPORTED", code)
	}
	if code := mustCode(t, g, &clusterv1.Command{}); code != clusterv1.Code_CODE_INVALID {
		t.Errorf("empty command: got %v, want CODE_INVALID", code)
	}
	huge := setWeight("n1", 1)
	huge.Actor = strings.Repeat("x", maxCommandBytes)
	if code := mustCode(t, g, huge); code != clusterv1.Code_CODE_INVALID {
		t.Errorf("huge command: got %v, want CODE_INVALID", code)
	}

	defer func() {
		fault, ok := recover().(string)
		if !ok || !strings.Contains(fault, "index 7, term 3") || !strings.Contains(fault, "join again") {
			t.Errorf("got %v, want a panic that says where and what to do", fault)
		}
	}()
	newFSM().Apply(&raft.Log{Index: 7, Term: 3, Type: raft.LogCommand, Data: []byte("\xff\xff")})
}
