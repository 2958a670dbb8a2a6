package node

import (
	"hawser/actors/ports"
	clientv1 "hawser/proto/client/v1"
)

// stateRunbook is the anchor of the runbook's section about the limits of state channels.
const stateRunbook = "state-channels-are-full"

// states returns the store of state channels, or nil if no rule has the class "state".
func (n *Node) states() ports.States {
	if s := n.fabric.States(); s != nil {
		return s
	}
	return nil
}

// handleStateChange passes a change of a state channel to the actor system.
func (r *receiver) handleStateChange(tenant string, change *clientv1.State) {
	if s := r.system.Load(); s != nil {
		s.StateChanged(tenant, change)
	}
}
