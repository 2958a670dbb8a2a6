package registry

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"hawser/cluster/fabric/status"
	"hawser/cluster/membership"
	"hawser/cluster/nodecall"
	"hawser/cluster/ring"
	"hawser/proto/support/ticks"
)

const (
	// maxQueuedRequests limits the number of requests from other nodes that are waiting for
	// Run. maxConcurrentChanges limits the number of changes in progress. See
	// subscribeTopic for what happens at these limits.
	maxQueuedRequests    = 16
	maxConcurrentChanges = 256
	// requestTimeout limits the wait for responses from other nodes.
	requestTimeout = 3 * time.Second
	// silenceCheckInterval is how often a pending request checks whether its target node is
	// still sending peer heartbeats.
	silenceCheckInterval = 400 * time.Millisecond
	// pauseRetryInterval is how often a request is repeated while its target node is being upgraded.
	pauseRetryInterval = 50 * time.Millisecond
	// maxParallelRequests is the number of nodes that are queried at the same time.
	maxParallelRequests = 16
)

// sessionNodeIDs returns the IDs of the nodes that may host sessions, starting with this node.
func (r *Registry) sessionNodeIDs() []string {
	ids := []string{r.Node}
	for _, n := range r.View().State.GetNodes() {
		if !membership.HasGone(n) && n.GetId() != r.Node {
			ids = append(ids, n.GetId())
		}
	}
	return ids
}

// requestAll sends a request to the given nodes in parallel. It returns the responses by
// node ID, and the sorted IDs of the nodes that did not respond.
func requestAll[Q, A any](
	ctx context.Context,
	r *Registry,
	nodes []string,
	m nodecall.Method[Q, A],
	request Q,
) (answers map[string]A, silent []string) {
	answers, failures := callAll(ctx, r, nodes, m, request)
	return answers, slices.Sorted(maps.Keys(failures))
}

// callAll is like requestAll, but returns the error of each node that did not respond.
func callAll[Q, A any](
	ctx context.Context,
	r *Registry,
	nodes []string,
	m nodecall.Method[Q, A],
	request Q,
) (answers map[string]A, failures map[string]error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	return nodecall.All(nodes, maxParallelRequests, func(node string) (A, error) {
		return m.Call(ctx, r.request, node, request)
	})
}

// request is a nodecall.Transport that also reaches the local node.
func (r *Registry) request(ctx context.Context, node, name string, request []byte) ([]byte, error) {
	if node == r.Node {
		return r.runHandler(r.handlers[name], request)
	}
	return r.requestRemote(ctx, node, name, request)
}

// requestRemote sends a request to another node. It stops waiting if that node's peer heartbeats
// have stopped and no other node hears it. This check is needed because a failed node can stay in the placement ring
// for a long time, for example while the ring is frozen. If the node is being upgraded in
// place, requestRemote repeats the request until the node responds or ctx is done.
func (r *Registry) requestRemote(ctx context.Context, node, name string, request []byte) ([]byte, error) {
	var watching sync.WaitGroup
	defer watching.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if r.IsSilent != nil {
		watching.Go(func() {
			for ticks.Sleep(ctx, silenceCheckInterval) {
				if r.IsSilent(node) && r.Fabric.Detour(node) == "" {
					cancel()
				}
			}
		})
	}
	for {
		wasPaused := ring.IsPaused(r.View().Node(node), time.Now())
		response, err := r.send(ctx, node, name, request)
		failedDuringPause := err != nil && wasPaused
		if string(response) != pausedResponse && !failedDuringPause {
			return response, err
		}
		if !ticks.Sleep(ctx, pauseRetryInterval) {
			return nil, fmt.Errorf("registry: node %s is being upgraded", node)
		}
	}
}

// CheckResponses returns a temporary error if any node did not respond, because the result may be
// missing that node's sessions.
func (r *Registry) CheckResponses(unanswered []string) error {
	if len(unanswered) == 0 {
		return nil
	}
	message := "no response from " + strings.Join(unanswered, ", ") +
		", which may host matching sessions; retry the request"
	return &status.Error{Code: status.CodeUnavailable, Message: message, Temporary: true}
}
