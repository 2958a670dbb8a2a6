package evacuate

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptrace"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"hawser/cluster/home"
	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/lateness"
	"hawser/proto/support/ticks"
)

// maxChecks limits the number of concurrent health checks, because every node checks
// all other nodes when NATS fails.
const maxChecks = 16

// lateCutOffs is the number of consecutive surveys that must find a late node cut off. Such a node may notice
// only after the timeout that a connection was accepted.
const lateCutOffs = 3

// surveyLoop periodically checks the other nodes while this node cannot deliver messages.
func (e *Evacuator) surveyLoop(ctx context.Context) {
	var last time.Time
	cutOffs := 0 // consecutive surveys that have found this node cut off
	for range ticks.Each(ctx, home.EvacuationStep) {
		isWaiting := e.waiting.Load()
		if !isWaiting && !e.failing.Load() || time.Since(last) < home.SurveyEvery {
			continue
		}
		last = time.Now()
		view, isLate := e.deps.View(), e.deps.IsLate()
		timeout := lateness.Extend(home.SurveyEvery, isLate)
		survey := home.NewSurvey(view, e.checkPeers(ctx, e.choosePeers(view, isWaiting), timeout))
		if cutOffs++; !survey.IsCutOff {
			cutOffs = 0
		}
		if isLate && isWaiting && cutOffs < lateCutOffs {
			survey.IsCutOff = false
		}
		e.mu.Lock()
		e.survey = survey
		e.mu.Unlock()
	}
}

// choosePeers returns the nodes to check: the core nodes, and a random sample of the others. A node that is
// waiting for its recovery checks only the core nodes, because the checks must not add to an overload.
func (e *Evacuator) choosePeers(view *ring.View, isWaiting bool) []*clusterv1.Node {
	var cores, clients []*clusterv1.Node
	nodes := view.State.GetNodes()
	for _, i := range rand.Perm(len(nodes)) {
		switch n := nodes[i]; {
		case n.GetId() == e.deps.Self:
		case !n.GetNatsClient():
			cores = append(cores, n)
		case !isWaiting:
			clients = append(clients, n)
		}
	}
	others := slices.Concat(cores, clients)
	return others[:min(len(others), maxChecks)]
}

// checkPeers checks the readiness of the given nodes.
func (e *Evacuator) checkPeers(ctx context.Context, others []*clusterv1.Node, timeout time.Duration) map[string]home.PeerState {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	results := make([]home.PeerState, len(others))
	var checks sync.WaitGroup
	for i := range results {
		checks.Go(func() { results[i] = checkReadiness(ctx, e.deps.Web, others[i].GetAdminUrl()) })
	}
	checks.Wait()
	states := make(map[string]home.PeerState, len(results))
	for i, state := range results {
		states[others[i].GetId()] = state
	}
	return states
}

// checkReadiness requests /readyz, which every release serves without a token.
func checkReadiness(ctx context.Context, web *http.Client, adminURL string) home.PeerState {
	var isAccepted atomic.Bool // an idle connection proves nothing, but a timeout closes it
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		ConnectDone: func(_, _ string, err error) { isAccepted.CompareAndSwap(false, err == nil) },
		GotConn:     func(c httptrace.GotConnInfo) { isAccepted.CompareAndSwap(false, !c.Reused) },
	})
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, strings.TrimSuffix(adminURL, "/")+"/readyz", nil)
	if err != nil || adminURL == "" {
		return home.PeerRefused
	}
	response, err := web.Do(request)
	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		return home.PeerRefused
	case err != nil && isAccepted.Load():
		return home.PeerStalled
	case err != nil:
		return home.PeerSilent
	}
	defer response.Body.Close()
	_, _ = io.Copy(io.Discard, io.LimitReader(response.Body, 4<<10)) // allows the connection to be reused
	if response.StatusCode == http.StatusOK {
		return home.PeerReady
	}
	return home.PeerUnready
}
