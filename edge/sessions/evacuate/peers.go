package evacuate

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"hawser/cluster/home"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/ticks"
)

// maxChecks limits the number of concurrent health checks, because every node checks
// all other nodes when NATS fails.
const maxChecks = 16

// surveyLoop periodically checks the other nodes while this node cannot deliver messages.
func (e *Evacuator) surveyLoop(ctx context.Context) {
	var last time.Time
	for range ticks.Each(ctx, home.EvacuationStep) {
		if !e.failing.Load() || time.Since(last) < home.SurveyEvery {
			continue
		}
		last = time.Now()
		view := e.deps.View()
		survey := home.NewSurvey(view, e.checkPeers(ctx, view.State.GetNodes()))
		e.mu.Lock()
		e.survey = survey
		e.mu.Unlock()
	}
}

// checkPeers checks the readiness of the other nodes. In a large cluster, it checks a
// random sample.
func (e *Evacuator) checkPeers(ctx context.Context, nodes []*clusterv1.Node) map[string]home.PeerState {
	ctx, cancel := context.WithTimeout(ctx, home.SurveyEvery)
	defer cancel()
	others := slices.DeleteFunc(slices.Clone(nodes), func(n *clusterv1.Node) bool { return n.GetId() == e.deps.Self })
	rand.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
	results := make([]home.PeerState, min(len(others), maxChecks))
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
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, strings.TrimSuffix(adminURL, "/")+"/readyz", nil)
	if err != nil || adminURL == "" {
		return home.PeerRefused
	}
	response, err := web.Do(request)
	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		return home.PeerRefused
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
