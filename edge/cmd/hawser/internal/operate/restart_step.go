package operate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"hawser/cluster/admin/adminclient"
	"hawser/cluster/admin/api"
)

// restartNext restarts the first of the given nodes, together with the rest of its batch, and waits
// until the cluster is healthy again. It sets x.batch.
func (x *restart) restartNext(ctx context.Context, state *clusterReport, left []string) (err error) {
	x.batch = left[:1]
	if x.inPlace, err = x.canUpgrade(ctx, left[0]); err != nil { // the answer can change once older nodes have been restarted
		return err
	}
	if state.node(left[0]) == nil {
		return errors.New("the node is no longer a cluster member")
	}
	batch, err := x.chooseBatch(ctx, state, left)
	if err != nil {
		return err
	}
	x.batch = idsOf(batch)
	if err := x.check(state, x.batch...); err != nil {
		return err
	}
	x.rollingBack = state.hasReleaseJitter(left[0])
	x.streams = !isClientNode(batch[0]) && state.Cluster.NATS != nil && slices.ContainsFunc(state.Cluster.NATS.Streams, func(s api.NATSStream) bool {
		return s.Replicas > 1 || len(s.Copies) > 1
	})
	if x.inPlace {
		return x.upgradeBatch(ctx, batch)
	}
	x.drained = true
	return x.drainAndRestart(ctx, state, batch)
}

// chooseBatch returns the next batch. It omits the nodes that cannot be restarted in the same way as the first one.
func (x *restart) chooseBatch(ctx context.Context, state *clusterReport, left []string) ([]api.Node, error) {
	batch := []api.Node{*state.node(left[0])}
	for _, id := range x.limits.nextBatch(state, left)[1:] {
		inPlace, err := x.canUpgrade(ctx, id)
		if err != nil {
			return nil, err
		}
		if inPlace == x.inPlace && state.hasReleaseJitter(id) == state.hasReleaseJitter(left[0]) {
			batch = append(batch, *state.node(id))
		}
	}
	return batch, nil
}

func idsOf(nodes []api.Node) (ids []string) {
	for _, n := range nodes {
		ids = append(ids, n.ID)
	}
	return ids
}

// drainAndRestart drains a batch, restarts its processes and waits until the cluster is healthy.
func (x *restart) drainAndRestart(ctx context.Context, state *clusterReport, batch []api.Node) error {
	began := time.Now()
	// The cluster refuses to drain the last node that still accepts sessions. Such a node
	// is restarted without a drain, so its clients are disconnected when it stops.
	drains := slices.ContainsFunc(state.Nodes.Nodes, func(n api.Node) bool { return !slices.Contains(x.batch, n.ID) && acceptsSessions(n) })
	if !drains && !x.force {
		return errors.New("no other node can take over the sessions; use --force to restart the node and disconnect its clients")
	}
	if batch[0].Leader && len(state.Nodes.Nodes) > 1 {
		_ = x.remote.Call(ctx, func(ctx context.Context, c *adminclient.Client) error { // if this fails, the node still transfers leadership when it stops
			_, err := c.TransferLeadership(ctx, "")
			return err
		})
	}
	if drains {
		if err := x.drain(ctx, batch); err != nil {
			return err
		}
	}
	if err := runForEach(batch, func(_ int, n api.Node) error { return x.requestRestart(ctx, n) }); err != nil {
		return err
	}
	state, err := x.awaitRestart(ctx, batch)
	if err != nil {
		return err
	}
	for _, n := range batch {
		fmt.Fprintf(x.w, "%s restarted in %v: %s\n", n.ID, time.Since(began).Round(time.Second), versionChange(n.Program, state.node(n.ID).Program))
	}
	return nil
}

// drain moves all sessions off a batch.
func (x *restart) drain(ctx context.Context, batch []api.Node) error {
	err := runForEach(batch, func(_ int, n api.Node) error {
		return x.remote.Call(ctx, func(ctx context.Context, c *adminclient.Client) error {
			_, err := c.StartDrain(ctx, n.ID, api.StartDrain{Reason: restartNote})
			return err
		})
	})
	if err != nil {
		return err
	}
	err = runForEach(batch, func(_ int, n api.Node) error { return (&drainWatcher{remote: x.remote, w: x.w, id: n.ID}).run(ctx) })
	if err != nil {
		return err
	}
	// The drain has moved clients to the nodes that were already restarted, so check
	// again whether those nodes cause jitter in round-trip times.
	state, err := fetchClusterReport(ctx, x.remote)
	if err != nil {
		return err
	}
	if err := x.check(state, x.batch...); errors.Is(err, errJitters) {
		return err
	}
	return nil
}

// awaitRestart waits until all nodes of a batch are running as new processes and the
// cluster is healthy. It returns the cluster's state at that time.
func (x *restart) awaitRestart(ctx context.Context, batch []api.Node) (*clusterReport, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, x.wait, fmt.Errorf("the node did not become ready within %v; check its log with journalctl -u hawser", x.wait))
	defer cancel()
	ticker := time.NewTicker(pollInterval)
	defer ticker.Stop()
	var healthySince time.Time // when the cluster became healthy; zero while it is unhealthy
	settlesBy := time.Now().Add(min(settleGrace, x.wait/2))
	for {
		state, pending, why := x.pollBatch(ctx, batch)
		if errors.Is(why, errJitters) {
			return nil, why
		}
		switch {
		case why != nil:
			healthySince = time.Time{}
		case healthySince.IsZero():
			healthySince = time.Now()
		}
		if why == nil && (!x.streams || time.Since(healthySince) >= replicaSettleTime) {
			return state, nil
		}
		if why == nil {
			why = fmt.Errorf("the node is ready; monitoring the stream replicas for %v", replicaSettleTime)
		}
		if errors.As(why, new(unsettledError)) && time.Now().Before(settlesBy) {
			why = errors.New("the cluster is settling after the restart")
		}
		if line := strings.Join(pending, ", ") + ": waiting: " + why.Error(); ctx.Err() == nil && line != x.lastLine {
			x.lastLine = line
			fmt.Fprintln(x.w, line)
		}
		select {
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		case <-ticker.C:
		}
	}
}

// unsettledError is a problem of the cluster that a restart can cause for a short time. It is printed
// only if it outlasts settleGrace.
type unsettledError struct{ error }

func (e unsettledError) Unwrap() error { return e.error }

// pollBatch returns the cluster's state. Until the restart of the batch is complete, it also
// returns an error that describes what is still pending, and the nodes that the error concerns.
func (x *restart) pollBatch(ctx context.Context, batch []api.Node) (state *clusterReport, pending []string, why error) {
	state, err := fetchClusterReport(ctx, x.remote)
	if err != nil {
		return nil, x.batch, unsettledError{errors.New("the cluster is not responding")}
	}
	var old, unready []string
	for _, before := range batch {
		switch n := state.node(before.ID); {
		case n == nil || n.Incarnation == before.Incarnation && !x.inPlace:
			old = append(old, before.ID)
		case n.State != "active" || n.PausedSince != nil || n.Status == nil || !n.Status.Ready:
			unready = append(unready, before.ID)
		}
	}
	if len(old) > 0 {
		return state, old, errors.New("the process has not restarted yet")
	}
	x.restarted = true
	if len(unready) > 0 {
		return state, unready, errors.New("the node is not ready yet")
	}
	if err := x.check(state); err != nil {
		return state, x.batch, unsettledError{err}
	}
	return state, x.batch, nil
}
