//go:build slow

package ordered

import (
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/natstest"
	"hawser/tests/testkit"
)

const idleChannels = 2 * defaultDigestThreshold

// A digestRig is a node that subscribes to h.room and to many idle channels. Another node is the leader.
type digestRig struct {
	*rig
	url    string
	leader *rig
	// gate carries the connections of the subscribing node, and leaderGate those of the first leader node.
	gate, leaderGate *gate
}

func newDigestRig(t *testing.T) *digestRig {
	t.Parallel()
	r := &digestRig{url: startServer(t), gate: new(gate), leaderGate: new(gate)}
	r.leader = openNode(t, bus.Access{NodeID: "n1", URL: r.url, Dialer: r.leaderGate}, smallHistory)
	r.rig = openNode(t, bus.Access{NodeID: "n2", URL: r.url, Dialer: r.gate}, func(cfg *history.Config) {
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
func (r *digestRig) startLeader() {
	r.leader = openNode(r.t, bus.Access{NodeID: "n1", URL: r.url}, smallHistory)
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
			for i := range l.idleChecks {
				l.idleChecks[i].due = l.idleChecks[i].due.Add(-digestInterval)
			}
			for _, feed := range l.feeds {
				feed.due = l.now
			}
			l.readDigests()
		})
		r.settle()
		r.onTracker(func(l *tracker) { l.tick(l.now) })
		r.settle()
	}
	return r.Counters.Checks.Load() - before
}

// miss publishes to h.room, and makes the node lose the live message.
func (r *digestRig) miss(text string) {
	r.toDrop.Store(1)
	r.say("h.room", text)
	testkit.Eventually(r.t, "the live message is dropped", func() bool { return r.toDrop.Load() == 0 })
}

func TestIdleChannelsNeedNoChecks(t *testing.T) {
	r := newDigestRig(t)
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
}

func TestDigestRevealsAMissedLastPublication(t *testing.T) {
	r := newDigestRig(t)
	r.miss("1")
	r.say("h.elsewhere", "x")
	if checks := r.pass(digestInterval); checks != 1 {
		t.Errorf("got %d checks, want only that of h.room", checks)
	}
	r.wait("h.room", "1")
}

func TestReconnectChecksOnlyTheChangedChannels(t *testing.T) {
	r := newDigestRig(t)
	before, reconnects := r.settle(), r.lane.Link.Reconnects.Load()
	r.gate.hold()
	r.say("h.room", "1")
	r.gate.cut()
	natstest.Eventually(t, "the node reconnects", func() bool { return r.lane.Link.Reconnects.Load() > reconnects })
	r.wait("h.room", "1")
	if checks := r.settle() - before; checks > idleChannels/10 {
		t.Errorf("got %d checks for %d channels, want only those of h.room", checks, idleChannels)
	}
}

func TestBurstOfSubscriptionsSharesItsFirstCheck(t *testing.T) {
	r := newDigestRig(t)
	const burst = 16 * defaultDigestThreshold
	before := r.settle()
	// A busy machine spreads the subscriptions over many ticks. An entry that is not yet due holds back
	// the first checks behind it, so that they become due together.
	r.onTracker(func(l *tracker) {
		l.firstChecks = append(l.firstChecks, dueCheck{l.channels["hw.live.acme.h.room"], l.now.Add(time.Hour)})
	})
	r.subscribeMany(idleChannels, idleChannels+burst)
	r.onTracker(func(l *tracker) {
		l.firstChecks = l.firstChecks[1:]
		for i := range l.firstChecks {
			l.firstChecks[i].due = l.now
		}
	})
	if checks := r.settle() - before; checks > burst/10 {
		t.Errorf("got %d checks for %d new channels, want few", checks, burst)
	}
}

// TestIdleChecksResumeWithoutADigest covers the cases in which the leader node cannot list the missed
// publication.
func TestIdleChecksResumeWithoutADigest(t *testing.T) {
	for name, afterLoss := range map[string]func(*digestRig){
		"no leader":                 func(*digestRig) {},
		"leader has seen nothing":   func(r *digestRig) { r.startLeader() },
		"leader has seen the later": func(r *digestRig) { r.startLeader(); r.say("h.elsewhere", "x") },
	} {
		t.Run(name, func(t *testing.T) {
			r := newDigestRig(t)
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

func TestCheckAllWithoutADigest(t *testing.T) {
	r := newDigestRig(t)
	r.leader.close()
	r.miss("1")
	r.CheckAll()
	r.settle()
	r.wait("h.room", "1")
}

// TestSlowLeaderNodeCausesNoChecks verifies that a request that times out does not add to an overload.
func TestSlowLeaderNodeCausesNoChecks(t *testing.T) {
	r := newDigestRig(t)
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
}

// TestFullLaneDoesNotRepeatCheckAll verifies that a lane does not visit all of its channels for each
// channel that drops a message.
func TestFullLaneDoesNotRepeatCheckAll(t *testing.T) {
	r := newDigestRig(t)
	r.onTracker(func(l *tracker) {
		l.CheckAll()
		l.CheckAll()
		if l.channels["hw.live.acme.h.room"].isDeferred || l.recheckAt.IsZero() {
			t.Error("the second call did not leave the channels to the repetition")
		}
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
