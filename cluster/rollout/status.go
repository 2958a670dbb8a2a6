package rollout

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"hawser/proto/support/ticks"
)

const (
	// Path is the admin path that responds with status 200 if the node is ready and its stream
	// replicas are up to date.
	Path = "/readyz/replicas"
	// RevisionHeader is the response header of Path that holds the revision of the node's pod.
	RevisionHeader = "Hawser-Revision"

	readyPath      = "/readyz"
	requestTimeout = 2 * time.Second
	maxRequests    = 32 // concurrent requests to other nodes
	// minOutage is how long an outage must last before CheckFirstStop allows a rollout. A busy node
	// can miss a request, and all nodes can be unready for some seconds after one of them has failed.
	minOutage = 20 * time.Second
)

// Peer is a node whose health matters for a rollout.
type Peer struct {
	ID       string
	AdminURL string
	Down     bool // whether the cluster knows that the node is not running
}

// status is a node's response to a health request.
type status struct {
	Peer
	responds bool
	revision string
	err      error // nil if the response has status 200
}

func fetchStatus(ctx context.Context, web *http.Client, p Peer, path string) status {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, strings.TrimSuffix(p.AdminURL, "/")+path, nil)
	var response *http.Response
	if err == nil {
		response, err = web.Do(request)
	}
	if err != nil {
		return status{Peer: p, err: fmt.Errorf("%s does not respond: %w", p.ID, err)}
	}
	defer response.Body.Close()
	s := status{Peer: p, responds: true, revision: response.Header.Get(RevisionHeader)}
	switch response.StatusCode {
	case http.StatusOK:
	default:
		var health struct{ Reason string }
		body, _ := io.ReadAll(io.LimitReader(response.Body, 4096))
		_ = json.Unmarshal(body, &health) // without a reason, the HTTP status is reported
		s.err = fmt.Errorf("%s is not ready: %q", p.ID, cmp.Or(health.Reason, response.Status))
	}
	return s
}

func fetchAll(ctx context.Context, web *http.Client, peers []Peer, path string) []status {
	return askAll(peers, func(p Peer) status { return fetchStatus(ctx, web, p, path) })
}

// askAll calls ask for the peers concurrently, and returns the results in their order.
func askAll[T any](peers []Peer, ask func(Peer) T) []T {
	all, slots := make([]T, len(peers)), make(chan struct{}, maxRequests)
	var requests sync.WaitGroup
	for i, p := range peers {
		slots <- struct{}{}
		requests.Go(func() {
			all[i] = ask(p)
			<-slots
		})
	}
	requests.Wait()
	return all
}

// checkOthers returns an error if the node with the given ID must not stop because of another node.
func checkOthers(id string, others []status) error {
	for _, s := range others {
		if s.err != nil {
			return fmt.Errorf("the cluster cannot spare %s, because %w", id, s.err)
		}
	}
	return nil
}

// CheckFirstStop returns an error if a rollout must not start, because the cluster cannot spare
// the last of the given pods. A rollout may start if that pod is not running or if no pod is ready,
// because it cannot cause an outage then, and may be the repair. That state must last for minOutage.
// No rollout may start while a pod runs an outdated release.
func CheckFirstStop(ctx context.Context, web *http.Client, pods []Peer) error {
	if len(pods) == 0 {
		return errors.New("no pods were given")
	}
	if err := checkReleases(ctx, web, pods); err != nil {
		return err
	}
	last, began := len(pods)-1, time.Now()
	for range ticks.Each(ctx, checkInterval) {
		err := checkOthers(pods[last].ID, fetchAll(ctx, web, pods[:last], Path))
		if err == nil {
			return nil
		}
		// A pod whose replicas are behind, for example during an election, still serves its clients.
		all := fetchAll(ctx, web, pods, readyPath)
		if all[last].responds && slices.ContainsFunc(all, func(s status) bool { return s.err == nil }) {
			return err
		}
		if time.Since(began) >= minOutage {
			break
		}
	}
	return ctx.Err()
}
