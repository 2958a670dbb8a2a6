//go:build slow

package core

import (
	"context"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"hawser/cluster/admin/api"
	"hawser/edge/client"
	"hawser/proto/support/ticks"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

const config = `
auth: {allow_anonymous: true, resume_secret: "` + harness.Secret + `"}
edge: {accept_rate: 0, rate_messages: 0, recovery_messages: 20000}
cluster: {placement: accept}
channels:
  - {pattern: "fire.>", subscribe: allow, publish: allow, publish_to: channel}
  - {pattern: "room.>", subscribe: allow, publish: allow, publish_to: channel, class: history, history_messages: 20000}
`

// startCluster returns a cluster with the core nodes n1 to n3, and the clients n4 and n5.
func startCluster(t *testing.T, errors ...string) *harness.Cluster {
	return startClusterWith(t, config, errors...)
}

func startClusterWith(t *testing.T, config string, errors ...string) *harness.Cluster {
	c := harness.StartCluster(t, harness.ClusterSetup{Nodes: 5, Config: config, Errors: errors})
	awaitCores(c, "n1", "n2", "n3")
	return c
}

// awaitCores waits until the given nodes are the only core nodes and members of JetStream, and every
// stream has three current replicas.
func awaitCores(c *harness.Cluster, want ...string) {
	c.T.Helper()
	var cores, servers []string
	var last *api.NATS
	if !testkit.PollFor(harness.DrainTime, func() bool {
		state, err := c.Admin().Cluster(c.T.Context())
		if err != nil || state.NATS == nil {
			return false
		}
		cores, servers, last = nil, nil, state.NATS
		for _, n := range c.Live()[0].MustView().State.GetNodes() {
			if !n.GetNatsClient() {
				cores = append(cores, n.GetId())
			}
		}
		for _, s := range last.Servers {
			servers = append(servers, s.Node)
		}
		isIncomplete := func(s api.NATSStream) bool {
			return s.Replicas != 3 || len(s.Copies) != 3 || s.Missing > 0 || s.Reason != ""
		}
		return slices.Equal(cores, want) && slices.Equal(servers, want) && len(last.Streams) > 0 &&
			!slices.ContainsFunc(last.Streams, isIncomplete)
	}) {
		c.T.Fatalf("got the core nodes %v and NATS %+v, want %v", cores, last, want)
	}
	for _, n := range c.Live() {
		testkit.Eventually(c.T, n.ID+" is ready", n.Ready)
	}
}

func awaitVoters(c *harness.Cluster, want ...string) {
	c.T.Helper()
	testkit.Eventually(c.T, "the voters follow the core role", func() bool {
		group, err := c.Admin().RaftServers(c.T.Context())
		return err == nil &&
			!slices.ContainsFunc(group.Servers, func(s api.RaftServer) bool {
				return s.Voter != slices.Contains(want, s.ID)
			})
	})
}

// busiestCore returns a running core node whose server other nodes use.
func busiestCore(c *harness.Cluster) *harness.Node {
	var found *harness.Node
	testkit.Eventually(c.T, "a core node has clients", func() bool {
		found = slices.MaxFunc(c.Live(), func(a, b *harness.Node) int { return int(clientsOf(a) - clientsOf(b)) })
		return clientsOf(found) > 0
	})
	return found
}

func clientsOf(n *harness.Node) float64 { return n.Metric("hawser_fabric_client_nodes") }

// A conversation is a client that publishes numbered messages without history, and a client on another
// node that receives them.
type conversation struct {
	t    *testing.T
	stop func()

	sent     atomic.Uint64
	received harness.Tally
	mu       sync.Mutex
	faults   []error // guarded by mu
}

func converse(t *testing.T, from, to *harness.Node) *conversation {
	v, channel := &conversation{t: t}, "fire."+from.ID+"."+to.ID
	subscriber := harness.DialSDK(t, to.Process, client.Config{})
	publisher := harness.DialSDK(t, from.Process, client.Config{})
	if _, err := subscriber.Subscribe(testkit.Context(t), channel, func(_ context.Context, p client.Publication) {
		v.received.Record(p.Data)
	}); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	var publishing sync.WaitGroup
	publishing.Go(func() {
		for range ticks.Each(ctx, 5*time.Millisecond) {
			err := publisher.Publish(t.Context(), channel, strconv.AppendUint(nil, v.sent.Load()+1, 10))
			if err != nil {
				v.record(err)
			} else {
				v.sent.Add(1)
			}
		}
	})
	v.stop = func() { cancel(); publishing.Wait() }
	t.Cleanup(v.stop)
	return v
}

func (v *conversation) record(err error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.faults = append(v.faults, err)
}

// awaitNews waits for a message that is published after the call.
func (v *conversation) awaitNews() {
	v.t.Helper()
	floor := v.sent.Load() + 1
	testkit.Eventually(v.t, "a new message without history arrives", func() bool { return v.received.Last() > floor })
}

// checkLossless fails the test if a message was refused, lost, repeated or reordered.
func (v *conversation) checkLossless() {
	v.t.Helper()
	v.awaitNews()
	v.stop()
	testkit.Eventually(v.t, "the last message arrives", func() bool { return v.received.Last() >= v.sent.Load() })
	if err := v.received.Err(); err != nil {
		v.record(err)
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if len(v.faults) > 0 {
		v.t.Errorf("%d faults among %d messages, starting with: %v", len(v.faults), v.sent.Load(), v.faults[0])
	}
}

// A storedTraffic is a backend that publishes with history through one node's NATS port, and its subscribers.
type storedTraffic struct {
	crowd     *harness.Crowd
	publisher *harness.Publisher
}

func startStoredTraffic(c *harness.Cluster, through *harness.Node) storedTraffic {
	channels := harness.ChannelNames(2)
	crowd := c.Gather(10, channels)
	return storedTraffic{crowd, harness.StartPublisher(c.T, through.NATS, channels, 40*time.Millisecond)}
}

func (s storedTraffic) check() {
	s.crowd.T.Helper()
	s.crowd.AwaitNews(s.publisher)
	s.publisher.Stop()
	s.crowd.AwaitLast(s.publisher)
	s.crowd.CheckHistory(s.publisher)
}

func setCore(c *harness.Cluster, core api.Core) {
	c.T.Helper()
	if _, err := c.Admin().SetCore(testkit.Context(c.T), core); err != nil {
		c.T.Fatal(err)
	}
}

// leadFrom makes a node the Raft leader.
func leadFrom(c *harness.Cluster, n *harness.Node) {
	c.T.Helper()
	testkit.Eventually(c.T, n.ID+" is the leader", func() bool {
		_, _ = c.Admin().PromoteRaftServer(c.T.Context(), api.RaftMember{ID: n.ID})
		_, _ = c.Admin().TransferLeadership(c.T.Context(), n.ID)
		return c.Leader() == n
	})
}
