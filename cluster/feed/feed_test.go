package feed

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"hawser/cluster/placement"
	"hawser/cluster/ring"
	"hawser/cluster/tenants"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/conditions"
	"hawser/tests/testkit"
)

func TestMain(m *testing.M) { os.Exit(testkit.Run(m)) }

// cluster has the real state machine on node n1, and nodes n2 and n3 outside Raft.
type cluster struct {
	t           *testing.T
	dir         string
	term, index uint64
	state       atomic.Pointer[clusterv1.State]
	nodes       sync.Map     // node ID → *node
	received    atomic.Int64 // bytes in all responses
}

type node struct {
	*Feed
	registry tenants.Registry
	ring     *placement.Follower
	cutOff   atomic.Bool
	stop     func()
}

func newCluster(t *testing.T) *cluster {
	c := &cluster{t: t, dir: t.TempDir(), term: 1}
	c.apply(&clusterv1.Command{Body: &clusterv1.Command_Bootstrap{Bootstrap: &clusterv1.Bootstrap{ClusterId: "c1"}}})
	for _, id := range []string{"n1", "n2", "n3"} {
		c.apply(&clusterv1.Command{Body: &clusterv1.Command_RegisterNode{RegisterNode: &clusterv1.RegisterNode{
			Node: &clusterv1.Node{Id: id, Incarnation: 1, Weight: 1, CommandSet: ring.CommandSet}}}})
	}
	c.apply(&clusterv1.Command{
		Body: &clusterv1.Command_SetCommandSet{SetCommandSet: &clusterv1.SetCommandSet{CommandSet: ring.TenantSet}},
	})
	return c
}

func (c *cluster) apply(cmd *clusterv1.Command) {
	c.t.Helper()
	c.index++
	cmd.TimeMs = 1000
	state, result := ring.Apply(c.state.Load(), c.index, c.term, cmd)
	if !ring.IsDone(result) {
		c.t.Fatal(result)
	}
	c.state.Store(state)
}

func (c *cluster) put(name, pool string) {
	c.apply(&clusterv1.Command{
		Body: &clusterv1.Command_PutTenant{
			PutTenant: &clusterv1.PutTenant{
				Name:     name,
				Document: tenants.Settings{Pool: pool}.Encode(),
				Create:   !ring.IsRegistered(ring.FindTenant(c.state.Load().GetTenants(), name)),
				Salt:     make([]byte, ring.TenantSaltBytes),
			},
		},
	})
}

func (c *cluster) remove(name string, purge bool) {
	c.apply(&clusterv1.Command{
		Body: &clusterv1.Command_RemoveTenant{RemoveTenant: &clusterv1.RemoveTenant{Name: name, Purge: purge}},
	})
}

// announce sends the current ring to the nodes and waits until they are idle.
func (c *cluster) announce(nodes ...*node) {
	for _, n := range nodes {
		n.ring.Offer(placement.UpdateOf(ring.NewView(c.state.Load()), "n1"))
	}
	synctest.Wait()
}

// start starts a node with the current ring.
func (c *cluster) start(id string, cutOff bool) *node {
	follower, err := placement.OpenFollower(placement.FollowerConfig{})
	if err != nil {
		c.t.Fatal(err)
	}
	n, log := &node{ring: follower}, conditions.NewLog(slog.New(slog.DiscardHandler))
	n.cutOff.Store(cutOff)
	c.announce(n)
	n.Feed = Open(Deps{
		Self:        id,
		Table:       ring.Tenants,
		Dir:         filepath.Dir(c.path(id)),
		OnChange:    n.registry.Replace,
		Log:         log,
		View:        follower.View,
		Changed:     follower.Changed,
		Leader:      func() (string, bool) { return "n1", true },
		Incarnation: func() uint64 { return 1 },
		Local: func() *clusterv1.State {
			if id != "n1" {
				return nil
			}
			return c.state.Load()
		},
		Call: func(ctx context.Context, to, path string, request []byte) ([]byte, error) {
			other, ok := c.nodes.Load(to)
			if !ok || n.cutOff.Load() || other.(*node).cutOff.Load() {
				return nil, errors.New("unreachable")
			}
			response, err := other.(*node).Routes()[path](ctx, id, request)
			c.received.Add(int64(len(response)))
			return response, err
		},
	})
	c.nodes.Store(id, n)
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { n.Run(ctx) })
	n.stop = sync.OnceFunc(func() { c.nodes.Delete(id); cancel(); running.Wait(); n.Close(); log.Close() })
	c.t.Cleanup(n.stop)
	synctest.Wait()
	return n
}

func (c *cluster) path(id string) string { return Path(filepath.Join(c.dir, id), ring.Tenants) }

