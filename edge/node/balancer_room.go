package node

import (
	"sync"
	"time"

	"hawser/cluster/ring"
	"hawser/edge/transport/admission"
	clusterv1 "hawser/proto/cluster/v1"
)

// capacityExpiry is how long the leader's report of the nodes' capacity is valid.
const capacityExpiry = 10 * time.Second

// capacities is the leader's last report of which nodes have room for new clients. An older
// leader reports none, and then no node turns balancers away.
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

func (c *capacities) nodes(now time.Time) []*clusterv1.NodeLoad {
	c.mu.Lock()
	defer c.mu.Unlock()
	if now.Sub(c.received) >= capacityExpiry {
		return nil
	}
	return c.loads.GetNodes()
}

// hasRoomBeside reports whether a node other than self takes new clients.
func (c *capacities) hasRoomBeside(now time.Time, v *ring.View, self string) bool {
	for _, load := range c.nodes(now) {
		if load.GetHasRoom() && load.GetNode() != self && v.Ring.Points(load.GetNode()) > 0 {
			return true
		}
	}
	return false
}

// saturated returns the ids of the nodes that are full or rate-limited.
func (c *capacities) saturated(now time.Time) (ids []string) {
	for _, load := range c.nodes(now) {
		if load.GetSaturated() {
			ids = append(ids, load.GetNode())
		}
	}
	return ids
}

// takeLoads stores the leader's report for placement and for balancers.
func (n *Node) takeLoads(loads *clusterv1.Loads) {
	n.loads.Take(loads)
	n.balancing.capacities.store(time.Now(), loads)
}

// divertsClients reports whether balancers should avoid this node for lack of capacity. If no
// other node has room they must not, or the commands of open event streams would reach no node.
func (n *Node) divertsClients() bool {
	now := time.Now()
	return n.edge.Saturated(now) && n.balancing.capacities.hasRoomBeside(now, n.member.View(), n.member.Self)
}

// acceptsClients is the result of /ws/health: Ready, and whether the node has room.
func (n *Node) acceptsClients() error {
	if err := n.Ready(); err != nil {
		return err
	}
	if n.divertsClients() {
		return admission.RefuseSaturated
	}
	return nil
}
