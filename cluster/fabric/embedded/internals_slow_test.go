//go:build slow

package embedded

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"

	"hawser/proto/support/conditions"
	"hawser/proto/support/freeport"
	"hawser/tests/testkit"
)

// A trio is a cluster of three servers that can be restarted. None of hawser's loops run.
type trio struct {
	t       *testing.T
	options [3]Options
	servers [3]*Server
	js      [3]jetstream.JetStream
}

func startTrio(t *testing.T) *trio {
	c := &trio{t: t}
	var routes []string
	for i := range c.options {
		port := must(freeport.Hold(testkit.Host(t)))
		o := soleOptions(t.TempDir())
		o.NodeID, o.Alone, o.PeerTimeout, o.Cluster.Listen = fmt.Sprint("n", i), false, time.Hour, port.Addr().String()
		c.options[i], routes = o, append(routes, "nats://"+o.Cluster.Listen)
		_ = port.Close()
	}
	for i := range c.options {
		c.options[i].Cluster.Routes = routes
		c.start(i)
	}
	testkit.Eventually(t, "all servers have joined", func() bool {
		return !slices.ContainsFunc(c.servers[:], func(e *Server) bool {
			return len(raftGroups(e.server)[metaGroup].PeerNames()) != 3
		})
	})
	return c
}

func (c *trio) start(i int) { c.servers[i], c.js[i] = startWithClient(c.t, c.options[i]) }

// createStream creates stream S with three replicas, and returns the name of its Raft group.
func (c *trio) createStream(storage jetstream.StorageType) (group string) {
	lacksLeader := func(e *Server) bool {
		g := raftGroups(e.server)[group]
		return g == nil || !g.HadPreviousLeader()
	}
	// The name comes from the servers and not from the response, because the request may have been repeated.
	hasReplicas := func() bool {
		for group = range raftGroups(c.servers[0].server) {
			if group != metaGroup && !slices.ContainsFunc(c.servers[:], lacksLeader) {
				return true
			}
		}
		return false
	}
	testkit.Eventually(c.t, "all replicas of the stream have a leader", func() bool {
		// A request during an election gets no response.
		ctx, cancel := context.WithTimeout(c.t.Context(), 2*time.Second)
		defer cancel()
		_, err := c.js[0].CreateStream(ctx, jetstream.StreamConfig{Name: "S", Storage: storage, Replicas: 3})
		return err == nil && testkit.PollFor(2*time.Second, hasReplicas)
	})
	return group
}

// group waits until a server has started the named Raft group.
func (c *trio) group(i int, name string) (g server.RaftNode) {
	testkit.Eventually(c.t, "group "+name+" has started", func() bool {
		g = raftGroups(c.servers[i].server)[name]
		return g != nil
	})
	return g
}

// campaignUntil requests elections in a group until the condition holds.
func campaignUntil(t *testing.T, g server.RaftNode, what string, condition func() bool) {
	t.Helper()
	testkit.Eventually(t, what, func() bool {
		_ = g.Campaign() // fails only if this server is the leader
		return testkit.PollFor(electionBackoff.First, condition)
	})
}

// removePeer makes the server of meta the JetStream leader, and removes another server.
func removePeer(t *testing.T, meta server.RaftNode, peer string) {
	t.Helper()
	campaignUntil(t, meta, "the server is removed", func() bool {
		isRemoved := !slices.Contains(meta.PeerNames(), peer)
		if !isRemoved && meta.Leader() {
			_ = meta.ProposeRemovePeer(peer) // fails while an earlier proposal is pending
		}
		return isRemoved && !meta.MembershipChangeInProgress()
	})
}

// TestCampaignMovesLeader verifies that raftGroups returns the running groups, and that a request
// for an election takes effect. Without it, a follower would never replace a healthy leader.
func TestCampaignMovesLeader(t *testing.T) {
	c := startTrio(t)
	name := c.createStream(jetstream.MemoryStorage)
	leads := func(e *Server) bool { return e.server.JetStreamIsStreamLeader(server.DEFAULT_GLOBAL_ACCOUNT, "S") }
	testkit.Eventually(t, "the stream has a leader", func() bool { return slices.ContainsFunc(c.servers[:], leads) })
	follower := slices.IndexFunc(c.servers[:], func(e *Server) bool { return !leads(e) })
	campaignUntil(t, c.group(follower, name), "the follower leads the stream", func() bool {
		return leads(c.servers[follower])
	})
}

