package event

import (
	"time"
)

// State describes the cluster and its clients after the most recent event.
type State struct {
	Now     time.Duration
	Faults  Faults
	Nodes   []*Node // every node seen so far, in order of appearance
	Leader  string  // the most recent leader; empty before the first election
	Term    uint64  // the Raft term in which that leader was elected
	Vacant  Moment  // set if the leader has stopped or stepped down and has not been replaced
	Online  int     // number of connected clients
	Healed  Moment  // whether and when all faults ended
	Settled Moment  // whether and when the recovery period ended

	nodes   map[string]*Node
	clients map[string]*Client
}

// Moment records whether and when something happened.
type Moment struct {
	At       time.Duration
	Happened bool
}

// Node is the observed state of a cluster node.
type Node struct {
	ID               string
	Up               bool
	Paused           bool
	Incarnation      int64
	Changed          time.Duration // when Up or Paused last changed
	Version          uint64        // version of the node's placement ring; 0 until the node receives a ring
	NotReady         bool          // the node reports that it is not ready
	NotReadyReason   string        // the reason that the node gave
	ReadinessChanged time.Duration // when the node's readiness last changed
}

// Client is the state of a client as its application sees it.
type Client struct {
	Name          string
	Node          string // the session's current or most recent home node
	Entry         string // the node that accepted the socket
	Session       string
	Generation    int64
	Online        bool
	Ended         bool          // the application has closed the client
	EverConnected bool          // the client has connected at least once
	Changed       time.Duration // when Online last changed
	Since         time.Duration // when the client connected to its current node
	Cut           Moment        // set if the client's last socket has closed and has not been replaced
	dialed        string        // the node that the client dialed most recently
}

// NewState returns the state before the first event.
func NewState() *State {
	return &State{nodes: make(map[string]*Node), clients: make(map[string]*Client)}
}

// Node returns the node with the given ID, creating it on first use.
func (s *State) Node(id string) *Node {
	n := s.nodes[id]
	if n == nil {
		n = &Node{ID: id}
		s.nodes[id] = n
		s.Nodes = append(s.Nodes, n)
	}
	return n
}

// Client returns the client with the given name, creating it on first use.
func (s *State) Client(name string) *Client {
	c := s.clients[name]
	if c == nil {
		c = &Client{Name: name}
		s.clients[name] = c
	}
	return c
}

// Clients returns every client seen so far, keyed by name.
func (s *State) Clients() map[string]*Client { return s.clients }

// Behind returns the running nodes whose ring is older than the given version. It omits
// nodes that are paused, have not received a ring yet, or are the target of an active fault
// or planned operation.
func (s *State) Behind(version uint64) (ids []string) {
	for _, n := range s.Nodes {
		if n.Up && !n.Paused && n.Version > 0 && n.Version < version && !s.Faults.targetsNode(n.ID) {
			ids = append(ids, n.ID)
		}
	}
	return ids
}

// Observe applies an event to the state.
func (s *State) Observe(e *Event) {
	s.Now = e.At
	s.Faults.observe(e)
	switch e.Kind {
	case HealedAll:
		s.Healed = Moment{e.At, true}
	case Settled:
		s.Settled = Moment{e.At, true}
	case NodeStarted, NodeCrashed, NodeStopped, NodePaused, NodeResumed, RingSeen, Ready:
		s.Node(e.Node).observe(e)
		if e.Kind == NodeCrashed || e.Kind == NodeStopped {
			s.vacateLeadership(e)
		}
	case LeaderSeen:
		if e.Seq >= s.Term {
			s.Leader, s.Term, s.Vacant = e.Node, e.Seq, Moment{}
		}
	case LeaderLost:
		s.vacateLeadership(e)
	case Dialed, Connected, Disconnected, SocketClosed, Moved, ClientEnded:
		c := s.Client(e.Client)
		before := c.Online
		c.observe(e)
		if c.Online != before {
			c.Changed = e.At
			s.Online += map[bool]int{true: 1, false: -1}[c.Online]
		}
	}
}

// vacateLeadership marks the leadership as vacant if the event's node was the leader.
func (s *State) vacateLeadership(e *Event) {
	if e.Node == s.Leader && !s.Vacant.Happened {
		s.Vacant = Moment{e.At, true}
	}
}

func (n *Node) observe(e *Event) {
	switch e.Kind {
	case NodeStarted:
		*n = Node{ID: n.ID, Up: true, Incarnation: e.N, Changed: e.At, ReadinessChanged: e.At}
	case NodeCrashed, NodeStopped:
		n.Up, n.Paused, n.NotReady, n.Changed, n.ReadinessChanged = false, false, false, e.At, e.At
	case NodePaused, NodeResumed:
		n.Paused, n.Changed = e.Kind == NodePaused, e.At
	case RingSeen:
		n.Version = e.Seq
	case Ready:
		if n.NotReady == e.OK {
			n.NotReady, n.NotReadyReason, n.ReadinessChanged = !e.OK, e.Text, e.At
		}
	}
}

func (c *Client) observe(e *Event) {
	switch e.Kind {
	case Dialed:
		if c.Ended { // a new client is reusing the name
			*c = Client{Name: c.Name, Changed: c.Changed}
		}
		c.dialed = e.Node
	case Connected:
		c.Node, c.Entry, c.Session, c.Generation = e.Node, c.dialed, e.Session, e.N
		c.Online, c.EverConnected, c.Ended, c.Cut, c.Since = true, true, false, Moment{}, e.At
	case Moved:
		c.Node, c.Entry, c.Since = e.Node, c.dialed, e.At
		if e.Session != "" {
			c.Session = e.Session
		}
		c.Generation = max(c.Generation, e.N)
		c.Cut = Moment{}
	case Disconnected:
		c.Online = false
		if !c.Cut.Happened {
			c.Cut = Moment{e.At, true}
		}
	case SocketClosed:
		if e.Node == c.Entry {
			c.Entry = c.dialed // if the client moved only to bypass a relay, its home node is unchanged
		} else if e.Node == c.dialed {
			c.dialed = c.Entry
		}
		// After a client moves to another node, ignore the closure of its socket to the
		// previous node.
		if !c.Cut.Happened && (e.Node == "" || e.Node == c.Node) {
			c.Cut = Moment{e.At, true}
		}
	case ClientEnded:
		c.Online, c.Ended = false, true
	}
}
