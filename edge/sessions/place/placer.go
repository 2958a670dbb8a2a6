package place

import (
	"encoding/base64"
	"encoding/binary"
	"math/rand/v2"

	"hawser/actors/ports"
	"hawser/cluster/home"
	"hawser/cluster/ring"
	"hawser/edge/transport"
	clusterv1 "hawser/proto/cluster/v1"
)

// Placer chooses the node that serves a connection. It implements transport.Placer using
// the latest placement ring that this node has received. It does not contact other nodes,
// so placement continues when the cluster has no quorum or NATS is unavailable.
type Placer struct {
	Self  string
	View  func() *ring.View
	Loads *Loads
	Open  func(token string) (ports.ResumeState, error)
	// IsRemoved reports whether this node has been removed from the cluster. The ring alone cannot
	// distinguish such a node from one that has yet to register.
	IsRemoved func() bool
	// Redirects is true if this node tells clients to reconnect to their home node instead
	// of relaying them. In that case, it redirects a client only after reaching its own
	// load limit. The reason is that the target node may calculate each node's share of the
	// load differently.
	Redirects bool
}

var _ transport.Placer = (*Placer)(nil)

// Alone implements transport.Placer. It reports whether the placement ring is empty apart
// from this node.
func (p *Placer) Alone() bool {
	nodes := p.View().Ring.Nodes()
	return len(nodes) == 0 || len(nodes) == 1 && nodes[0] == p.Self
}

// IsLeaving implements transport.Placer.
func (p *Placer) IsLeaving() bool {
	state := p.View().Node(p.Self).GetState()
	isDrained := state == clusterv1.NodeState_NODE_STATE_DRAINING || state == clusterv1.NodeState_NODE_STATE_LEFT
	isOutOfService := isDrained || p.IsRemoved()
	return isOutOfService && !p.Alone()
}

// Place implements transport.Placer.
func (p *Placer) Place(tenant, resumeToken string) transport.Placement {
	s := home.Session{Tenant: tenant}
	if resumeToken != "" {
		if state, err := p.Open(resumeToken); err == nil && state.Tenant == tenant {
			s.ID, s.Node = state.Session, state.Node
		}
	}
	fresh := s.ID == ""
	if fresh {
		s.ID = randomName()
	}
	draw := 0.0
	if !p.Redirects {
		draw = rand.Float64()
	}
	v := p.View()
	return p.placeOn(v, p.Loads.placeSession(v, s, draw), fresh)
}

// placeOn returns a Placement that assigns a session to the given node. If that node is not
// in the ring, the session stays on the local node.
func (p *Placer) placeOn(v *ring.View, node string, fresh bool) transport.Placement {
	record := v.Node(node)
	if node == "" || node == p.Self || record == nil {
		return p.placeLocally(v)
	}
	return transport.Placement{
		Node:     node,
		PeerAddr: record.GetPeerAddr(),
		URL:      record.GetPublicUrl(),
		Version:  v.State.GetVersion(),
		Fresh:    fresh,
	}
}

func (p *Placer) placeLocally(v *ring.View) transport.Placement {
	return transport.Placement{Here: true, Node: p.Self, URL: v.Node(p.Self).GetPublicUrl(), Version: v.State.GetVersion()}
}

// IsHome reports whether this node is an acceptable home node for a newly generated session
// ID.
func (p *Placer) IsHome(tenant, session string) bool {
	r := p.Loads.Pools.viewFor(p.View(), tenant, session).Ring
	owner, ok := r.Owner(ring.Key(tenant, session))
	return !ok || owner == p.Self || r.Points(p.Self) == 0
}

// PlaceSession implements transport.Placer. Unlike a resume token, a session ID does not
// identify the session's previous node.
func (p *Placer) PlaceSession(tenant, session string) transport.Placement {
	v := p.View()
	return p.placeOn(v, p.Loads.lookup(v, home.Session{Tenant: tenant, ID: session}), false)
}

// randomName returns a placeholder ID for a new session. The placeholder is used only to
// pick a node by weight. The chosen node generates the real ID.
func randomName() string {
	var b [8]byte
	binary.NativeEndian.PutUint64(b[:], rand.Uint64())
	return base64.RawURLEncoding.EncodeToString(b[:])
}
