package node

import (
	"context"
	"time"

	"hawser/cluster/membership"
	"hawser/proto/support/conditions"
	"hawser/proto/support/ticks"
)

const (
	// startHold is how long a start may take before what is not there yet is worth
	// a warning. A cluster that forms takes some 5 s, on a busy machine 30.
	startHold = time.Minute
	// readyHold is the same for what may follow once the node delivers, such as
	// the streams of its channels.
	readyHold = 30 * time.Second
	// startSlow is after how long the log says what a start waits for, and again
	// each time that it waits for something else.
	startSlow = 10 * time.Second
	startLook = 100 * time.Millisecond
)

// StillStarting is the message of the line that says what a slow start waits for.
const StillStarting = "still starting"

// startLoop says when the node delivers for the first time, or what it waits
// for, until then or until ctx ends.
func (n *Node) startLoop(ctx context.Context) {
	began := time.Now()
	next, said := began.Add(startSlow), ""
	_ = ticks.Await(ctx, startLook, func() bool {
		err := n.Waits()
		if err == nil {
			n.lasting.Hold(readyHold)
			n.log.Info("ready", "node", n.member.Self, "took", time.Since(began).Round(100*time.Millisecond).String())
			return true
		}
		if why := conditions.Cause(err); why != said && time.Now().After(next) && !membership.IsFinal(err) { // of which there is a warning
			next, said = time.Now().Add(startSlow), why
			n.log.Info(StillStarting, "node", n.member.Self, "waits_for", err.Error())
		}
		return false
	})
}

// Waits is Ready with more about the way into the cluster, for people.
func (n *Node) Waits() error {
	err := n.Ready()
	if why := n.member.Outside(); err != nil && why != nil {
		return why
	}
	return err
}

// Delivers is Ready and, once that is nil, whether the channels with history
// have their streams: then everything works. The banner of
// hawser dev waits for it; a balancer need not.
func (n *Node) Delivers() error {
	if err := n.Waits(); err != nil {
		return err
	}
	return n.fabric.HistoryReady()
}
