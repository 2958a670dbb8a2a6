package health

import (
	"time"

	clusterv1 "hawser/proto/cluster/v1"
)

// Effect is an action that a Detector asks its caller to perform.
type Effect interface{ effect() }

// ProbeRequest requests a direct probe of a node whose heartbeat is late. The caller passes the
// result to Detector.RecordProbe. If the connection is refused, the node becomes suspect
// immediately.
type ProbeRequest struct {
	Node, Addr  string
	Incarnation uint64
}

// Confirm requests a vote on whether a suspected node has failed. The caller passes the
// result to Detector.RecordOutcome.
type Confirm struct {
	Node, Addr  string
	Incarnation uint64
	Why         string
}

// SetHealth requests new health values in the ring. Tick returns this effect at most once
// every 2 seconds. If the change cannot be applied, the caller must pass the effect to
// Detector.Refund.
type SetHealth struct {
	At    time.Time // time of the request; Refund uses it to identify the request
	Nodes []*clusterv1.NodeHealth
}

// SetFrozen requests that the ring be frozen or unfrozen.
type SetFrozen struct {
	On     bool
	Reason string
}

// Notice is an event to report to operators. It does not require any other action.
type Notice struct {
	Kind NoticeKind
	Node string
	Why  string
}

func (ProbeRequest) effect() {}
func (Confirm) effect()      {}
func (SetHealth) effect()    {}
func (SetFrozen) effect()    {}
func (Notice) effect()       {}

// NoticeKind identifies the type of a Notice.
type NoticeKind string

// The kinds of notices.
const (
	Suspected NoticeKind = "suspect"   // a node is now suspected of having failed
	Refuted   NoticeKind = "refuted"   // a suspected node responded to probes or resumed its heartbeats
	Duplicate NoticeKind = "duplicate" // two processes use the same node ID
	Overdue   NoticeKind = "overdue"   // a paused node has not returned in time
	Jitters   NoticeKind = "jitter"    // a hawser release is increasing the round-trip times of clients
	// A hawser release is no longer slower than the other releases, or can no longer be compared with them.
	Steady NoticeKind = "steady"
)

// Outcome is the result of the vote that a Confirm effect requested.
type Outcome int

// The possible outcomes of a vote.
const (
	// Inconclusive means that too few voters responded or that the leader changed. The vote
	// will be retried.
	Inconclusive Outcome = iota
	// Alive indicates that at least one voter can reach the node and that there is no
	// majority for evicting it.
	Alive
	// Dead means that the node was evicted because a majority of voters cannot reach it.
	Dead
)

// Status describes a node's health as observed by one voter.
type Status struct {
	Node        string        `json:"node"`
	Incarnation uint64        `json:"incarnation"`
	Silence     time.Duration `json:"silence_ns"` // Time since the last heartbeat.
	Phi         float64       `json:"phi"`
	Score       float64       `json:"score"`
	Level       uint32        `json:"level_permille"`      // Health level derived from the score.
	JitterCap   uint32        `json:"jitter_cap_permille"` // Highest health that the jitter detector allows.
	Jitter      JitterReading `json:"jitter"`
	Observers   int           `json:"observers"` // Number of nodes that probed this node in the last 3 seconds.
	Reached     int           `json:"reached"`
	// Why the node is suspected of having failed; empty if it is not.
	Suspect string `json:"suspect,omitempty"`
	Penalty string `json:"penalty,omitempty"` // Why the node's weight is reduced; empty if it is not.

	// IsRecovering is true if the node's weight is still reduced, although the cause has ended.
	IsRecovering bool `json:"recovering,omitempty"`

	// The hawser release that the node runs; empty until the node reports it.
	Release       string `json:"release,omitempty"`
	ReleaseJitter string `json:"release_jitter,omitempty"` // How that release slows down clients; empty if it does not.

	// Heartbeat is the most recent heartbeat, or nil if none has arrived. It must not be
	// modified.
	Heartbeat *clusterv1.Heartbeat `json:"heartbeat,omitempty"`
}
