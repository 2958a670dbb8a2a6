package readiness

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"time"

	"hawser/cluster/ring"
	"hawser/cluster/rollout"
	"hawser/edge/node/messaging"
	"hawser/proto/support/ticks"
)

// AddRoutes implements component.RouteAdder. It adds these paths:
//
//	GET /livez           200 as long as the process responds
//	GET /readyz          200 if the node can deliver messages and is not draining, otherwise 503
//	GET /readyz?rollout  for Kubernetes: like /readyz, but 503 while no other pod may stop (see package rollout)
//	GET /readyz/replicas for other nodes: 200 if the node is ready and its stream replicas are up to date
//	GET /readyz/history  for other nodes: 200 if the node is ready and a given JetStream stream works
//	GET /drainz          503 while the node is draining, for load balancers that check only that
func (ck *Checker) AddRoutes(mux *http.ServeMux) {
	mux.HandleFunc("GET /livez", func(w http.ResponseWriter, _ *http.Request) { writeHealth(w, nil) })
	mux.HandleFunc("GET /readyz", ck.serveReady)
	mux.HandleFunc("GET "+rollout.Path, ck.serveReplicasReady)
	mux.HandleFunc("GET "+messaging.PathHistoryReady, ck.serveHistoryReady)
	mux.HandleFunc("GET /drainz", func(w http.ResponseWriter, _ *http.Request) { writeHealth(w, ck.deps.DrainErr()) })
}

// serveReady serves /readyz. The readiness probe of a pod uses a query parameter instead of its
// own path, so that the Helm chart also works with the images of older releases.
func (ck *Checker) serveReady(w http.ResponseWriter, r *http.Request) {
	err := ck.awaitReady(r.Context())
	if err == nil && r.URL.Query().Has("rollout") {
		err = ck.rollout.Err()
	}
	writeHealth(w, err)
}

// settlePoll is how often awaitReady checks the node.
const settlePoll = 5 * time.Millisecond

// awaitReady is like Ready, but waits for the new process to start after an in-place upgrade. The checks that
// arrived during the pause would otherwise fail, and load balancers would remove a healthy node.
func (ck *Checker) awaitReady(ctx context.Context) (err error) {
	_ = ticks.Await(ctx, settlePoll, func() bool {
		err = ck.Ready()
		return err == nil || time.Now().After(ck.deps.SettlesBy) || ck.deps.DrainErr() != nil
	})
	return err
}

// serveReplicasReady serves rollout.Path.
func (ck *Checker) serveReplicasReady(w http.ResponseWriter, _ *http.Request) {
	err := ck.Ready()
	if err == nil {
		err = ck.deps.Broker.Fabric().Role().ReplicasCurrent()
	}
	w.Header().Set(rollout.RevisionHeader, ck.deps.PodRevision)
	writeHealth(w, err)
}

func (ck *Checker) rolloutPeers() (peers []rollout.Peer) {
	for _, node := range ck.deps.Member.View().State.GetNodes() {
		if node.GetId() != ck.env.Node {
			peers = append(peers, rollout.Peer{ID: node.GetId(), AdminURL: node.GetAdminUrl(), Down: !ring.IsUp(node)})
		}
	}
	return peers
}

// serveHistoryReady responds with status 200 if this node is ready and can use at least one
// of the JetStream streams listed in the query string.
func (ck *Checker) serveHistoryReady(w http.ResponseWriter, r *http.Request) {
	err := ck.Ready()
	if err == nil && !slices.ContainsFunc(r.URL.Query()["stream"], ck.deps.Broker.Fabric().ServesHistory) {
		err = errors.New("node: cannot confirm that any of the requested JetStream streams is available")
	}
	writeHealth(w, err)
}

// writeHealth writes the response to a health check: {"status":"ok"} if err is nil, and
// otherwise status 503 with the reason.
func writeHealth(w http.ResponseWriter, err error) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	body := map[string]string{"status": "ok"}
	if err != nil {
		body = map[string]string{"status": "failing", "reason": err.Error()}
		w.WriteHeader(http.StatusServiceUnavailable)
	}
	json.NewEncoder(w).Encode(body)
}
