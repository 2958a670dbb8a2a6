//go:build slow

package ordered

import (
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/natstest"
	"hawser/tests/testkit"
)

const idleChannels = 2 * defaultDigestThreshold

// A digestRig is a node that subscribes to h.room and to many idle channels. Another node is the leader.
type digestRig struct {
	*rig
	server *server.Server
	core   ownReplicas // the role of the leader node
	leader *rig
	// gate carries the connections of the subscribing node, and leaderGate those of the first leader node.
	gate, leaderGate *gate
}

// withEachSource runs a test with the digests of a table, and with those of the leader node's log.
func withEachSource(t *testing.T, test func(*testing.T, *digestRig)) {
	t.Parallel()
	t.Run("table", func(t *testing.T) { test(t, newDigestRig(t, true)) })
	t.Run("log", func(t *testing.T) { test(t, newDigestRig(t, false)) })
}

func newDigestRig(t *testing.T, hasTable bool) *digestRig {
	t.Parallel()
	r := &digestRig{server: startServer(t), gate: new(gate), leaderGate: new(gate)}
	var role ownReplicas
	if hasTable {
		r.core, role = asCore(r.server), asClient
	}
	r.startLeader(t, r.leaderGate)
	r.rig = openNode(t, bus.Access{NodeID: "n2", URL: r.server.ClientURL(), Dialer: r.gate}, role, func(cfg *history.Config) {
		smallHistory(cfg)
		cfg.IsLeader = func() bool { return false }
	})
	r.say("h.room", "before")
	r.follow("h.room")
	r.subscribeMany(0, idleChannels)
	r.settle()
	r.pass(idleCheckInterval + digestInterval) // each channel is checked once after the first digest
	return r
}

func smallHistory(cfg *history.Config) {
	c := &cfg.Classes[0]
	c.HistoryMessages, c.HistoryAge, c.HistoryBytes = 10, time.Hour, 64<<10
}

// startLeader starts a new leader node. The previous one must have been closed.
func (r *digestRig) startLeader(t testing.TB, g *gate) {
	r.leader = openNode(t, bus.Access{NodeID: "n1", URL: r.server.ClientURL(), Dialer: g}, r.core, smallHistory)
	if r.core != nil {
		r.leader.awaitTable(r.server)
	}
}

// settle waits until the node has finished its checks, and returns their total number.
func (r *digestRig) settle() uint64 {
	r.t.Helper()
	testkit.Eventually(r.t, "the checks have finished", func() bool { return r.isSettled() })
	return r.Counters.Checks.Load()
}

// pass simulates the passing of time for the node's periodic checks. It returns the number of
// checks that the node has made meanwhile.
func (r *digestRig) pass(d time.Duration) uint64 {
	r.t.Helper()
	before := r.Counters.Checks.Load()
	for ; d > 0; d -= digestInterval {
		r.onTracker(func(l *tracker) {
			for _, c := range l.channels {
				c.verifiedAt = c.verifiedAt.Add(-digestInterval)
			}
			for _, a := range l.audits {
				a.due = a.due.Add(-digestInterval)
			}
			l.tick(l.now)
		})
		r.settle()
	}
	return r.Counters.Checks.Load() - before
}

func TestIdleChannelsNeedNoChecks(t *testing.T) {
	withEachSource(t, func(t *testing.T, r *digestRig) {
		r.say("h.room", "1")
		r.wait("h.room", "1")
		end := r.say("h.elsewhere", "x")
		if checks := r.pass(3 * idleCheckInterval); checks != 0 {
			t.Errorf("got %d checks of idle channels, want none", checks)
		}
		r.onTracker(func(l *tracker) {
			for _, c := range l.channels {
				if c.chain.through != end {
					t.Errorf("%s: got through %d, want %d", c.name, c.chain.through, end)
					return
				}
			}
		})
	})
}

func TestDigestRevealsAMissedLastPublication(t *testing.T) {
	withEachSource(t, func(t *testing.T, r *digestRig) {
		r.miss("1")
		r.say("h.elsewhere", "x")
		if checks := r.pass(digestInterval); checks != 1 {
			t.Errorf("got %d checks, want only that of h.room", checks)
		}
		r.wait("h.room", "1")
	})
}

func TestReconnectChecksOnlyTheChangedChannels(t *testing.T) {
	withEachSource(t, func(t *testing.T, r *digestRig) {
		before, reconnects := r.settle(), r.lane.Link.Reconnects.Load()
		r.gate.hold()
		r.say("h.room", "1")
		r.gate.cut()
		natstest.Eventually(t, "the node reconnects", func() bool { return r.lane.Link.Reconnects.Load() > reconnects })
		r.wait("h.room", "1")
		if checks := r.settle() - before; checks > idleChannels/10 {
			t.Errorf("got %d checks for %d channels, want only those of h.room", checks, idleChannels)
		}
	})
}

func TestBurstOfSubscriptionsSharesItsFirstCheck(t *testing.T) {
	withEachSource(t, func(t *testing.T, r *digestRig) {
		const burst = 16 * defaultDigestThreshold
		before := r.settle()
		// A busy machine spreads the subscriptions over many ticks. An entry that is not yet due holds back
		// the first checks behind it, so that they become due together.
		r.onChannel("h.room", func(l *tracker, c *channel) {
			c.audit.queued = append(c.audit.queued, dueCheck{c, l.now.Add(time.Hour)})
		})
		r.subscribeMany(idleChannels, idleChannels+burst)
		r.onChannel("h.room", func(l *tracker, c *channel) {
			c.audit.queued = c.audit.queued[1:]
			for i := range c.audit.queued {
				c.audit.queued[i].due = l.now
			}
		})
		if checks := r.settle() - before; checks > burst/10 {
			t.Errorf("got %d checks for %d new channels, want few", checks, burst)
		}
	})
}

