package evacuate

import (
	"context"
	"maps"
	"slices"
	"time"

	"hawser/cluster/home"
	"hawser/cluster/membership"
	"hawser/cluster/nodecall"
	"hawser/cluster/ring"
	"hawser/proto/support/lateness"
	"hawser/proto/support/ticks"
)

const (
	// relayProbeTimeout is how long a home node may take to respond to a probe.
	relayProbeTimeout = 3 * time.Second
	// brokenLinkAfter is how long the probes must fail if both nodes are otherwise healthy. It is long enough
	// to tolerate a short stall of either node, and well below the 15 seconds that guarantee P15 allows.
	brokenLinkAfter = 3 * relayProbeTimeout
)

// relayLoop disconnects relayed clients whose home node is unreachable. The home node can neither
// warn these clients nor ask them to move, so they would otherwise wait for their own timeout.
func (e *Evacuator) relayLoop(ctx context.Context) {
	failingSince := map[string]time.Time{}
	for range ticks.Each(ctx, home.SurveyEvery) {
		began, view, cannotDeliver := time.Now(), e.deps.View(), e.failing.Load()
		failures := e.probeHomes(ctx, view)
		if ctx.Err() != nil {
			return
		}
		maps.DeleteFunc(failingSince, func(node string, _ time.Time) bool { return failures[node] == nil })
		for node, err := range failures {
			// A single failure proves nothing about the link, because this node may have been stalled.
			since, hasFailedBefore := failingSince[node]
			if !hasFailedBefore {
				failingSince[node] = began
			}
			isLinkBroken := hasFailedBefore && time.Since(since) >= lateness.Extend(brokenLinkAfter, e.deps.IsLate())
			if isLinkBroken || cannotDeliver || membership.HasGone(view.Node(node)) {
				e.deps.Log.Info("closing connections that are relayed to an unreachable node",
					"node", e.deps.Self, "peer", node, "err", err)
				e.deps.CloseRelays(node)
			}
		}
	}
}

// probeHomes probes the home nodes of the relayed clients, and returns the errors by node ID.
// It skips nodes that are paused for an upgrade.
func (e *Evacuator) probeHomes(ctx context.Context, view *ring.View) map[string]error {
	homes := slices.DeleteFunc(e.deps.RelayHomes(), func(node string) bool {
		return view.Node(node) == nil || ring.IsPaused(view.Node(node), time.Now())
	})
	if len(homes) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, relayProbeTimeout)
	defer cancel()
	_, failures := nodecall.All(homes, len(homes), func(node string) (struct{}, error) {
		return struct{}{}, e.deps.Probe(ctx, node, view.Node(node).GetPeerAddr())
	})
	return failures
}