func (c *cluster) wantCurrent(n *node) {
	c.t.Helper()
	want := c.state.Load().GetTenants()
	if !slices.EqualFunc(n.Records(), want, func(a, b *clusterv1.TenantRecord) bool { return proto.Equal(a, b) }) ||
		n.Ready() != nil || n.Outdated() {
		c.t.Fatalf("%s has %v (%v), want %v", n.deps.Self, n.Records(), n.Ready(), want)
	}
	for _, r := range want {
		set := n.registry.Current()
		got := set.Get(r.GetName())
		hasWrongPool := !r.GetRemoved() && got.Pool != tenants.FromRecord(r).Pool
		if set.Removed(r.GetName()) != r.GetRemoved() || hasWrongPool {
			c.t.Fatalf("the registry of %s has %+v for %v", n.deps.Self, got, r)
		}
	}
}

func TestDistribute(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := newCluster(t)
		n1, n2, n3 := c.start("n1", false), c.start("n2", false), c.start("n3", true)
		c.wantCurrent(n3) // an empty set needs no other node
		for i := range 200 {
			c.put(fmt.Sprint("t", i), "a")
		}
		if pending := n1.Distribute(t.Context()); !slices.Equal(pending, []string{"n3"}) {
			t.Errorf("got pending nodes %v, want n3", pending)
		}
		c.wantCurrent(n2) // without a ring update

		kept := n2.registry.Current().Get("t1")
		c.received.Store(0)
		c.put("t0", "b")
		n1.Distribute(t.Context())
		c.wantCurrent(n2)
		if got := c.received.Load(); got > 200 {
			t.Errorf("one change transferred %d bytes", got)
		}
		c.remove("t2", false)
		c.remove("t2", true)
		c.announce(n2)
		c.wantCurrent(n2)
		if n2.registry.Current().Get("t1") != kept {
			t.Error("a tenant that did not change has a new pointer")
		}

		// Without the leader, n3 catches up from n2.
		n1.stop()
		c.announce(n3)
		if !n3.Outdated() || n3.Ready() != nil {
			t.Errorf("a running node that is behind: outdated %v, ready %v", n3.Outdated(), n3.Ready())
		}
		n3.cutOff.Store(false)
		<-time.After(2 * retryBackoff.Max)
		c.wantCurrent(n3)
	})
}

// TestRecoveredLog covers hawser raft recover, after which the cluster reuses Raft indexes for
// other commands.
func TestRecoveredLog(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := newCluster(t)
		n1, n2 := c.start("n1", false), c.start("n2", false)
		c.put("acme", "a")
		survivor, index := c.state.Load(), c.index
		c.put("acme", "lost")
		c.put("lost", "a")
		c.announce(n1, n2)
		c.state.Store(survivor)
		c.term, c.index = 2, index
		c.put("acme", "new")
		c.announce(n1, n2)
		c.wantCurrent(n1)
		c.wantCurrent(n2)
	})
}

func TestRestart(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := newCluster(t)
		c.put("acme", "a")
		c.start("n1", false)
		n2 := c.start("n2", true)
		<-time.After(2 * startupWait)
		if n2.registry.Current().Known() || !errors.Is(n2.Ready(), ErrLoading) {
			t.Fatal("a node without a copy is ready")
		}
		n2.cutOff.Store(false)
		<-time.After(2 * retryBackoff.Max)
		c.put("acme", "b")
		c.announce(n2)
		c.put("acme", "c") // during savePause
		c.announce(n2)
		n2.stop()
		if info, err := os.Stat(c.path("n2")); err != nil || info.Mode().Perm() != 0o600 {
			t.Errorf("got the file %v, %v; want mode 0600", info, err)
		}
		n2 = c.start("n2", true)
		c.wantCurrent(n2)
		n2.stop()

		c.put("acme", "d")
		n2 = c.start("n2", true)
		if n2.Ready() == nil {
			t.Error("a node with an outdated copy is ready at once")
		}
		<-time.After(startupWait)
		if n2.Ready() != nil || n2.registry.Current().Get("acme").Pool != "c" {
			t.Errorf("the node does not fall back to its copy: %v", n2.Ready())
		}
		n2.stop()

		saved, err := os.ReadFile(c.path("n2"))
		if err != nil {
			t.Fatal(err)
		}
		for size := range saved {
			if err := os.WriteFile(c.path("n2"), saved[:size], 0o600); err != nil {
				t.Fatal(err)
			}
			n2 = c.start("n2", true)
			if n2.registry.Current().Known() {
				t.Errorf("the node trusts the first %d of %d bytes of its file", size, len(saved))
			}
			n2.stop()
		}
	})
}