// TestInitializingCountsEmptyVotes verifies that two of three servers with empty logs elect a leader
// if both have set the flag, and not otherwise. The flag of the candidate must not make the vote of
// another server count, because that server may have lost its data.
func TestInitializingCountsEmptyVotes(t *testing.T) {
	c := startTrio(t)
	name := c.createStream(jetstream.MemoryStorage)
	for _, e := range c.servers {
		e.Close()
	}
	c.start(0)
	c.start(1)
	meta := c.group(0, metaGroup)
	campaignUntil(t, meta, "JetStream has a leader", meta.HadPreviousLeader)
	candidate, voter := c.group(0, name), c.group(1, name)
	hasLeader := func() bool { return candidate.HadPreviousLeader() || voter.HadPreviousLeader() }

	setInitializing(candidate, true)
	term := max(candidate.Term(), voter.Term())
	campaignUntil(t, candidate, "three elections have begun", func() bool {
		return voter.Term() >= term+3 || hasLeader()
	})
	if hasLeader() {
		t.Fatal("the vote of a server that has lost its log was counted")
	}
	setInitializing(voter, true)
	campaignUntil(t, candidate, "the stream has a leader", hasLeader)
}

// TestRemovedPeerIsReadmitted verifies that a removed server notices its removal, and that the node that has removed it
// adds it again, although its Readmitter has never seen the server. An interrupted join can be that short.
func TestRemovedPeerIsReadmitted(t *testing.T) {
	c := startTrio(t)
	e, meta, peer := c.servers[0], c.group(0, metaGroup), PeerID("n2")
	campaignUntil(t, meta, "the server is removed", func() bool {
		if meta.Leader() {
			e.servers.RecordHeartbeat("n1", "", time.Now())
			_ = e.RemoveServer(t.Context(), c.js[0].Conn(), "n2", RemovalOptions{Abandon: true}) // fails during an election
		}
		return !slices.Contains(meta.PeerNames(), peer) && !meta.MembershipChangeInProgress()
	})
	testkit.Eventually(t, "the server has logged its removal", c.servers[2].disk.removed.Load)

	c.servers[2].Close()
	c.options[2].StoreDir = t.TempDir()
	c.start(2)
	e.servers.RecordHeartbeat("n2", "", time.Now())
	var r Readmitter
	campaignUntil(t, meta, "the server is a member again", func() bool {
		e.Readmit(&r, []string{"n0", "n1", "n2"}, time.Now())
		return slices.Contains(meta.PeerNames(), peer)
	})
}

// TestRemovedServerOfMemberRestarts verifies that a removed server restarts JetStream early only if
// its node is a member. JetStream stops before the first check of the disk, as it does on a node
// that applies an old removal when it starts.
func TestRemovedServerOfMemberRestarts(t *testing.T) {
	c := startTrio(t)
	e, meta := c.servers[2], c.group(0, metaGroup)
	var own, leader Readmitter
	c.servers[0].Readmit(&leader, []string{"n0", "n1", "n2"}, time.Now())
	removePeer(t, meta, PeerID("n2"))
	testkit.Eventually(t, "JetStream has stopped", func() bool { return e.server.JetStreamConfig() == nil })
	e.disk.stuck = e.log.New(conditions.Kind{Began: "cannot restart JetStream", Over: "restarted JetStream"})
	space := Space{Free: 1 << 40, Total: 1 << 40}
	e.guardDisk(time.Now(), space)

	restartsAfter := func(elapsed time.Duration, nodes ...string) bool {
		now := time.Now()
		e.Readmit(&own, nodes, now)
		e.Readmit(&own, nodes, now.Add(readmitDelay))
		e.guardDisk(e.disk.stoppedAt.Add(elapsed), space)
		return e.server.JetStreamEnabled()
	}
	if restartsAfter(removedPause/2, "n0", "n1") {
		t.Fatal("JetStream was restarted on a node that is not a member")
	}
	testkit.Eventually(t, "JetStream is restarted early on a node that is a member", func() bool {
		return restartsAfter(min(time.Since(e.disk.stoppedAt), removedPause/2), "n0", "n1", "n2")
	})

	c.servers[0].servers.RecordHeartbeat("n2", "", time.Now())
	campaignUntil(t, meta, "the server is a member again", func() bool {
		c.servers[0].Readmit(&leader, []string{"n0", "n1", "n2"}, time.Now())
		return slices.Contains(meta.PeerNames(), PeerID("n2"))
	})
	c.createStream(jetstream.FileStorage) // needs all three servers
}

// TestRaftLogIsMeasured verifies that the files of a replicated stream and of its log are found.
func TestRaftLogIsMeasured(t *testing.T) {
	c := startTrio(t)
	c.createStream(jetstream.FileStorage)
	const messageBytes = 16 << 10
	for _, e := range c.servers {
		w := storageWatch{ownerOf: func(string) string { return "" }}
		testkit.Eventually(t, "both copies of a message are measured", func() bool {
			// A snapshot can empty the log at any time.
			_, err := c.js[0].Publish(t.Context(), "S", make([]byte, messageBytes))
			e.checkStorage(&w, time.Now())
			return err == nil && len(w.last.Streams) == 1 &&
				min(w.last.Streams[0].FileBytes, w.last.Streams[0].LogBytes) > messageBytes
		})
		if got := w.last.Streams[0].Replicas; got != 3 {
			t.Errorf("got %d replicas, want 3", got)
		}
	}
}
