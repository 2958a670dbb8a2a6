package ring

import (
	"cmp"
	"fmt"
	"slices"

	clusterv1 "hawser/proto/cluster/v1"
)

// MaxCandidates is the number of nodes that an Explanation lists in ring order. The chosen
// node, the node that the session is pinned to and the session's home node are appended if
// they are not already listed.
const MaxCandidates = 8

// Explanation describes which node a session belongs to and why. The admin API returns it,
// and `hawser explain session` prints it. 64-bit hashes are hexadecimal strings, because
// many JSON parsers round integers above 2^53.
type Explanation struct {
	// Tenant is the tenant that the session belongs to.
	Tenant string `json:"tenant"`
	// Session is the ID of the session.
	Session string `json:"session"`
	Key     string `json:"key"`  // The placement key, in the form tenant/session.
	Hash    string `json:"hash"` // The hash of the key.

	// Version is the version of the ring that the explanation is based on.
	Version uint64 `json:"ring_version"`
	// ModifyIndex is the Raft index of the last change to the cluster state.
	ModifyIndex uint64 `json:"modify_index"`
	// RingHash is the hash of the ring's points.
	RingHash string `json:"ring_hash"`
	// Frozen is true while automatic ring changes are suspended.
	Frozen bool `json:"frozen"`

	Point string `json:"point"`          // The first ring point at or after the key's hash.
	Owner string `json:"owner"`          // The node that owns the key on the ring, ignoring pins and load.
	Pin   string `json:"pin,omitempty"`  // The node that the key is pinned to, if any.
	Node  string `json:"node"`           // The node that would be chosen for the session now.
	Home  string `json:"home,omitempty"` // The node that currently serves the session, if any.

	// Reason is the machine-readable form of the explanation in "why".
	Reason Reason `json:"reason"`
	Why    string `json:"why"` // A human-readable explanation of the placement.

	Candidates []Candidate `json:"candidates"` // The candidate nodes, in order of preference.
}

// Candidate describes one node that was considered for a session.
type Candidate struct {
	// Node is the ID of the node.
	Node string `json:"node"`
	// Zone is the name of the node's failure domain.
	Zone string `json:"zone,omitempty"`
	// State is the node's lifecycle state, such as "active".
	State string `json:"state"`
	// Weight is the node's relative capacity. The nominal weight is 100.
	Weight uint32 `json:"weight"`
	// HealthPermille is the node's health level in thousandths, which scales its weight.
	HealthPermille uint32 `json:"health_permille"`
	// Points is the number of points that the node has on the ring.
	Points   int    `json:"points"`
	SharePPM uint32 `json:"share_ppm"` // The node's share of the ring, in parts per million.
	// Sessions is the number of sessions on the node.
	Sessions    int    `json:"sessions"`
	Bound       uint64 `json:"bound,omitempty"`        // The session count at which the node is considered full; 0 if session counts are unknown.
	MaxSessions int    `json:"max_sessions,omitempty"` // The node's hard limit on sessions; 0 means no limit.
	// Chosen is true for the node that would get the session now.
	Chosen  bool   `json:"chosen"`
	Verdict string `json:"verdict"` // A human-readable explanation of why the node was or was not chosen.
}

// Explain describes which node a session belongs to in this view, and why. The "home"
// parameter is the node that currently serves the session. It is "" if that node is unknown
// or does not exist. The load function may be nil.
func (v *View) Explain(tenant, session string, load Load, home string) *Explanation {
	hash := Key(tenant, session)
	p := v.Place(tenant, session, load)
	e := &Explanation{
		Tenant: tenant, Session: session, Key: KeyText(tenant, session), Hash: hex(hash),
		Version: p.Version, ModifyIndex: v.State.GetModifyIndex(), RingHash: hex(v.Ring.Hash()), Frozen: v.State.GetFrozen(),
		Point: hex(p.Point), Owner: p.Owner, Pin: v.Pin(KeyText(tenant, session)), Node: p.Node, Home: home,
	}
	e.Reason, e.Why = v.explainReason(p, home)
	b := v.newLoadChecker(load)
	for _, node := range v.listCandidates(hash, e) {
		e.Candidates = append(e.Candidates, v.newCandidate(node, e, b))
	}
	return e
}

func hex(n uint64) string { return fmt.Sprintf("%016x", n) }

