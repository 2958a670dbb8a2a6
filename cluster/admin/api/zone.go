package api

// Values of Zone.Loss.
const (
	ZoneLossSurvived    = "survived"
	ZoneLossNotSurvived = "not_survived"
	ZoneLossUnknown     = "unknown"
)

// Zone describes a failure domain and predicts the effect of losing it.
type Zone struct {
	// Name is the value of cluster.zone on the zone's nodes.
	Name string `json:"name"`
	// Nodes lists the IDs of the zone's nodes in sorted order.
	Nodes []string `json:"nodes"`
	// Loss predicts the result of losing this zone. It is "survived" if a majority of the
	// Raft voters, of the JetStream servers and of each stream's replicas would still be
	// running. The prediction assumes that nodes that are currently down remain down.
	Loss string `json:"loss" enum:"survived,not_survived,unknown"`
	// Reasons explains why the cluster would not survive the loss of the zone, or why the
	// result is unknown.
	Reasons []string `json:"reasons,omitempty"`
}
