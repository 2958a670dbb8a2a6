package home

import (
	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
)

// PeerState is the result of a readiness check of another node.
type PeerState uint8

// The possible results of a readiness check.
const (
	PeerSilent  PeerState = iota // there was no response in time
	PeerRefused                  // the connection was refused, because the process is not running or a firewall rejected it
	PeerUnready
	PeerReady
)

// Outlook indicates whether another node can serve the clients of a degraded node.
type Outlook uint8

// The possible values of Outlook.
const (
	NoBetterNode Outlook = iota // most nodes responded but none is ready, or the cluster has no other nodes
	Unreachable                 // at least half of the nodes did not respond but may still be serving clients
	BetterNode                  // another node is ready
)

// Survey summarizes a degraded node's readiness checks of the other nodes.
type Survey struct {
	Outlook Outlook
	// Targets lists the nodes that are ready. If no node is ready, it lists the nodes that
	// did not respond.
	Targets []Target
	// Partitioned is true if the checks of more than half of the nodes timed out. Timeouts
	// suggest a network partition, because connections to a process that has exited are
	// refused immediately.
	Partitioned bool
}

// Target is a destination for clients. The zero value stands for the URL that the client
// was configured with.
type Target struct{ Node, URL string }

// NewSurvey evaluates the readiness checks of the other nodes. Nodes without a result are
// ignored.
func NewSurvey(v *ring.View, states map[string]PeerState) Survey {
	var ready, unreachable []Target
	members, silent := 1, 0
	for _, n := range v.State.GetNodes() {
		target := Target{n.GetId(), n.GetPublicUrl()}
		state, checked := states[n.GetId()]
		gone := n.GetState() == clusterv1.NodeState_NODE_STATE_DOWN || n.GetState() == clusterv1.NodeState_NODE_STATE_LEFT
		if !checked || gone && state != PeerReady { // a node that the ring marks as down may have recovered since, so include it if it reports that it is ready
			continue
		}
		members++
		switch state {
		case PeerReady:
			ready = append(ready, target)
		case PeerSilent:
			silent++
			fallthrough
		case PeerRefused:
			unreachable = append(unreachable, target)
		}
	}
	switch {
	case len(ready) > 0:
		return Survey{Outlook: BetterNode, Targets: ready}
	case 2*len(unreachable) >= members:
		return Survey{Outlook: Unreachable, Targets: unreachable, Partitioned: 2*silent > members}
	}
	return Survey{}
}
