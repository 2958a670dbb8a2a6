package balancing

import (
	"sync"
	"time"

	"hawser/cluster/ring"
	"hawser/edge/transport/admission"
	clusterv1 "hawser/proto/cluster/v1"
)

// capacityExpiry is how long a capacity report from the leader remains valid.
const capacityExpiry = 10 * time.Second

// capacities holds the leader's latest capacity report, which shows whether each node can
// accept new clients.
type capacities struct {
	mu       sync.Mutex
	loads    *clusterv1.Loads // guarded by mu
	received time.Time        // guarded by mu
}

func (c *capacities) store(now time.Time, loads *clusterv1.Loads) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if loads.GetTerm() >= c.loads.GetTerm() || now.Sub(c.received) >= capacityExpiry {
		c.loads, c.received = loads, now
	}
}

func (c *capacities) nodeLoads(now time.Time) []*clusterv1.NodeLoad {
	c.mu.Lock()
	defer c.mu.Unlock()
	if now.Sub(c.received) >= capacityExpiry {
		return nil
	}
	return c.loads.GetNodes()
}

// hasCapacityElsewhere reports whether any node other than this one can accept new clients.
func (c *capacities) hasCapacityElsewhere(now time.Time, v *ring.View, self string) bool {
	for _, load := range c.nodeLoads(now) {
		if load.GetHasRoom() && load.GetNode() != self && v.Ring.Points(load.GetNode()) > 0 {
			return true
		}
	}
	return false
}

// saturatedNodes returns the IDs of the nodes that are full or rate-limited.
func (c *capacities) saturatedNodes(now time.Time) (ids []string) {
	for _, load := range c.nodeLoads(now) {
		if load.GetSaturated() {
			ids = append(ids, load.GetNode())
		}
	}
	return ids
}

// StoreLoads stores the leader's load report, which is used for load balancer health checks.
func (b *Balancers) StoreLoads(loads *clusterv1.Loads) {

	b.capacities.store(time.Now(), loads)
}

// divertsClients reports whether load balancers should avoid this node because it is at
// capacity. It returns false if all other nodes are also at capacity. If load balancers
// avoided every node, clients could no longer send commands for their open event streams
// (SSE).
func (b *Balancers) divertsClients() bool {
	now := time.Now()
	return b.deps.Edge().Saturated(now) &&
		b.capacities.hasCapacityElsewhere(now, b.deps.Member.View().PoolOf(b.env.Node), b.env.Node)
}

// AcceptsClients returns the result of the /ws/health check. The check passes if the node
// is ready, unless the node is full and new clients should go to other nodes.
func (b *Balancers) AcceptsClients() error {
	if err := b.deps.Readiness.Ready(); err != nil {
		return err
	}
	if b.divertsClients() {
		return admission.RefuseSaturated
	}
	return nil
}