// TestIdleChecksResumeWithoutADigest covers the cases in which the leader node cannot list the missed
// publication.
func TestIdleChecksResumeWithoutADigest(t *testing.T) {
	for name, afterLoss := range map[string]func(*digestRig){
		"no leader":                 func(*digestRig) {},
		"leader has seen nothing":   func(r *digestRig) { r.startLeader(r.t, new(gate)) },
		"leader has seen the later": func(r *digestRig) { r.startLeader(r.t, new(gate)); r.say("h.elsewhere", "x") },
	} {
		t.Run(name, func(t *testing.T) {
			r := newDigestRig(t, false)
			r.leader.close()
			r.settle()
			r.miss("1")
			afterLoss(r)
			r.pass(idleCheckInterval + digestInterval)
			r.wait("h.room", "1")
			if checks := r.pass(2 * idleCheckInterval); checks > 1 {
				t.Errorf("got %d further checks, want at most that of the repaired channel", checks)
			}
		})
	}
}

// TestNewCoreNodeCausesNoChecks verifies that no node's memory is needed to find a missed publication.
func TestNewCoreNodeCausesNoChecks(t *testing.T) {
	r := newDigestRig(t, true)
	r.onTracker(func(l *tracker) { l.isUnchecked = true }) // the rig has no second replica that could respond meanwhile
	r.leader.close()
	r.miss("1")
	r.say("h.elsewhere", numbers(1, 30)...) // the channel's limit leaves holes in the stream
	r.startLeader(t, new(gate))
	before, lookups := r.Counters.Checks.Load(), r.history.Reader.StoredLookups.Load()
	r.onTracker(func(l *tracker) { l.isUnchecked = false })
	r.pass(2 * idleCheckInterval)
	r.wait("h.room", "1")
	// The repaired channel needs a second check to reach the cursor.
	if checks := r.settle() - before; checks > 2 || r.history.Reader.StoredLookups.Load() != lookups {
		t.Errorf("got %d checks, want only those of h.room, and from a table", checks)
	}
}

func TestCheckAllWithoutADigest(t *testing.T) {
	withEachSource(t, func(t *testing.T, r *digestRig) {
		r.leader.close()
		r.miss("1")
		r.CheckAll()
		r.settle()
		r.wait("h.room", "1")
	})
}

// TestSlowLeaderNodeCausesNoChecks verifies that a request that times out does not add to an overload.
func TestSlowLeaderNodeCausesNoChecks(t *testing.T) {
	withEachSource(t, func(t *testing.T, r *digestRig) {
		r.miss("1")
		before, failures := r.settle(), r.history.Reader.Failures.Load()
		release := r.leaderGate.delay()
		r.CheckAll()
		testkit.Eventually(t, "the request times out", func() bool { return r.history.Reader.Failures.Load() > failures })
		release()
		r.wait("h.room", "1")
		if checks := r.settle() - before; checks > idleChannels/10 {
			t.Errorf("got %d checks for %d channels, want only those of h.room", checks, idleChannels)
		}
	})
}

// TestFullLaneDoesNotRepeatCheckAll verifies that a lane does not visit all of its channels for each
// channel that drops a message.
func TestFullLaneDoesNotRepeatCheckAll(t *testing.T) {
	withEachSource(t, func(t *testing.T, r *digestRig) {
		r.onTracker(func(l *tracker) {
			l.CheckAll()
			l.CheckAll()
			if a := l.audits[0]; a.isUrgent || a.repeatAt.IsZero() {
				t.Error("the second call did not leave the channels to the repetition")
			}
		})
	})
}

// A gate is a dialer that lets a test delay the data from the server, or discard it and then break the connections.
type gate struct {
	mu    sync.Mutex
	conns []*gatedConn
}

func (g *gate) Dial(network, address string) (net.Conn, error) {
	conn, err := net.Dial(network, address)
	if err != nil {
		return nil, err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	c := &gatedConn{Conn: conn}
	g.conns = append(g.conns, c)
	return c, nil
}

func (g *gate) hold() { g.forEach(func(c *gatedConn) { c.isHeld.Store(true) }) }
func (g *gate) cut()  { g.forEach(func(c *gatedConn) { _ = c.Close() }) }

func (g *gate) delay() (release func()) {
	g.forEach(func(c *gatedConn) { c.delay.Lock() })
	return func() { g.forEach(func(c *gatedConn) { c.delay.Unlock() }) }
}

func (g *gate) forEach(fn func(*gatedConn)) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, c := range g.conns {
		fn(c)
	}
}

type gatedConn struct {
	net.Conn
	isHeld atomic.Bool
	delay  sync.Mutex
}

func (c *gatedConn) Read(p []byte) (int, error) {
	for {
		n, err := c.Conn.Read(p)
		c.delay.Lock()
		isHeld := c.isHeld.Load()
		c.delay.Unlock()
		if !isHeld {
			return n, err
		}
		if err != nil {
			return 0, err
		}
	}
}
