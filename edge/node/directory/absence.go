package directory

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"hawser/cluster/fabric/absence"
	"hawser/cluster/nodecall"
	"hawser/edge/node/messaging"
	"hawser/edge/sessions/access"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/backoff"
	"hawser/proto/support/ticks"
)

const (
	// closeTimeout limits how long a round waits for the connections that it has closed.
	closeTimeout = 5 * time.Second
	// confirmTimeout limits a check of external NATS, and is the pause after one that has failed.
	confirmTimeout = time.Second
)

// fetchBackoff spaces the attempts to fetch the removals after an absence.
var fetchBackoff = backoff.Policy{First: 20 * time.Millisecond, Max: time.Second}

// absenceLoop fetches the removals of users and keys whenever the node waits for them, until ctx is done.
func (dr *Directory) absenceLoop(ctx context.Context) {
	defer dr.absence.Stop()
	for failures := 0; ; {
		var retry <-chan time.Time
		var ringChanged <-chan struct{}
		if round, isPending := dr.absence.Pending(); isPending {
			ringChanged = dr.deps.Member.Changed()
			if dr.isKnownToCallers() && dr.absence.Finish(round, dr.fetchMissed(ctx)) {
				dr.deps.System.ReleaseCommands()
				failures = 0
				continue
			}
			retry = time.After(fetchBackoff.Delay(failures))
			failures++
		}
		select {
		case <-ctx.Done():
			return
		case <-dr.absence.Due():
			failures = 0
		case <-ringChanged:
		case <-retry:
		}
	}
}

// isKnownToCallers reports whether later removals include this node. They skip a starting node until it is in the ring.
func (dr *Directory) isKnownToCallers() bool {
	isOther := func(n *clusterv1.Node) bool { return n.GetId() != dr.env.Node }
	isAlone := !slices.ContainsFunc(dr.deps.Member.View().State.GetNodes(), isOther)
	return dr.absence.HasServed() || isAlone || dr.deps.Member.Ready() == nil
}

// fetchMissed applies the removals that the reachable nodes know of. One node is enough if it is current.
// Otherwise, that node may have been absent together with this one, so a quorum is needed.
func (dr *Directory) fetchMissed(ctx context.Context) (sources absence.Sources) {
	var failed []string
	for _, node := range dr.absence.Heard() {
		if dr.deps.Member.View().Node(node) == nil || !dr.absence.Hears(node) {
			continue
		}
		standing, err := dr.fetchFrom(ctx, node)
		if err != nil {
			if !errors.Is(err, nodecall.ErrNotServed) { // which means that the node is starting or has stopped
				failed = append(failed, node)
			}
			continue
		}
		sources.Nodes = append(sources.Nodes, node)
		sources.HasServing = sources.HasServing || standing.IsServing
		if sources.HasCurrent = standing.IsCurrent; sources.HasCurrent || dr.absence.IsQuorum(sources.Nodes) {
			break
		}
	}
	sources.HasFailed = slices.ContainsFunc(failed, dr.absence.Hears)
	if len(sources.Nodes) > 0 {
		if dr.absence.Outage() > access.MaxAbsence {
			dr.access.ReconnectAll()
		}
		if !dr.absence.IsCatchingUp() && !dr.deps.Broker.Fabric().IsExternal() {
			return sources // the return of the lease begins another round, and the rest visits every channel and actor
		}
		if dr.absence.HasServed() { // a purge does not wait for an absent node
			dr.deps.Broker.Fabric().AssumeMissedPurges()
			dr.deps.System.DropCachedData(time.Now())
		}
		ctx, cancel := context.WithTimeout(ctx, closeTimeout)
		defer cancel()
		dr.deps.System.AwaitAllActors(ctx)
	}
	return sources
}

// fetchFrom applies the access lists and the keys of a node. It gives up as soon as that node is no longer heard.
func (dr *Directory) fetchFrom(ctx context.Context, node string) (access.Standing, error) {
	var watching sync.WaitGroup
	defer watching.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	watching.Go(func() {
		defer cancel()
		_ = ticks.Await(ctx, messaging.CheckInterval, func() bool { return !dr.absence.Hears(node) }) // or the fetch has ended
	})
	standing, err := dr.access.Fetch(ctx, dr.registry, node)
	if err != nil {
		return standing, err
	}
	return standing, dr.deps.FetchKeys(ctx, node)
}

// confirmExternal lets a node with external NATS serve while most other nodes have failed. It returns the time before
// which it must not be called again.
func (dr *Directory) confirmExternal(ctx context.Context) (pauseUntil time.Time) {
	f := dr.deps.Broker.Fabric()
	if !f.IsExternal() || !dr.absence.NeedsConfirmation() || dr.deps.Member.IsEvicted() {
		return time.Time{}
	}
	askedAt := time.Now()
	if f.CheckMajority(ctx, confirmTimeout) != nil {
		return time.Now().Add(confirmTimeout)
	}
	dr.absence.Confirm(askedAt)
	dr.deps.System.ReleaseCommands()
	return time.Time{}
}
