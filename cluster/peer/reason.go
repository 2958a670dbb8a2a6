package peer

import (
	"fmt"
	"sync/atomic"
)

// Reason identifies why a connection was rejected. It is used as a metric label and in the
// welcome message.
type Reason string

// The reasons for rejecting a connection.
const (
	RefusedTimeout  Reason = "timeout"       // the handshake timed out
	RefusedCrowded  Reason = "crowded"       // the connection was closed because too many handshakes were in progress
	RefusedTLS      Reason = "tls"           // the caller did not use TLS, or its certificate or ALPN protocol was not accepted
	RefusedHello    Reason = "hello"         // the dialer's first handshake message (the hello) is invalid
	RefusedIdentity Reason = "identity"      // the certificate does not identify a node
	RefusedCluster  Reason = "wrong_cluster" // the caller belongs to another cluster
	RefusedNode     Reason = "wrong_node"    // the connection was intended for a different node
	RefusedProtocol Reason = "protocol"      // the protocol is unknown or has no Layer on this node
	RefusedBusy     Reason = "busy"          // the Layer's queue is full, or there are too many probe connections
)

// Reasons lists all reasons, for use in metrics, documentation and tests.
var Reasons = []Reason{RefusedTimeout, RefusedCrowded, RefusedTLS, RefusedHello, RefusedIdentity, RefusedCluster,
	RefusedNode, RefusedProtocol, RefusedBusy}

// RefusedError is returned if the remote Port rejects a connection.
type RefusedError struct {
	Node    string // the node that rejected the connection
	Reason  Reason
	Message string // human-readable details
}

// Error implements error.
func (e *RefusedError) Error() string {
	return fmt.Sprintf("peer: %s rejected the connection: %s (%s)", e.Node, e.Message, e.Reason)
}

// Stats holds the statistics of a Port. Counters are cumulative since Open.
type Stats struct {
	Accepted map[string]uint64 // number of accepted connections, by protocol
	Refused  map[Reason]uint64
	Dialed   uint64 // number of outgoing connections that completed the handshake
	// Number of failed attempts to connect to another node's peer port.
	DialFails uint64 `metric:"hawser_cluster_peer_dial_errors_total"`
	Greetings int    // number of handshakes in progress
	Probers   int    // number of open incoming probe connections
}

// counters holds the values that Stats reports. The maps are read-only after init.
type counters struct {
	accepted          map[string]*atomic.Uint64
	refused           map[Reason]*atomic.Uint64
	dialed, dialFails atomic.Uint64
}

func (c *counters) init() {
	c.accepted, c.refused = make(map[string]*atomic.Uint64), make(map[Reason]*atomic.Uint64)
	for _, p := range protocols {
		c.accepted[p] = new(atomic.Uint64)
	}
	for _, r := range Reasons {
		c.refused[r] = new(atomic.Uint64)
	}
}

func (c *counters) stats() Stats {
	s := Stats{Accepted: make(map[string]uint64), Refused: make(map[Reason]uint64),
		Dialed: c.dialed.Load(), DialFails: c.dialFails.Load()}
	for p, n := range c.accepted {
		s.Accepted[p] = n.Load()
	}
	for r, n := range c.refused {
		s.Refused[r] = n.Load()
	}
	return s
}
