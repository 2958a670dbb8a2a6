package readiness

import (
	"context"
	"errors"
	"time"

	"hawser/actors"
	"hawser/cluster/home"
	"hawser/cluster/membership"
	"hawser/edge/node/messaging"
	"hawser/proto/support/conditions"
	"hawser/proto/support/ticks"
)

// maxNoticeHold limits how long the end of a condition waits for the earlier notices to be sent. Without
// that wait, the notices of an overloaded node would add to the overload each time that it flaps.
const maxNoticeHold = 30 * time.Second

// degradeLoop notifies clients when this node becomes unable to deliver messages, and again
// when the node recovers. The response from /readyz gives operators the cause.
func (ck *Checker) degradeLoop(ctx context.Context) {
	told := ck.env.Conditions.New(conditions.Kind{
		Began: "node is degraded; clients have been notified, and must leave if another node may be healthy",
		Over:  "node is no longer degraded; clients have been notified",
		Brief: "node was degraded briefly; clients were notified",
		Grace: conditions.DefaultGrace,
	}, "node", ck.env.Node)
	headless := ck.env.Conditions.New(conditions.Kind{
		Began: "the cluster has no leader; the placement ring cannot change",
		Over:  "the cluster has a leader again",
		Grace: conditions.DefaultGrace,
	}, "node", ck.env.Node)
	var now home.Condition
	var failure home.Failure
	var fade riskFade
	var damper flapDamper
	var idleAt time.Time // when no notices were being sent
	for at := range ticks.Each(ctx, messaging.CheckInterval) {
		if !ck.deps.System.IsNotifying() {
			idleAt = at
		}
		mayEnd := idleAt.Equal(at) || at.Sub(idleAt) > maxNoticeHold
		if isAtRisk := ck.deps.Broker.Fabric().Live().AtRisk(); isAtRisk || mayEnd {
			ck.deps.System.ProlongRisk(fade.share(at, isAtRisk, ck.deps.System.Conns()))
			ck.deps.System.SetAtRisk(isAtRisk)
		}
		why := ck.deps.Broker.Err()
		if ck.deps.IsSettling(at, why) {
			continue
		}
		isLasting := failure.Update(at, why == nil, ck.deps.Broker.Fabric().BrokeAt())
		isFailing := isLasting || why != nil && now.Reason != ""
		isUnsteady := damper.holds(at, isFailing, ck.env.Lateness.IsLate(), ck.deps.System.Conns())
		now = now.Update(at, !isFailing && !isUnsteady, ck.deps.Member.IsEvicted())
		_, hasLeader := ck.deps.Leader.ID()
		// A non-voter can only detect a leader through NATS.
		cannotDetectLeader := !hasLeader && why != nil && ck.deps.Member.Group == nil
		if hasLeader || cannotDetectLeader {
			headless.Report(nil)
		} else {
			headless.Report(errLeaderless)
		}
		reason := now.Reason
		if outage := ck.deps.Broker.HistoryOutage(); reason == "" && outage != nil {
			reason, why = actors.DegradedHistory, outage
		}
		mayChange := reason != "" || mayEnd
		if reason != ck.deps.System.Degraded() && mayChange {
			ck.deps.System.SetDegraded(reason != "", reason)
			told.Report(degradedError(reason, why), "reason", reason, "connections", ck.deps.System.Conns())
		}
	}
}

var errLeaderless = errors.New(
	"run \"hawser raft servers\" to check that a majority of the voters are running and can reach each other",
)

// degradedError returns the error that explains a degraded state, or nil if the node is not
// degraded.
func degradedError(reason string, fabric error) error {
	switch {
	case reason == "":
		return nil
	case reason == home.DegradedEvicted:
		return membership.ErrEvicted
	}
	return fabric
}
