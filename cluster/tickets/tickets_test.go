package tickets

import (
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"net"
	"testing"
	"time"

	"hawser/cluster/health"
	"hawser/cluster/peer/peertest"
	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/conditions"
)

const secret = "a secret that all nodes of this test know"

// cluster is a group of TLS servers that share an in-memory log. The first node is the
// leader.
type cluster struct {
	t     *testing.T
	state *clusterv1.State
	index uint64
	now   time.Time
	nodes []*server
	log   bytes.Buffer
}

// server is one node. Its view is the state that was last passed to it.
type server struct {
	id     string
	view   *ring.View
	config *tls.Config
	keeper *Keeper
}

func newCluster(t *testing.T, secrets ...string) *cluster {
	c := &cluster{t: t, now: time.Now()}
	c.do(&clusterv1.Command{Body: &clusterv1.Command_Bootstrap{Bootstrap: &clusterv1.Bootstrap{ClusterId: "c1"}}})
	c.do(&clusterv1.Command{Body: &clusterv1.Command_SetCommandSet{
		SetCommandSet: &clusterv1.SetCommandSet{CommandSet: ring.OldestCommandSet}}})
	files := peertest.NewCA(t).Files(t, "edge")
	pair, err := tls.LoadX509KeyPair(files.Cert, files.Key)
	if err != nil {
		t.Fatal(err)
	}
	for i, secret := range secrets {
		s := &server{id: fmt.Sprint("n", i+1), config: &tls.Config{Certificates: []tls.Certificate{pair}}}
		c.do(&clusterv1.Command{Body: &clusterv1.Command_RegisterNode{RegisterNode: &clusterv1.RegisterNode{
			Node: &clusterv1.Node{Id: s.id, Incarnation: 1, Weight: 100, CommandSet: ring.CommandSet}}}})
		s.keeper, err = New(Deps{Secret: secret, View: func() *ring.View { return s.view }, Changed: func() <-chan struct{} { return nil }, Leads: func() bool { return i == 0 },
			Propose: func(_ context.Context, command *clusterv1.Command) (*clusterv1.Result, error) {
				return c.do(command), nil
			},
			Fleet: c.fleet, Use: s.config.SetSessionTicketKeys, Log: conditions.NewLog(slog.New(slog.NewTextHandler(&c.log, nil)))})
		if err != nil {
			t.Fatal(err)
		}
		c.nodes = append(c.nodes, s)
	}
	return c
}

func (c *cluster) do(command *clusterv1.Command) (result *clusterv1.Result) {
	c.t.Helper()
	c.index++
	command.TimeMs = c.now.UnixMilli()
	if c.state, result = ring.Apply(c.state, c.index, 1, command); !ring.IsDone(result) {
		c.t.Fatalf("%v: %v", command, result)
	}
	return result
}

func (c *cluster) fleet() (all []health.Status) {
	for _, s := range c.nodes {
		all = append(all, health.Status{Node: s.id, Heartbeat: &clusterv1.Heartbeat{TicketGeneration: s.keeper.Generation()}})
	}
	return all
}

// lead advances the clock and makes the leader propose any key change that is due.
func (c *cluster) lead(after time.Duration) {
	c.now = c.now.Add(after)
	c.tell(c.nodes[0])
	c.nodes[0].keeper.proposeDue(c.t.Context(), c.now)
}

// tell passes the current state to the given nodes.
func (c *cluster) tell(nodes ...*server) {
	for _, s := range nodes {
		s.view = ring.NewView(c.state)
		s.keeper.installKeys()
	}
}

// browser is a TLS client that resumes its session whenever possible.
type browser struct{ *tls.Config }

func newBrowser() browser {
	return browser{&tls.Config{InsecureSkipVerify: true, ServerName: "x", ClientSessionCache: tls.NewLRUClientSessionCache(1)}}
}

// resumes connects to s and reports whether the session was resumed.
func (b browser) resumes(t *testing.T, s *server) bool {
	t.Helper()
	ours, theirs := net.Pipe()
	defer ours.Close()
	go func() { // exits when the pipe is closed
		defer theirs.Close()
		tls.Server(theirs, s.config).Write([]byte("x"))
	}()
	client := tls.Client(ours, b.Config)
	if _, err := client.Read(make([]byte, 1)); err != nil { // the ticket arrives before this byte
		t.Fatal(err)
	}
	return client.ConnectionState().DidResume
}

// want verifies whether a ticket from each node can be used to resume on each other node.
func (c *cluster) want(when string, resumed bool) {
	c.t.Helper()
	for _, from := range c.nodes {
		for _, to := range c.nodes {
			b := newBrowser()
			b.resumes(c.t, from)
			if got := b.resumes(c.t, to); got != resumed && from != to {
				c.t.Errorf("%s, from %s to %s: resumed %v, want %v", when, from.id, to.id, got, resumed)
			}
		}
	}
}

