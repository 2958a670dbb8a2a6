package fleet

import (
	"math"
	"testing"
	"time"
)

// near checks that got equals want within the given relative tolerance.
func near(t *testing.T, what string, got, want, share float64) {
	t.Helper()
	if math.Abs(got-want) > share*math.Abs(want) {
		t.Errorf("%s: got %.5g, want %.5g within %.1f %%", what, got, want, 100*share)
	}
}

// TestUsersComeAndGo compares the model with an M/G/∞ queue. The mean number of connections
// must equal the arrival rate times the session length, and the close rate must match the
// session length.
func TestUsersComeAndGo(t *testing.T) {
	c := calm(50_000, 8, 12*time.Hour)
	c.Swing = 0
	c.Clients = Population{"test", []Kind{{Name: "user", Share: 1, RTT: time.Millisecond, Session: 10 * time.Minute}}}
	r := run(t, c)
	near(t, "mean online", r.MeanOnline, 50_000, 0.01)
	near(t, "closes per hour", row(r.Causes, "app_closed").PerConnHour, 6, 0.01)
	if r.Abnormal.Closes != 0 {
		t.Errorf("%d closes that nobody wanted in a calm fleet", r.Abnormal.Closes)
	}
}

// TestPathHazard verifies that a mean connection lifetime of 100 hours gives 0.01 closes
// per connection-hour. That is a disconnect rate of 1/12 of a percent per five minutes.
func TestPathHazard(t *testing.T) {
	c := calm(50_000, 4, 24*time.Hour)
	c.Clients.Kinds = []Kind{{Name: "path", Share: 1, RTT: time.Millisecond, PathReset: 100 * time.Hour}}
	paths := row(run(t, c).Causes, "path_reset")
	near(t, "closes per connection hour", paths.PerConnHour, 0.01, 0.03)
	near(t, "rate in percent", paths.Percent, 1.0/12, 0.03)
	// The SDK makes one attempt at once, which takes four round trips and 0.2 ms of CPU time.
	near(t, "median reconnect", paths.Reconnect.P50.Seconds(), 0.0042, 0.05)
	near(t, "p99 reconnect", paths.Reconnect.P99.Seconds(), 0.0042, 0.05)
}

// TestStormQueue verifies the duration of a reconnect storm. With N clients and n
// rate-limited nodes, it should last (N/n - burst) / rate. It lasts slightly longer because
// some clients do not retry exactly in their assigned slot.
func TestStormQueue(t *testing.T) {
	c := calm(160_000, 8, 2*time.Hour)
	c.Faults.Storm = 1
	c.Edge.AcceptRate, c.Edge.AcceptBurst = 500, 500
	r := run(t, c)
	s := r.Storms[0]
	least := (160_000/8 - 500) / 500.0
	if got := s.Most.Seconds(); got < 0.99*least || got > 3*least {
		t.Errorf("99.9 %% were back after %.1f s, want %.1f to %.1f", got, least, 3*least)
	}
	if s.All == 0 || r.Away != 0 || r.SessionsLost != 0 {
		t.Errorf("all back after %v, %d still away, %d sessions lost: want all back and none lost",
			s.All, r.Away, r.SessionsLost)
	}
	if r.Refused == 0 || r.LongestSlot > time.Minute {
		t.Errorf("%d refused, longest slot %v: want some, and at most a minute", r.Refused, r.LongestSlot)
	}
}

// TestQueueOfHandshakes verifies that without an accept rate limit, handshakes queue for
// the CPU and are served at a constant rate (D/D/c). The last client in a storm waits for
// all the others.
func TestQueueOfHandshakes(t *testing.T) {
	n := newNode(0, "n", Edge{})
	first, last := n.queueHandshakes(0, time.Millisecond, 1000)
	if first != time.Millisecond || last != time.Second {
		t.Errorf("idle: first after %v, last after %v, want 1ms and 1s", first, last)
	}
	first, last = n.queueHandshakes(500*time.Millisecond, time.Millisecond, 10)
	if first != 501*time.Millisecond || last != 510*time.Millisecond {
		t.Errorf("half way: first after %v, last after %v, want 501ms and 510ms", first, last)
	}
}

// TestDeploy verifies that a rolling restart closes no SDK client if moves are enabled. If
// they are disabled, every client is disconnected at least once. A client that reconnects to a node
// that has not restarted yet is disconnected again.
func TestDeploy(t *testing.T) {
	c := calm(40_000, 8, 6*time.Hour)
	c.Operations.DeploysPerDay, c.Operations.Upgrade = 4, false
	moved := run(t, c)
	if moved.Deploys != 1 || moved.Abnormal.Closes != 0 || moved.Moved < 40_000 {
		t.Errorf("%d deploys, %d closed, %d moved: want 1, none, and all of 40000 at least once",
			moved.Deploys, moved.Abnormal.Closes, moved.Moved)
	}
	c.Operations.Moves = false
	closed := run(t, c)
	if got := closed.Planned.Closes; got < 40_000 || got > 3*40_000 || closed.Moved != 0 {
		t.Errorf("without moves: %d closed, %d moved: want 1 to 3 times 40000, and none", got, closed.Moved)
	}
}

