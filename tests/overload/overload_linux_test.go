//go:build slow

package overload

import (
	"slices"
	"testing"
	"time"

	"hawser/tests/testkit"
)

// sampleTime is how long a test measures the CPU use of steady traffic.
const sampleTime = 8 * time.Second

// TestBurstKeepsHistory publishes on NATS five times as fast as the budget allows. The stream's leader then lags
// behind its followers, which must not count as a loss: the epoch continues, and every stored publication arrives.
func TestBurstKeepsHistory(t *testing.T) {
	const (
		rate     = 2000 // publications per second
		capacity = rate / 5
		burst    = 20 * time.Second
	)
	l := newLab(t, 3, 20)
	l.connect(600)
	need := slices.Max(l.measure(func() {
		l.flood(capacity, sampleTime)
		l.awaitDeliveries()
	})) / sampleTime.Seconds()

	lift := l.limit(func(int) float64 { return need })
	before := l.events.count(delivered)
	l.flood(rate, burst)
	arrived := l.events.count(delivered) - before
	t.Logf("%d publications arrived during the burst", arrived)
	if sent := rate * int(burst.Seconds()); arrived > sent*9/10 {
		t.Errorf("%d of %d publications arrived during the burst, so it was no overload", arrived, sent)
	}
	l.run(burst) // the leader is still behind
	lift()
	l.wantNoHarm()
}

// TestOverloadedCoreKeepsClients gives all three nodes a third of the CPU time that their traffic needs, for 45
// seconds. No node may close a client or send it to another node, which would be just as slow.
func TestOverloadedCoreKeepsClients(t *testing.T) {
	l := newLab(t, 3, 4)
	l.connect(1500)
	stopTraffic := l.startTraffic(100)
	need := l.run(sampleTime)

	lift := l.limit(func(node int) float64 { return need[node] / 3 })
	t.Logf("the nodes needed %.3f CPUs, and used %.3f", need, l.run(25*time.Second))
	states := l.countStates(20 * time.Second)
	lift()
	if t.Logf("balancers saw %v", states); len(states) == 0 || states["unhealthy"] > 0 {
		t.Error("the nodes did not all stay up for a load balancer")
	}
	if l.events.count(unpublished)+l.events.count(degraded) == 0 {
		t.Error("no publication failed and no client was warned, so the budget was no overload")
	}
	l.run(15 * time.Second) // longer than the timeouts that began during the overload
	stopTraffic()
	l.wantNoHarm()
}

// TestStormEndsWithItsCause resets all sockets of a cluster that has little spare CPU time. All clients must return
// within that budget, and must disturb neither the backend nor the clients that are already back.
func TestStormEndsWithItsCause(t *testing.T) {
	const steadyShare = 0.6 // of each node's budget
	l := newLab(t, 5, 4)
	l.connect(6000)
	stopTraffic := l.startTraffic(40)
	need := l.run(sampleTime)

	l.limit(func(node int) float64 { return need[node] / steadyShare })
	began := time.Now()
	l.crowd.resetSockets()
	isBack := testkit.PollFor(patience, l.crowd.isComplete)
	t.Logf("steady traffic needed %.3f CPUs; %d clients were back after %v",
		need, l.crowd.established.Load(), time.Since(began))
	if !isBack {
		t.Fatalf("the storm has not ended: %v", l.events.all())
	}
	stopTraffic()
	l.wantNoHarm()
	l.wantNone(degraded)
	if failed, confirmed := l.events.count(unpublished), l.events.count(published); failed > confirmed/100 {
		t.Errorf("%d publications failed and %d succeeded, want at most 1%% to fail", failed, confirmed)
	}
}