// TestRotation verifies that a client can resume on every node at every stage of a
// rotation, even while one node is behind. After a revocation, no node accepts an older
// ticket.
func TestRotation(t *testing.T) {
	c := newCluster(t, secret, secret, secret)
	c.tell(c.nodes...)
	c.want("each with keys of its own", false)
	c.lead(0) // creates the first key
	c.tell(c.nodes...)
	c.want("with a key", true)
	old := newBrowser()
	old.resumes(t, c.nodes[0])

	c.lead(RotateEvery)
	c.tell(c.nodes[:2]...)
	if got := len(c.state.GetTicketKeys().GetKeys()); got != 2 {
		t.Fatalf("got %d keys after %v, want another one", got, RotateEvery)
	}
	c.want("n3 does not know the next key", true)
	sealing := c.state.GetTicketKeys().GetKeys()[0].GetId()
	c.lead(0)
	if got := c.state.GetTicketKeys().GetKeys()[0].GetId(); got != sealing {
		t.Error("the next key seals before n3 knows it")
	}
	if got := c.nodes[0].keeper.Behind(c.state); len(got) != 1 || got[0] != "n3" {
		t.Errorf("got %v behind, want n3", got)
	}
	c.tell(c.nodes...)
	c.lead(0)
	if got := c.state.GetTicketKeys().GetKeys()[0].GetId(); got == sealing {
		t.Error("the next key does not seal though all nodes know it")
	}
	c.tell(c.nodes[0])
	c.want("only n1 seals with the next key", true)
	c.tell(c.nodes...)
	c.want("after the rotation", true)
	if !old.resumes(t, c.nodes[2]) {
		t.Error("a ticket from before the rotation is no good after it")
	}

	c.do(c.nodes[0].keeper.RevokeCommand(c.state))
	c.tell(c.nodes...)
	if old.resumes(t, c.nodes[1]) {
		t.Error("a ticket is good after the revocation")
	}
	c.want("after the revocation", true)
}

// TestKeysEnd verifies that a retired key is eventually discarded, and that a node that
// never receives the new key does not block the rotation.
func TestKeysEnd(t *testing.T) {
	c := newCluster(t, secret, secret)
	c.lead(0)
	first := c.state.GetTicketKeys().GetKeys()[0].GetId()
	c.lead(RotateEvery)
	c.lead(FollowWait) // n2 has received no updates
	if got := c.state.GetTicketKeys().GetKeys()[0].GetId(); got == first {
		t.Fatal("the next key waits for a node that does not follow")
	}
	c.lead(Keep)       // the next key is due
	c.lead(FollowWait) // the new key becomes active and the first key is discarded
	for _, k := range c.state.GetTicketKeys().GetKeys() {
		if k.GetId() == first {
			t.Errorf("the first key is still there: %v", c.state.GetTicketKeys())
		}
	}
	for range 2 * ring.MaxTicketKeys {
		command, err := c.nodes[0].keeper.RotateCommand(c.state)
		if err != nil {
			t.Fatal(err)
		}
		c.do(command)
		if _, err := c.nodes[0].keeper.RotateCommand(c.state); err != ErrRotationInProgress {
			t.Fatalf("a second rotation: got %v, want %v", err, ErrRotationInProgress)
		}
		c.lead(FollowWait)
	}
}

// TestOtherSecret verifies that a node with a different secret keeps its current keys and
// logs how to fix the problem. No key can be read without the secret.
func TestOtherSecret(t *testing.T) {
	c := newCluster(t, secret, "another secret, as of a node that was set up by hand")
	c.lead(0)
	c.tell(c.nodes...)
	c.want("with two secrets", false)
	if b := newBrowser(); b.resumes(t, c.nodes[1]) || !b.resumes(t, c.nodes[1]) {
		t.Error("the node with another secret does not resume its own sessions")
	}
	if c.nodes[1].keeper.Generation() != 0 {
		t.Error("it says that it goes by the keys")
	}
	// If that node becomes the leader, it creates keys that it can use.
	c.nodes[0], c.nodes[1] = c.nodes[1], c.nodes[0]
	c.lead(0)
	c.lead(FollowWait)
	c.tell(c.nodes...)
	if c.nodes[0].keeper.Generation() == 0 {
		t.Error("a leader with another secret does not make keys of its own")
	}
}

func TestSecretArrivesAndChanges(t *testing.T) {
	c := newCluster(t, "", "")
	c.lead(0)
	if c.state.GetTicketKeys() != nil {
		t.Fatal("a leader without a secret has created a key")
	}
	for _, next := range []string{secret, "another " + secret} {
		for _, s := range c.nodes { // the second node sees the keys before it has their secret
			if err := s.keeper.SetSecret(next); err != nil {
				t.Fatal(err)
			}
			c.lead(FollowWait)
			c.lead(FollowWait)
			c.tell(c.nodes...)
		}
		b := newBrowser()
		if b.resumes(t, c.nodes[0]); !b.resumes(t, c.nodes[1]) {
			t.Errorf("secret %q: the ticket of one node is not valid on the other", next)
		}
	}
}
