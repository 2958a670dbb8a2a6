package readiness

import (
	"context"
	"time"

	"hawser/cluster/membership"
	"hawser/proto/support/conditions"
	"hawser/proto/support/ticks"
)

const (
	// StartHold is how long warnings about unavailable components are suppressed during
	// startup. A new cluster usually forms in about 5 s, but can take 30 s on a busy
	// machine.
	StartHold = time.Minute
	// readyHold is how long warnings are suppressed after the node becomes ready. Some
	// resources, such as the JetStream streams for history, may still be starting.
	readyHold = 30 * time.Second
	// slowStartThreshold is how long startup can take before the node logs what it is
	// waiting for. It is also the minimum interval between those log lines.
	slowStartThreshold = 10 * time.Second
	startPollInterval  = 100 * time.Millisecond
)

// StillStarting is the log message that reports what a slow startup is waiting for.
const StillStarting = "still starting"

// RunUntilStop logs a message when the node first becomes ready. If startup is slow, it also
// logs what the node is waiting for. It returns when the node is ready or ctx is done.
func (ck *Checker) RunUntilStop(ctx context.Context) {
	began := time.Now()
	next, said := began.Add(slowStartThreshold), ""
	_ = ticks.Await(ctx, startPollInterval, func() bool {
		err := ck.StartupErr()
		if err == nil {
			ck.env.Conditions.Hold(readyHold)
			ck.env.Log.Info("ready", "node", ck.env.Node, "took", time.Since(began).Round(100*time.Millisecond).String())
			return true
		}
		if why := conditions.Cause(err); why != said && time.Now().After(next) && !membership.IsPermanent(err) { // permanent errors are logged separately
			next, said = time.Now().Add(slowStartThreshold), why
			ck.env.Log.Info(StillStarting, "node", ck.env.Node, "waits_for", err.Error())
		}
		return false
	})
}

// StartupErr is like Ready, but returns a more detailed, human-readable error if the node
// is still trying to join the cluster.
func (ck *Checker) StartupErr() error {
	err := ck.Ready()
	if why := ck.deps.Member.JoinError(); err != nil && why != nil {
		return why
	}
	return err
}

// FullyReady returns nil if the node is ready and all JetStream streams that store channel
// history are available. The "hawser dev" command waits for this state before it prints its
// banner. Load balancers use the less strict Ready check.
func (ck *Checker) FullyReady() error {
	if err := ck.StartupErr(); err != nil {
		return err
	}
	return ck.deps.Broker.Fabric().HistoryReady()
}
