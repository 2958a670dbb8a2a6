package scenario

import "time"

// Tier identifies one of the simulators, which differ in how much of the system is real.
// See sim/REFERENCE.md.
type Tier string

// Tiers that can run scenarios. Tier S2, the fleet model, is configured with parameters
// instead of a scenario.
const (
	S0 Tier = "S0" // production logic under a seeded scheduler
	S1 Tier = "S1" // complete nodes over a simulated network
	S3 Tier = "S3" // real processes and sockets
)

// Scenario is a parsed scenario file. It describes a cluster, the faults to inject and the
// expected results.
type Scenario struct {
	Name    string
	File    string
	Promise string   // the guarantee under test, such as "P4 a drain is invisible"
	Proves  []string // IDs of the invariants that must be evaluated at least once
	Tiers   []Tier   // simulator tiers that can run the scenario; the first is the default
	Nodes   int      // initial number of nodes
	Zones   []string // assigned to the nodes in round-robin order; may be empty
	Voters  int      // number of Raft voters; 0 means 3, or all nodes if there are fewer than 3
	// Embedded indicates that a NATS server runs inside each node. Only tier S3 supports
	// this option.
	Embedded bool
	// Proxied indicates that links and network faults between nodes also apply to the routes
	// between their embedded NATS servers.
	Proxied bool
	// Regions lists the linked clusters. If it is empty, all nodes form one cluster.
	Regions []Region

	Clients []ClientGroup
	Apps    []App
	Links   []Link

	// Set overrides hawser.yml keys on all nodes, for example "edge.ping_interval": "10s".
	Set map[string]string

	Steps   []Step
	Random  *Swarm        // random faults in addition to Steps; may be nil
	Heal    time.Duration // when all faults end; if 0, they end with the run
	Length  time.Duration // length of the run, measured from when all clients are connected
	Settle  time.Duration // minimum time that the cluster is given to recover after all faults end
	Budgets []Budget
}

// ClientGroup is a group of clients with the same behavior.
type ClientGroup struct {
	Count    int
	Kind     string        // the name of an entry in Kinds
	Channels int           // number of channels that the group uses
	Each     int           // subscriptions per client
	History  bool          // whether the channels have history
	Keep     int           // publications retained per channel; if 0, the value in hawser.yml is used
	Publish  float64       // publications per second per client
	Session  time.Duration // mean time until a client is replaced by a new one; 0 means never
	State    int           // number of state channels that each client watches
	Update   float64       // updates of state channels per second per writing client
	Fresh    float64       // subscriptions to new channels per second per client

	Region string // the region that the clients prefer; see Scenario.RegionOf for the default
	Home   string // the home region of the channels, if they are shared and have history
	Shared bool   // whether the channels are shared and have no history

	// Rules is the number of the user's channel rules over which the channels are spread; 0 means 1.
	// It follows from the configuration, and is not part of the scenario's text.
	Rules int
}

// StateWriters is the number of clients in a group that update state channels. It is
// limited because each writer adds keys to the channels, which every client receives.
const StateWriters = 8

// App is a backend application that publishes directly to NATS, or through the nodes if Confirm is set.
type App struct {
	Rate     float64 // publications per second across all channels that clients use
	Size     int     // bytes per publication
	Channels string  // "history", "fire" (no history), or "" for both
	Answers  float64 // streamed answers per second across all state channels
	Confirm  bool    // publish through every node and wait for each confirmation
}

// Link configures the network between two groups of hosts. If several Links match a pair of
// hosts, the last one applies.
type Link struct {
	From, To  string // "*", "client*", "node*", "nats", "n1", or the name of a region
	Latency   time.Duration
	Jitter    time.Duration // upper bound of a uniformly distributed extra delay
	Loss      float64       // fraction of TCP segments that are lost and retransmitted
	Bandwidth int           // bytes per second; 0 means unlimited
}

// Step is a fault or planned operation that occurs once or repeatedly.
type Step struct {
	Line   int           // line number; 0 for a generated step
	At     time.Duration // measured from when all clients are connected
	Jitter time.Duration // the actual time is drawn from At ± Jitter
	Every  time.Duration // repeat interval; 0 if the step occurs once
	Verb   string        // the name of an entry in Verbs
	Target []string      // as written: "n2", "leader", "random", "2", "30%"
	Other  []string      // the hosts on the other side of a network fault
	OneWay bool          // only traffic from Target to Other is affected
	For    time.Duration // how long the step lasts; if 0, until all faults end or the step's operation completes
	Chance float64       // probability that the step runs each time it is due; defaults to 1
	Args   map[string]string
}

// Swarm configures random faults. Each seed enables a random subset of the fault types, so
// that a run injects many faults of a few types. See package fault.
type Swarm struct {
	Line  int
	Verbs []string // verbs to choose from; if empty, every verb that the tier supports as a random fault
	Rate  float64  // total faults per second
}

// Budget is a limit on a report metric, such as "reconnect.p99 <= 2s" or "recovered >= 1".
type Budget struct {
	Line   int
	Figure string
	Limit  float64 // in the metric's unit; durations are in seconds
	Text   string  // the expression in canonical form
}

// VoterCount returns the initial number of voters, applying the default if none is set.
func (s *Scenario) VoterCount() int {
	if s.Voters > 0 {
		return s.Voters
	}
	return min(s.Nodes, 3)
}
