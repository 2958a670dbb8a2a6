package ring

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"

	clusterv1 "hawser/proto/cluster/v1"
)

// bootstrap sets the cluster ID and the initial settings. Any of the initial voters may
// propose this command, so repeating it with the same ID has no effect.
func (ch *change) bootstrap(b *clusterv1.Bootstrap) outcome {
	id := b.GetClusterId()
	if have := ch.state.GetClusterId(); have != "" {
		if have == id {
			return unchanged
		}
		return forbiddenOutcome("this cluster already has the ID %s, not %s; if the node belonged to another cluster, clear its data directory before it joins", have, quote(id))
	}
	config, health := withRingDefaults(b.GetConfig()), withHealthDefaults(b.GetHealth())
	if o := firstFailure(checkID("cluster_id", id), checkRingConfig(config), checkHealthPolicy(health)); !o.ok() {
		return o
	}
	ch.state.ClusterId, ch.state.Config, ch.state.Health, ch.state.CommandSet = id, config, health, 1
	return done
}

func withRingDefaults(c *clusterv1.RingConfig) *clusterv1.RingConfig {
	return &clusterv1.RingConfig{
		PointsPerWeight_100: cmp.Or(c.GetPointsPerWeight_100(), DefaultPointsPerWeight100),
		MaxPoints:           cmp.Or(c.GetMaxPoints(), DefaultMaxPoints),
		BoundedLoadPercent:  cmp.Or(c.GetBoundedLoadPercent(), DefaultBoundedLoadPercent),
	}
}

// DefaultHealthPolicy returns the health policy that a cluster uses if none is configured.
func DefaultHealthPolicy() *clusterv1.HealthPolicy {
	p := withHealthDefaults(nil)
	p.Jitter = true
	return p
}

// withHealthDefaults returns a copy of p with zero values replaced by defaults. An omitted
// jitter field is indistinguishable from false, so jitter defaults to true only if p is
// nil.
func withHealthDefaults(p *clusterv1.HealthPolicy) *clusterv1.HealthPolicy {
	return &clusterv1.HealthPolicy{
		SuspectAfter:     cmp.Or(p.GetSuspectAfter(), DefaultSuspectAfter),
		HeartbeatMs:      cmp.Or(p.GetHeartbeatMs(), DefaultHeartbeatMS),
		StepUpMs:         cmp.Or(p.GetStepUpMs(), DefaultStepUpMS),
		DeadbandPermille: cmp.Or(p.GetDeadbandPermille(), DefaultDeadbandPermille),
		FreezePermille:   cmp.Or(p.GetFreezePermille(), DefaultFreezePermille),
		Jitter:           p == nil || p.GetJitter(),
	}
}

// setRingConfig replaces the ring configuration. Changing points_per_weight_100 adds or
// removes points on every node, so keys move between all nodes.
func (ch *change) setRingConfig(c *clusterv1.RingConfig) outcome {
	config := withRingDefaults(c)
	if o := checkRingConfig(config); !o.ok() {
		return o
	}
	if proto.Equal(config, ch.state.GetConfig()) {
		return unchanged
	}
	ch.state.Config = config
	return done
}

func checkRingConfig(c *clusterv1.RingConfig) outcome {
	return firstFailure(
		checkRange("points_per_weight_100", c.GetPointsPerWeight_100(), 1, MaxPointsPerWeight100),
		checkRange("max_points", c.GetMaxPoints(), 1, MaxPointsLimit),
		checkRange("bounded_load_percent", c.GetBoundedLoadPercent(), MinBoundedLoadPercent, MaxBoundedLoadPercent),
	)
}

func maxPoints(s *clusterv1.State) uint64 {
	return uint64(cmp.Or(s.GetConfig().GetMaxPoints(), DefaultMaxPoints))
}

// setHealthPolicy replaces the policy for health scoring and failure detection.
func (ch *change) setHealthPolicy(p *clusterv1.HealthPolicy) outcome {
	policy := withHealthDefaults(p)
	if o := checkHealthPolicy(policy); !o.ok() {
		return o
	}
	if proto.Equal(policy, ch.state.GetHealth()) {
		return unchanged
	}
	ch.state.Health = policy
	return done
}

func checkHealthPolicy(p *clusterv1.HealthPolicy) outcome {
	return firstFailure(
		checkRange("suspect_after", p.GetSuspectAfter(), 1, 100),
		checkRange("heartbeat_ms", p.GetHeartbeatMs(), 10, 60_000),
		checkRange("step_up_ms", p.GetStepUpMs(), 100, 3_600_000),
		checkRange("deadband_permille", p.GetDeadbandPermille(), 1, 120), // health levels are 250 permille apart, and a deadband on each side must fit between two levels
		checkRange("freeze_permille", p.GetFreezePermille(), 1, 1000),
	)
}

func checkRange(what string, got, least, most uint32) outcome {
	if got < least || got > most {
		return invalidOutcome("%s %d: must be between %d and %d", what, got, least, most)
	}
	return done
}

// setPin pins a session key to a node. If p does not specify a node, setPin removes the
// pin.
func (ch *change) setPin(p *clusterv1.Pin) outcome {
	if o := checkPinKey(p.GetKey()); !o.ok() {
		return o
	}
	i, found := findPin(ch.state, p.GetKey())
	pins := ch.state.GetPins()
	switch {
	case p.GetNode() == "" && !found, found && pins[i].GetNode() == p.GetNode():
		return unchanged
	case p.GetNode() == "":
		ch.state.Pins = slices.Delete(slices.Clone(pins), i, i+1)
		return done
	case ch.node(p.GetNode()) == nil:
		return nodeNotFound(p.GetNode())
	case found:
		ch.state.Pins = slices.Clone(pins)
		ch.state.Pins[i] = proto.CloneOf(p)
		return done
	case len(pins) >= MaxPins:
		return invalidOutcome("the limit of %d pins has been reached; use node weights to distribute load, and pin sessions only in exceptional cases", len(pins))
	}
	ch.state.Pins = slices.Insert(slices.Clone(pins), i, proto.CloneOf(p))
	return done
}

// freeze disables or enables automatic changes to the ring.
func (ch *change) freeze(b *clusterv1.Freeze) outcome {
	if o := checkText("reason", b.GetReason()); !o.ok() {
		return o
	}
	reason := b.GetReason()
	if !b.GetOn() {
		reason = ""
	}
	if ch.state.GetFrozen() == b.GetOn() && ch.state.GetFrozenReason() == reason {
		return unchanged
	}
	ch.state.Frozen, ch.state.FrozenReason = b.GetOn(), reason
	return done
}

// setCommandSet raises the cluster's command set, which determines the Raft commands that
// may be used. Every running node must support the new set, because any node may become a
// voter.
func (ch *change) setCommandSet(set uint32) outcome {
	have := ch.state.GetCommandSet()
	if set == have {
		return unchanged
	}
	if set < have {
		return conflictOutcome("cannot lower the command set from %d to %d: the log may already contain newer commands", have, set)
	}
	for _, n := range ch.state.GetNodes() {
		if IsUp(n) && n.GetCommandSet() < set {
			return unsupportedOutcome("node %s only supports command set %d; upgrade it before raising the command set to %d", n.GetId(), n.GetCommandSet(), set)
		}
	}
	if set > CommandSet {
		panic(&HaltError{ch.index, "the cluster's command set was raised to a level that this version does not support"})
	}
	ch.state.CommandSet = set
	return done
}
