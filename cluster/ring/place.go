package ring

import (
	"github.com/cespare/xxhash/v2"

	clusterv1 "hawser/proto/cluster/v1"
)

// Key returns a session's position on the ring, which is the XXH64 hash (seed 0) of
// "tenant/session". A load balancer computes the same position if it hashes a header that
// contains this text.
func Key(tenant, session string) uint64 {
	var room [128]byte // avoids a heap allocation if the key fits
	text := append(append(append(room[:0], tenant...), '/'), session...)
	return xxhash.Sum64(text)
}

// KeyText returns the text that Key hashes. Pins use the same text as their key.
func KeyText(tenant, session string) string { return tenant + "/" + session }

// Load is a function that returns a node's session count and session limit (0 means no
// limit). It is called for nodes that accept new sessions. It must return (0, 0) for an
// unknown node. The counts may be a few seconds old.
type Load func(node string) (sessions, max int)

// Reason identifies why a session is placed on a node.
type Reason string

// Placement reasons. The last three apply to existing sessions and are returned only by
// Explain.
const (
	// ReasonPin means that an operator pinned the session to the node.
	ReasonPin Reason = "pin"
	// ReasonOwner means that the node owns the first ring point at or after the hash of the
	// session's key.
	ReasonOwner Reason = "owner"
	// ReasonBoundedLoad means that the node that owns the session's key is full, so the
	// next node with spare capacity was chosen.
	ReasonBoundedLoad Reason = "bounded_load"
	// ReasonAllFull means that every node is full. The session goes to the node that owns
	// its key, and that node may reject it.
	ReasonAllFull Reason = "all_full"
	// ReasonEmpty indicates that no node is accepting sessions. In that case,
	// Placement.Node is "".
	ReasonEmpty Reason = "empty"
	// ReasonSticky means that the session is on a node that would not be chosen now. The
	// cluster moves live sessions only during a drain or rebalance.
	ReasonSticky Reason = "sticky"
	// ReasonDraining means that the session's home node is draining and will move the
	// session.
	ReasonDraining Reason = "draining"
	// ReasonLost indicates that the session's home node is no longer available. The session
	// is placed again when its client reconnects.
	ReasonLost Reason = "lost"
)

// Placement is the result of choosing a node for a session.
type Placement struct {
	Node       string // the chosen node; "" if the ring is empty and the session is not pinned to an available node
	Reason     Reason
	Owner      string   // the key's owner on the ring, ignoring pins and load
	Point      uint64   // hash of the first ring point at or after the session's key
	Version    uint64   // ring version
	Candidates []string // the nodes that were considered, in order
}

// BoundedLoadFloor is the lowest possible load bound, which is the session count that makes
// a node full. Without this floor, nodes in a nearly empty cluster would be full after one
// or two sessions. Most sessions would then be diverted from the nodes that own their keys.
const BoundedLoadFloor = 64

// Place chooses the node for a session. A pin takes precedence if the pinned node is
// available. Otherwise Place chooses the key's owner or, if the owner is full, the next
// node on the ring that is not full. If load is nil, no node is considered full.
func (v *View) Place(tenant, session string, load Load) Placement {
	hash := Key(tenant, session)
	p := Placement{Reason: ReasonEmpty, Point: v.Ring.pointAt(hash), Version: v.State.GetVersion()}
	p.Owner, _ = v.Ring.Owner(hash)
	if pin := v.Pinned(tenant, session); pin != "" {
		p.Node, p.Reason, p.Candidates = pin, ReasonPin, []string{pin}
		return p
	}
	if p.Owner == "" {
		return p
	}
	p.Node, p.Reason = p.Owner, ReasonOwner
	if load == nil {
		p.Candidates = []string{p.Owner}
		return p
	}
	v.applyLoadBound(&p, hash, load)
	return p
}

// Pinned returns the node that the given session is pinned to. It returns "" if there is no
// pin. It also returns "" if the pinned node is inactive or has a health of 0. The node's
// weight is ignored, because a pin is an explicit decision by an operator.
func (v *View) Pinned(tenant, session string) string {
	if len(v.State.GetPins()) == 0 {
		return "" // return early to avoid allocating the key string
	}
	n := v.Node(v.Pin(KeyText(tenant, session)))
	if n.GetState() != clusterv1.NodeState_NODE_STATE_ACTIVE || n.GetHealthPermille() == 0 {
		return ""
	}
	return n.GetId()
}

// applyLoadBound updates p to skip full nodes. Hard limits take priority over load bounds.
// If no node is below both its hard limit and its load bound, the session goes to the first
// node that is below its hard limit.
func (v *View) applyLoadBound(p *Placement, hash uint64, load Load) {
	b := v.newLoadChecker(load)
	soft := ""
	for node := range v.Ring.Walk(hash) {
		p.Candidates = append(p.Candidates, node)
		full := b.classify(node)
		if full == notFull {
			p.choose(node)
			return
		}
		if full == overBound && soft == "" {
			soft = node
		}
	}
	if soft != "" {
		p.choose(soft)
		return
	}
	p.Reason = ReasonAllFull
}

func (p *Placement) choose(node string) {
	p.Node = node
	if node != p.Owner {
		p.Reason = ReasonBoundedLoad
	}
}

// fullness classifies a node's load.
type fullness int

const (
	notFull   fullness = iota
	overBound          // the node has reached its load bound (see loadChecker.limit)
	overMax            // the node has reached its hard limit on sessions
)

// loadChecker determines whether nodes are full. It computes the cluster's total number of
// sessions lazily, because the total is not needed for nodes below BoundedLoadFloor.
type loadChecker struct {
	view     *View
	load     Load
	sessions uint64 // total number of sessions on all nodes that accept new sessions
	summed   bool
}

func (v *View) newLoadChecker(load Load) *loadChecker { return &loadChecker{view: v, load: load} }

// classify returns how full a node is. If session counts are not available, it returns
// notFull.
func (b *loadChecker) classify(node string) fullness {
	if b.load == nil {
		return notFull
	}
	sessions, most := b.load(node)
	most = hardLimit(most, b.view.Node(node))
	if most > 0 && sessions >= most {
		return overMax
	}
	if sessions >= BoundedLoadFloor && uint64(sessions) >= b.limit(node) {
		return overBound
	}
	return notFull
}

// hardLimit returns the maximum number of sessions for a node. It is the lower of the
// "reported" argument and the limit in the node's record. Zero means no limit.
func hardLimit(reported int, n *clusterv1.Node) int {
	recorded := int(n.GetMaxSessions())
	if reported <= 0 || recorded > 0 && recorded < reported {
		return recorded
	}
	return reported
}

// limit returns a node's load bound, rounded up. The bound is a percentage
// (bounded_load_percent) of the node's weighted share of all sessions. The session being
// placed counts toward the total.
func (b *loadChecker) limit(node string) uint64 {
	b.sumSessions()
	n := b.view.Node(node)
	percent := uint64(boundedPercent(b.view.State))
	if b.view.total == 0 {
		return BoundedLoadFloor
	}
	limit := ceilMulDiv((b.sessions+1)*percent, effectiveWeight(n), 100*b.view.total)
	return max(BoundedLoadFloor, limit)
}

func (b *loadChecker) sumSessions() {
	if b.summed {
		return
	}
	b.summed = true
	for _, node := range b.view.Ring.Nodes() {
		sessions, _ := b.load(node)
		b.sessions += uint64(max(0, sessions))
	}
}
