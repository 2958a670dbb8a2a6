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
	"hawser/cluster/membership"
	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/ticks"
)

const (
	// maxChecks limits the number of concurrent health checks, because every node checks
	// all other nodes when NATS fails.
	maxChecks = 16
	// relayProbeTimeout is how long a node may take to respond to a probe. If the probe
	// times out, the connections that are relayed to that node are closed.
	relayProbeTimeout = 3 * time.Second
)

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

// relayLoop disconnects relayed clients whose home node is unreachable because of a network
// partition. The home node cannot ask these clients to move, so they would otherwise detect
// the failure only after a ping timeout.
func (e *Evacuator) relayLoop(ctx context.Context) {
	for range ticks.Each(ctx, home.SurveyEvery) {
		view := e.deps.View()
		suspects := slices.DeleteFunc(e.deps.RelayHomes(), func(node string) bool {
			return view.Node(node) == nil || ring.IsPaused(view.Node(node), time.Now()) || !e.failing.Load() && !membership.HasGone(view.Node(node))
		})
		for batch := range slices.Chunk(suspects, maxChecks) {
			var checks sync.WaitGroup
			for _, node := range batch {
				checks.Go(func() { e.checkRelay(ctx, view.Node(node)) })
			}
			checks.Wait()
		}
	}
}

func (e *Evacuator) checkRelay(ctx context.Context, node *clusterv1.Node) {
	probing, cancel := context.WithTimeout(ctx, relayProbeTimeout)
	defer cancel()
	if err := e.deps.Probe(probing, node.GetId(), node.GetPeerAddr()); err != nil && ctx.Err() == nil {
		e.deps.Log.Info("closing connections that are relayed to an unreachable node", "node", e.deps.Self, "peer", node.GetId(), "err", err)
		e.deps.CloseRelays(node.GetId())
	}
}
