package place

import (
	"encoding/base64"
	"encoding/binary"
	"math/rand/v2"

	"hawser/actors/ports"
	"hawser/cluster/home"
	"hawser/cluster/ring"
	"hawser/edge/transport"
)

// Placer says where a connection belongs: it is edge.Placer over the last ring
// this node knows. It answers from memory, so a cluster without a quorum, or
// without NATS, goes on placing by the ring it had.
type Placer struct {
	Self  string
	View  func() *ring.View
	Loads *Loads
	Open  func(token string) (ports.ResumeState, error)
	// Redirects says that clients are told where to go, and come to a node that may
	// see its share differently: only one at its bound sends them on.
	Redirects bool
}

var _ transport.Placer = (*Placer)(nil)

// Alone implements edge.Placer: with one node there is nothing to decide.
func (p *Placer) Alone() bool {
	nodes := p.View().Ring.Nodes()
	return len(nodes) == 0 || len(nodes) == 1 && nodes[0] == p.Self
}

// Place implements edge.Placer.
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
	return p.to(v, p.Loads.place(v, s, draw), fresh)
}

// to is the placement at a node. For one that is not in the ring the session stays here.
func (p *Placer) to(v *ring.View, node string, fresh bool) transport.Placement {
	record := v.Node(node)
	if node == "" || node == p.Self || record == nil {
		return p.here(v)
	}
	return transport.Placement{Node: node, PeerAddr: record.GetPeerAddr(), URL: record.GetPublicUrl(), Version: v.State.GetVersion(), Fresh: fresh}
}

func (p *Placer) here(v *ring.View) transport.Placement {
	return transport.Placement{Here: true, Node: p.Self, URL: v.Node(p.Self).GetPublicUrl(), Version: v.State.GetVersion()}
}

// Mine reports whether a session id that is being minted has its home here.
func (p *Placer) Mine(tenant, session string) bool {
	r := p.View().Ring
	owner, ok := r.Owner(ring.Key(tenant, session))
	return !ok || owner == p.Self || r.Points(p.Self) == 0
}

// PlaceSession implements edge.Placer. An id says less than a token: not where the
// session was.
func (p *Placer) PlaceSession(tenant, session string) transport.Placement {
	v := p.View()
	return p.to(v, p.Loads.where(v, home.Session{Tenant: tenant, ID: session}), false)
}

// randomName stands for a session that another node will name: it only picks a
// node, by weight.
func randomName() string {
	var b [8]byte
	binary.NativeEndian.PutUint64(b[:], rand.Uint64())
	return base64.RawURLEncoding.EncodeToString(b[:])
}
