package fabric

import (
	"context"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/peers"
)

// The tests are in package fabric_test, because package fabrictest imports this package.

const MaxNewsPause = maxNewsPause

func (c *Config) SetInterestWait(d time.Duration) { c.interestWait = d }

func (f *Fabric) AllLinks() []*bus.Link                                { return f.allLinks() }
func (f *Fabric) CanaryError(n *bus.Lane, now time.Time) error         { return f.canaryError(n, now) }
func (f *Fabric) Closed() chan struct{}                                { return f.closed }
func (f *Fabric) Dispatch(n *bus.Lane, m *nats.Msg, age time.Duration) { f.dispatch(n, m, age) }
func (f *Fabric) ExpirePending(now time.Time)                          { f.expirePending(now) }
func (f *Fabric) Failover() *bus.Failover                              { return f.failover }
func (f *Fabric) UpdatePeers(change func(*peers.Table))                { f.peers.update(change) }

// CheckPeers calls check while the table of peers is locked.
func (f *Fabric) CheckPeers(check func(*peers.Table) bool) bool {
	f.peers.mu.Lock()
	defer f.peers.mu.Unlock()
	return check(f.peers.table)
}

// SpendNews uses up one second of the node's allowance of early peer heartbeats.
func (f *Fabric) SpendNews() { f.peers.news.ReserveN(time.Now(), newsRate) }

// SendHeartbeatDuringClose makes peer heartbeats due after Close has stopped the publish queue.
func (f *Fabric) SendHeartbeatDuringClose(ctx context.Context) {
	f.loops.Go(func() {
		f.publishing.Wait()
		f.peers.sendHeartbeat(true)
		f.peers.Announce(ctx)
	})
}
