package health

import (
	"time"

	clusterv1 "hawser/proto/cluster/v1"
)

// Policy contains the settings of a Detector. PolicyOf derives the Policy from the cluster
// state, so all voters use the same settings.
type Policy struct {
	// SuspectAfter is how many consecutive heartbeats a node must miss to become suspect. A
	// lower value detects failures sooner but causes more false suspicions. The default is
	// 3.
	SuspectAfter int
	// Heartbeat is the interval between heartbeats. The default is 1s.
	Heartbeat time.Duration
	// StepUp is the minimum time between two increases of a node's level. The default is
	// 30s.
	StepUp time.Duration
	// Deadband is how far a score must move past a level boundary before the level changes.
	// It ranges from 0 to 0.12. The default is 0.08.
	Deadband float64
	// FreezeShare is the fraction of nodes that may become suspect within FreezeWindow
	// before the ring is frozen. The default is 0.333.
	FreezeShare float64
	// Jitter allows the jitter detector to reduce a node's health. The default is true.
	Jitter bool
}

// Default values of Policy. cluster/DESIGN.md shows their effects.
const (
	DefaultSuspectAfter = 3
	DefaultHeartbeat    = time.Second
	DefaultStepUp       = 30 * time.Second
	DefaultDeadband     = 0.08
	DefaultFreezeShare  = 0.333
)

// maxDeadband is just under half the distance between two levels. With a larger deadband, a
// score could never cross the lowest or highest boundary.
const maxDeadband = 0.12

// DefaultPolicy returns the policy of a new cluster.
func DefaultPolicy() Policy {
	return Policy{
		SuspectAfter: DefaultSuspectAfter,
		Heartbeat:    DefaultHeartbeat,
		StepUp:       DefaultStepUp,
		Deadband:     DefaultDeadband,
		FreezeShare:  DefaultFreezeShare,
		Jitter:       true,
	}
}

// PolicyOf converts the health policy in the cluster state to a Policy. If h is nil, it
// returns the default policy. Numeric fields that are 0 are set to their default values.
// The deadband is capped at 0.12.
func PolicyOf(h *clusterv1.HealthPolicy) Policy {
	p := DefaultPolicy()
	if h == nil {
		return p
	}
	p.Jitter = h.GetJitter()
	if n := h.GetSuspectAfter(); n > 0 {
		p.SuspectAfter = int(n)
	}
	if n := h.GetHeartbeatMs(); n > 0 {
		p.Heartbeat = time.Duration(n) * time.Millisecond
	}
	if n := h.GetStepUpMs(); n > 0 {
		p.StepUp = time.Duration(n) * time.Millisecond
	}
	if n := h.GetDeadbandPermille(); n > 0 {
		p.Deadband = min(float64(n)/1000, maxDeadband)
	}
	if n := h.GetFreezePermille(); n > 0 {
		p.FreezeShare = float64(n) / 1000
	}
	return p
}
