package settings

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"syscall"
	"time"

	"hawser/cluster/admin/api"
	"hawser/cluster/nodecall"
	"hawser/cluster/ring"
	"hawser/cluster/settings"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/ticks"
)

type (
	request = *clusterv1.TenantsCopy // the position and the hash of the leader's records
	report  = *clusterv1.SettingsReport
	method  = nodecall.Method[request, report]
	handler = func(ctx context.Context, caller string, request []byte) ([]byte, error)
)

// Calls on the peer port.
var (
	statusCall = nodecall.Proto[request, report]("/settings/status") // the request is empty
	checkCall  = nodecall.Proto[request, report]("/settings/check")  // the request also has the proposed records
	awaitCall  = nodecall.Proto[request, report]("/settings/await")
)

const (
	statusTimeout = 2 * time.Second
	// stepTimeout limits the validation and the wait for the nodes. It covers the eviction of a failed
	// node, the pause of an upgrade and the compilation of filter modules.
	stepTimeout = 45 * time.Second
	// settleTimeout is shorter, so that a node can report what it is waiting for.
	settleTimeout = 30 * time.Second
	maxParallel   = 64
)

func (s *Service) handlers() map[string]handler {
	adapt := func(m method, serve func(context.Context, string, request) (report, error)) handler {
		return func(ctx context.Context, caller string, data []byte) ([]byte, error) {
			return m.Serve(data, func(r request) (report, error) {
				response, err := serve(ctx, caller, r)
				if err == nil {
					response.Problem = strings.ToValidUTF8(strings.ReplaceAll(response.Problem, "\n", "; "), "?")
				}
				return response, err
			})
		}
	}
	return map[string]handler{
		statusCall.Name: adapt(statusCall, s.serveStatus),
		checkCall.Name:  adapt(checkCall, s.serveCheck),
		awaitCall.Name:  adapt(awaitCall, s.serveAwait),
	}
}

// transport is a nodecall.Transport that can also call this node.
func (s *Service) transport(ctx context.Context, node, name string, data []byte) ([]byte, error) {
	if node == s.env.Node {
		return s.handlers()[name](ctx, node, data)
	}
	return s.deps.Member.CallOrRelay(ctx, node, name, data)
}

func (s *Service) serveStatus(context.Context, string, request) (report, error) {
	return s.reportWith(s.deps.Store.Ready()), nil
}

func (s *Service) reportWith(problem error) report {
	c := s.deps.Store.current.Load().asked
	r := &clusterv1.SettingsReport{Version: c.Version, Ignored: c.Ignored}
	if problem != nil {
		r.Problem = strings.TrimPrefix(problem.Error(), "node: ")
	}
	return r
}

// historyAt returns the versions once the node's copy has caught up with the leader's.
func (s *Service) historyAt(ctx context.Context, leader string, r request) (settings.History, error) {
	if err := s.feed.CatchUp(ctx, r, leader); err != nil {
		return settings.History{}, err
	}
	return settings.Read(s.feed.Records())
}

func (s *Service) serveCheck(ctx context.Context, leader string, r request) (report, error) {
	h, err := s.historyAt(ctx, leader, r)
	if err == nil {
		h, err = h.With(r.GetTenants())
	}
	if err != nil {
		return nil, err
	}
	if s.deps.IsLeaving() {
		return nil, errors.New("the node is being upgraded")
	}
	result := make(chan report, 1)
	select {
	case s.jobs <- func() { result <- s.check(h) }:
		return <-result, nil
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

func (s *Service) serveAwait(ctx context.Context, leader string, r request) (report, error) {
	h, err := s.historyAt(ctx, leader, r)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	isApplied := func() bool { return s.deps.Store.Current().Version >= h.Current().Number }
	isDone := func() bool { return isApplied() || s.deps.IsLeaving() }
	if err := ticks.Await(ctx, pollInterval, isDone); err != nil || !isApplied() {
		if failure := s.failure.Load(); failure != nil {
			return s.reportWith(*failure), nil
		}
		return nil, errors.New("the node has not applied the version yet")
	}
	if !s.env.Life.HasStarted() {
		return nil, errors.New("the node is starting")
	}
	return s.reportWith(s.deps.Components.AwaitSettled(ctx)), nil
}

// errAway is the result for a node that is not running, or that the cluster has evicted.
var errAway = errors.New("the node is stopped or unreachable")

// inquire asks each node once which version it uses.
func (s *Service) inquire(ctx context.Context) (all []api.NodeSettings) {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	view := s.deps.Member.View()
	ids := ring.NodeIDs(view, view)
	reports, failures := nodecall.All(ids, maxParallel, func(id string) (report, error) {
		if !ring.IsUp(view.Node(id)) && id != s.env.Node {
			return nil, errAway
		}
		return statusCall.Call(ctx, s.transport, id, nil)
	})
	for _, id := range ids {
		n := api.NodeSettings{
			Node:    id,
			Version: reports[id].GetVersion(),
			Problem: reports[id].GetProblem(),
			Ignored: reports[id].GetIgnored(),
		}
		if err := failures[id]; err != nil {
			n.Problem = err.Error()
		}
		all = append(all, n)
	}
	return all
}

// responses holds the result of a call to all nodes. The lists are sorted by node.
type responses struct {
	reports  map[string]report
	accepted []string
	away     []string
	failed   []api.NodeSettings // these nodes reported a problem, or are running and did not respond
}

// callAll calls every node until it responds or is known to be away.
func (s *Service) callAll(ctx context.Context, state *clusterv1.State, m method, r request) (all responses) {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	var ids []string
	for _, n := range state.GetNodes() {
		ids = append(ids, n.GetId())
	}
	reports, failures := nodecall.All(ids, maxParallel, func(id string) (report, error) {
		return s.callUntilAway(ctx, id, m, r)
	})
	all.reports = reports
	for _, id := range ids {
		switch err := failures[id]; {
		case errors.Is(err, errAway):
			all.away = append(all.away, id)
		case err != nil:
			all.failed = append(all.failed, api.NodeSettings{
				Node:    id,
				Problem: fmt.Sprintf("no response within %v: %v", stepTimeout, err),
			})
		case reports[id].GetProblem() != "":
			all.failed = append(all.failed, api.NodeSettings{
				Node:    id,
				Version: reports[id].GetVersion(),
				Problem: reports[id].GetProblem(),
			})
		default:
			all.accepted = append(all.accepted, id)
		}
	}
	return all
}

func (s *Service) callUntilAway(ctx context.Context, id string, m method, r request) (report, error) {
	record := func() *clusterv1.Node { return s.deps.Member.View().Node(id) }
	ctx, cancel := context.WithCancelCause(ctx)
	var watching sync.WaitGroup
	defer watching.Wait()
	defer cancel(nil)
	watching.Go(func() {
		// An evicted node may still be running, for example without NATS, so it gets time to respond.
		if !ticks.Sleep(ctx, retryDelay) {
			return
		}
		isAway := func() bool { return id != s.env.Node && !ring.IsUp(record()) }
		if err := ticks.Await(ctx, 5*pollInterval, isAway); err == nil {
			cancel(errAway)
		}
	})
	for {
		response, err := m.Call(ctx, s.transport, id, r)
		switch {
		case err == nil:
			return response, nil
		case errors.Is(err, syscall.ECONNREFUSED) && !ring.IsPaused(record(), time.Now()):
			return nil, errAway // an upgrade also closes the port, but the node then continues to serve
		case ticks.Sleep(ctx, 5*pollInterval):
		case context.Cause(ctx) == errAway:
			return nil, errAway
		default:
			return nil, err
		}
	}
}