// displacements is how often a deploy displaces the average client of n nodes, if displaced
// clients spread evenly over the other nodes.
func displacements(n float64) float64 { return (math.Pow(1+1/(n-1), n) - 1) * (n - 1) / n }

// oneDeploy returns a fleet of SDK clients that has a single deploy.
func oneDeploy(nodes int, cannotMove, notCarried float64) Config {
	c := calm(200_000, nodes, time.Hour)
	c.Operations.DeploysPerDay = 24
	c.Clients.Kinds[0].CannotMove, c.Clients.Kinds[0].NotCarried = cannotMove, notCarried
	return c
}

// TestDeploy_CannotMove verifies that a drain closes every client that cannot move, and
// that the rebalance after it closes none.
func TestDeploy_CannotMove(t *testing.T) {
	c := oneDeploy(8, 0.25, 0)
	c.Operations.Upgrade = false
	r := run(t, c)
	closed := row(r.Causes, "cannot_move").Closes
	near(t, "closed", float64(closed), 50_000*displacements(8), 0.05)
	if r.Rebalances != 1 || r.Abnormal.Closes != closed {
		t.Errorf("%d rebalances and %d closes, want 1 and %d", r.Rebalances, r.Abnormal.Closes, closed)
	}
	c.Clients.Kinds[0].CannotMove = 1
	if r := run(t, c); r.Moved != 0 {
		t.Errorf("%d sessions moved, although no client can move", r.Moved)
	}
}

// TestUpgrade verifies that an in-place upgrade closes only the clients that can be neither
// carried nor moved.
func TestUpgrade(t *testing.T) {
	if r := run(t, oneDeploy(8, 1, 0)); r.Deploys != 1 || r.Abnormal.Closes != 0 || r.Moved != 0 {
		t.Errorf("all carried: %d deploys, %d closed, %d moved; want 1, 0 and 0", r.Deploys, r.Abnormal.Closes, r.Moved)
	}
	r := run(t, oneDeploy(8, 0.25, 0.04))
	near(t, "closed", float64(row(r.Causes, "upgrade_closed").Closes), 2000*displacements(8), 0.08)
	near(t, "moved", float64(r.Moved), 6000*displacements(8), 0.08)

	c := oneDeploy(1, 0, 0.04)
	c.Conns = 90_000
	near(t, "closed on a single node", float64(run(t, c).Planned.Closes), 3600, 0.08)
}

// TestUpgrade_Crash verifies that a binary that crashes loses the sockets of one node and
// stops the deploy.
func TestUpgrade_Crash(t *testing.T) {
	c := oneDeploy(8, 0, 0)
	c.Faults.UpgradeCrashShare = 1
	r := run(t, c)
	near(t, "closed", float64(row(r.Causes, "upgrade_crashed").Closes), 25_000, 0.05)
	if r.Total != 1 || r.Evictions != 1 || r.Online != 200_000 {
		t.Errorf("%d storms, %d evictions, %d online; want 1, 1 and 200000", r.Total, r.Evictions, r.Online)
	}
}

// TestRate verifies that the rate is the mean of the five-minute ratios. Losing one of four
// nodes at the quietest hour therefore counts as much as losing it at the busiest hour.
func TestRate(t *testing.T) {
	for _, at := range []time.Duration{time.Minute, 12 * time.Hour} {
		c := calm(40_000, 4, day)
		c.Swing, c.Clients.Kinds[0].Session = 0.8, time.Hour
		f := newFleet(c)
		f.events.schedule(at, func() { f.crash(0, false) })
		near(t, "rate in percent", f.run().Groups[Fabric].Percent, 25.0/288, 0.08)
	}
}

// TestWeights verifies that each node ends up with a share of the connections that matches
// its weight.
func TestWeights(t *testing.T) {
	c := calm(60_000, 6, 3*time.Hour)
	c.Clients, _ = PopulationOf("mobile")
	c.Swing = 0
	c.Weights = []uint32{25, 50, 100, 100, 200, 400}
	for _, n := range run(t, c).Nodes {
		if n.Load > 1.3 {
			t.Errorf("%s of weight %d has %.2f of its share: want at most the bound, 1.25", n.ID, n.Weight, n.Load)
		}
	}
}
