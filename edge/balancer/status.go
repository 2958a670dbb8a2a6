package balancer

import "strconv"

// Status is the state that a node reports to load balancers.
type Status struct {
	// Unready is the reason why the node cannot serve clients, or nil if it is healthy.
	Unready error
	// Drains is true while the node is moving its clients to other nodes and is not
	// accepting new clients.
	Drains bool
	// Saturated is true while this node is full or over its accept rate limit, provided
	// that another node has capacity. It is false if no node has capacity, so that load
	// balancers keep all nodes in rotation. It is also true while an overload delays the node's deliveries.
	Saturated bool
	// Percent is the node's weight in the placement ring, adjusted for health, as a
	// percentage of the highest weight.
	Percent int
	// Connections is the current number of clients, and MaxConnections is the maximum
	// number allowed. A maximum of 0 means that there is no limit.
	Connections, MaxConnections int
	// Ring is the version of the placement ring that the node is using.
	Ring uint64
}

// State summarizes a Status in one word.
type State string

// The states of a node.
const (
	Ready     State = "ready"     // accepting new clients
	Draining  State = "draining"  // serving existing clients only
	Saturated State = "saturated" // serving existing clients, with no capacity for more
	Unhealthy State = "unhealthy" // unable to deliver messages
)

// State returns the state of the node. Unhealthy takes precedence over Draining, which
// takes precedence over Saturated.
func (s Status) State() State {
	switch {
	case s.Unready != nil:
		return Unhealthy
	case s.Drains:
		return Draining
	case s.Saturated:
		return Saturated
	}
	return Ready
}

// loadPercent returns the percentage of the connection limit that is in use.
func (s Status) loadPercent() int {
	if s.MaxConnections <= 0 {
		return 0
	}
	return min(100, 100*s.Connections/s.MaxConnections)
}

// agentLine returns the response to HAProxy's agent check (see "agent-check" in the HAProxy
// manual). A node that should not receive new clients reports weight 0 instead of "drain",
// because only the operator should change the administrative state.
func (s Status) agentLine() string {
	switch s.State() {
	case Unhealthy:
		return "down\n"
	case Ready:
		return "up " + strconv.Itoa(s.Percent) + "%\n"
	}
	return "up 0%\n"
}