// explainReason returns a reason code and its description. If the session is on a node that
// would not be chosen now, the result explains why the session is there. Otherwise, it
// explains why the ring chooses the node in p.
func (v *View) explainReason(p Placement, home string) (Reason, string) {
	if home == "" || home == p.Node {
		return p.Reason, p.describe()
	}
	n := v.Node(home)
	switch {
	case n.GetState() == clusterv1.NodeState_NODE_STATE_DRAINING && p.Node == "":
		return ReasonDraining, fmt.Sprintf("The session is on %s, which is draining, but no other node can accept it.", home)
	case n.GetState() == clusterv1.NodeState_NODE_STATE_DRAINING:
		return ReasonDraining, fmt.Sprintf("The session is on %s, which is draining and will move it to %s.", home, p.Node)
	case !IsUp(n):
		return ReasonLost, fmt.Sprintf("The session's home node %s is no longer available. When the client reconnects, the session will be placed on %s.", home, cmp.Or(p.Node, "the first node that accepts sessions again"))
	}
	return ReasonSticky, fmt.Sprintf("The session is on %s because its client connected to that node. The ring assigns its key to %s. A live session moves only during a drain or rebalance, or when its client reconnects.", home, cmp.Or(p.Node, "no node"))
}

// describe explains the placement of a new session in human-readable form.
func (p Placement) describe() string {
	switch p.Reason {
	case ReasonPin:
		return fmt.Sprintf("The key is pinned to %s, which overrides the ring.", p.Node)
	case ReasonOwner:
		return fmt.Sprintf("%s owns the first point on the ring at or after the key's hash, and it is not full.", p.Node)
	case ReasonBoundedLoad:
		return fmt.Sprintf("The owner %s is full, so the session goes to %s, the next node on the ring with spare capacity.", p.Owner, p.Node)
	case ReasonAllFull:
		return fmt.Sprintf("Every node is full, so the session goes to the owner %s, which may reject it.", p.Owner)
	}
	return "No node is accepting sessions, because there is no active node whose weight and health are both above 0."
}

// listCandidates returns the first few nodes on the ring after the given hash. It appends
// the chosen node, the node that the session is pinned to and the session's home node if
// they are not already listed.
func (v *View) listCandidates(hash uint64, e *Explanation) []string {
	nodes := v.Ring.Owners(hash, MaxCandidates)
	for _, extra := range []string{e.Node, e.Pin, e.Home} {
		if extra != "" && !slices.Contains(nodes, extra) {
			nodes = append(nodes, extra)
		}
	}
	return nodes
}

func (v *View) newCandidate(node string, e *Explanation, b *loadChecker) Candidate {
	n := v.Node(node)
	c := Candidate{
		Node: node, Zone: n.GetZone(), State: StateName(n.GetState()), Weight: n.GetWeight(), HealthPermille: n.GetHealthPermille(),
		Points: v.Ring.Points(node), SharePPM: PPM(v.Ring.Share(node)), Chosen: node == e.Node,
		MaxSessions: hardLimit(0, n),
	}
	if b.load != nil {
		most := 0
		c.Sessions, most = b.load(node)
		c.MaxSessions = hardLimit(most, n)
		if Placeable(n) {
			c.Bound = b.limit(node)
		}
	}
	c.Verdict = v.describeCandidate(c, e, b)
	return c
}

// describeCandidate explains why a candidate was or was not chosen.
func (v *View) describeCandidate(c Candidate, e *Explanation, b *loadChecker) string {
	n := v.Node(c.Node)
	switch {
	case n == nil:
		return "Not a member of the cluster."
	case c.Chosen && e.Pin == c.Node:
		return "Chosen: the key is pinned to this node."
	case n.GetState() != clusterv1.NodeState_NODE_STATE_ACTIVE:
		return fmt.Sprintf("Not in the ring: the node's state is %s.", c.State)
	case c.Weight == 0:
		return "Not in the ring: the node's weight is 0."
	case c.HealthPermille == 0:
		return "Not in the ring: the node's health is 0."
	}
	switch full := b.classify(c.Node); {
	case full == overMax:
		return prefixIfChosen(c, fmt.Sprintf("Full: the node has %d sessions, and its limit is %d.", c.Sessions, c.MaxSessions))
	case full == overBound:
		return prefixIfChosen(c, fmt.Sprintf("Full: with %d sessions, the node has reached its upper bound of %d (%d percent of its weighted share).", c.Sessions, c.Bound, boundedPercent(v.State)))
	case c.Chosen && c.Node == e.Owner:
		return "Chosen: this node owns the first point on the ring at or after the key's hash."
	case c.Chosen:
		return "Chosen: this is the first node after the owner that is not full."
	}
	return "Eligible, but not the first choice for this key."
}

func prefixIfChosen(c Candidate, sentence string) string {
	if c.Chosen {
		return "Chosen because no better node is available. " + sentence
	}
	return sentence
}

// StateName returns the lowercase display name of a node state, such as "active" or
// "draining".
func StateName(s clusterv1.NodeState) string {
	switch s {
	case clusterv1.NodeState_NODE_STATE_JOINING:
		return "joining"
	case clusterv1.NodeState_NODE_STATE_ACTIVE:
		return "active"
	case clusterv1.NodeState_NODE_STATE_DRAINING:
		return "draining"
	case clusterv1.NodeState_NODE_STATE_DOWN:
		return "down"
	case clusterv1.NodeState_NODE_STATE_LEFT:
		return "left"
	}
	return "unknown"
}
