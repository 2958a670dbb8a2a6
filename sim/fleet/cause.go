package fleet

import "hawser/proto/cause"

// Cause is the actual reason that a connection closed. A real node cannot always determine
// that reason, so [Causes] also lists the close code that the journal would record.
type Cause uint8

// Close causes. [Causes] describes each of them.
const (
	AppClosed Cause = iota
	NetworkChanged
	PathReset
	PathCut
	StormCut
	ProcessCrashed
	MachineLost
	NodePaused
	JitterTimeout
	DeployClosed
	MoveMissed
	RebalanceClosed
	CannotMove
	UpgradeClosed
	UpgradeCrashed
	numCauses
)

// noCause marks clients that are connecting for the first time.
const noCause = numCauses

// Group identifies the party responsible for closing a connection.
type Group uint8

// Groups of close causes.
const (
	Intended Group = iota // the user closed the connection
	Client                // the client's own network
	Network               // the network between the client and the cluster
	Fabric                // hawser, its machines or a deploy; only this group counts toward the disconnect rate
	numGroups
)

// String returns the group's name.
func (g Group) String() string {
	return [...]string{"intended", "client", "network", "fabric"}[g]
}

// CauseInfo describes a close cause.
type CauseInfo struct {
	Name     string
	Group    Group
	Planned  bool       // the connection was closed because of planned maintenance
	Code     cause.Code // the close code that the journal records
	Sentence string
}

// Causes holds the name and other details of each [Cause].
var Causes = [numCauses]CauseInfo{
	AppClosed:       {"app_closed", Intended, false, cause.ClientClosed, "The user closed the app or page."},
	NetworkChanged:  {"network_changed", Client, false, cause.PeerLost, "The device switched networks."},
	PathReset:       {"path_reset", Network, false, cause.PeerLost, "A NAT, proxy or router dropped the connection."},
	PathCut:         {"path_cut", Network, false, cause.PongTimeout, "A network path dropped all packets for longer than the ping interval plus the pong timeout."},
	StormCut:        {"storm_cut", Network, false, cause.PeerLost, "A carrier or region dropped all its connections at the same time, as configured by the storm setting."},
	ProcessCrashed:  {"process_crashed", Fabric, false, cause.NodeLost, "The node's process died, and its machine reset the connections."},
	MachineLost:     {"machine_lost", Fabric, false, cause.NodeLost, "The node's machine failed, and clients detected the failure when they timed out."},
	NodePaused:      {"node_paused", Fabric, false, cause.PeerLost, "The node was paused for longer than the client's ping timeout."},
	JitterTimeout:   {"jitter_timeout", Fabric, false, cause.PongTimeout, "The node was so slow that a ping timed out."},
	DeployClosed:    {"deploy_closed", Fabric, true, cause.Shutdown, "A deploy closed the connection because session moves are disabled or the drain timed out."},
	MoveMissed:      {"move_missed", Fabric, true, cause.Moved, "The client did not move to another node in time."},
	RebalanceClosed: {"rebalance_closed", Fabric, true, cause.Moved, "A rebalance closed the connection because session moves are disabled."},
	CannotMove:      {"cannot_move", Fabric, true, cause.Moved, "A drain closed a client that has no SDK or uses the Pusher or Centrifugo protocol."},
	UpgradeClosed:   {"upgrade_closed", Fabric, true, cause.Shutdown, "An in-place upgrade could not carry the connection, and the client did not move."},
	UpgradeCrashed:  {"upgrade_crashed", Fabric, true, cause.NodeLost, "The new binary crashed after it had taken over the node's sockets."},
}

// String returns the cause's name.
func (c Cause) String() string { return Causes[c].Name }
