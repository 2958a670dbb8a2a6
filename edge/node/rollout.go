package node

import (
	"context"
	"net/http"

	"hawser/cluster/ring"
	"hawser/cluster/rollout"
)

// RunsInPod declares that the node runs in a pod of a Kubernetes StatefulSet, and gives the revision
// of that pod. It must be called before Run.
func (n *Node) RunsInPod(revision string) { n.podRevision = revision }

func (n *Node) startRolloutGate(ctx context.Context) {
	if n.podRevision != "" {
		n.rollout = rollout.NewGate(rollout.Deps{Self: n.member.Self, Revision: n.podRevision, Ready: n.Ready, Current: n.fabric.ReplicasCurrent,
			Peers: n.rolloutPeers, Web: n.web, Log: n.conditions})
		n.loops.Go(func() { n.rollout.Run(ctx) })
	}
}

func (n *Node) rolloutPeers() (peers []rollout.Peer) {
	for _, node := range n.member.View().State.GetNodes() {
		if node.GetId() != n.member.Self {
			peers = append(peers, rollout.Peer{ID: node.GetId(), AdminURL: node.GetAdminUrl(), Down: !ring.IsUp(node)})
		}
	}
	return peers
}

// serveReady serves /readyz. The readiness probe of a pod uses a query parameter instead of its
// own path, so that the Helm chart also works with older releases.
func (n *Node) serveReady(w http.ResponseWriter, r *http.Request) {
	err := n.Ready()
	if err == nil && r.URL.Query().Has("rollout") {
		err = n.rollout.Err()
	}
	writeHealth(w, err)
}

// serveReplicasReady serves rollout.Path.
func (n *Node) serveReplicasReady(w http.ResponseWriter, _ *http.Request) {
	err := n.Ready()
	if err == nil {
		err = n.fabric.ReplicasCurrent()
	}
	w.Header().Set(rollout.RevisionHeader, n.podRevision)
	writeHealth(w, err)
}
