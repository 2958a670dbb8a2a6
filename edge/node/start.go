package node

import (
	"context"
	"time"

	"hawser/cluster/membership"
	"hawser/proto/support/conditions"
	"hawser/proto/support/ticks"
)

const (
	// startHold is how long warnings about unavailable components are suppressed during
	// startup. A new cluster usually forms in about 5 s, but can take 30 s on a busy
	// machine.
	startHold = time.Minute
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

// startLoop logs a message when the node first becomes ready. If startup is slow, it also
// logs what the node is waiting for. It returns when the node is ready or ctx is done.
func (n *Node) startLoop(ctx context.Context) {
	began := time.Now()
	next, said := began.Add(slowStartThreshold), ""
	_ = ticks.Await(ctx, startPollInterval, func() bool {
		err := n.StartupErr()
		if err == nil {
			n.conditions.Hold(readyHold)
			n.log.Info("ready", "node", n.member.Self, "took", time.Since(began).Round(100*time.Millisecond).String())
			return true
		}
		if why := conditions.Cause(err); why != said && time.Now().After(next) && !membership.IsPermanent(err) { // permanent errors are logged separately
			next, said = time.Now().Add(slowStartThreshold), why
			n.log.Info(StillStarting, "node", n.member.Self, "waits_for", err.Error())
		}
		return false
	})
}

// StartupErr is like Ready, but returns a more detailed, human-readable error if the node
// is still trying to join the cluster.
func (n *Node) StartupErr() error {
	err := n.Ready()
	if why := n.member.JoinError(); err != nil && why != nil {
		return why
	}
	return err
}

// FullyReady returns nil if the node is ready and all JetStream streams that store channel
// history are available. The "hawser dev" command waits for this state before it prints its
// banner. Load balancers use the less strict Ready check.
func (n *Node) FullyReady() error {
	if err := n.StartupErr(); err != nil {
		return err
	}
	return n.fabric.HistoryReady()
}
