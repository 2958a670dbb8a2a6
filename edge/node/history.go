package node

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"hawser/edge/observe/host"
	clusterv1 "hawser/proto/cluster/v1"
)

// pathHistoryReady is the admin path that nodes use to check whether history works on
// another node.
const pathHistoryReady = "/readyz/history"

func (n *Node) newHistoryMonitor() *host.History {
	return &host.History{Faults: n.fabric.HistoryFaults, Connected: func() bool { return n.fabric.Ready() == nil },
		Others: n.otherActiveNodes, Serves: n.peerServesHistory}
}

// historyOutage returns an error if history is unavailable for some channels. The node
// stays ready during such an outage unless another node can serve the affected channels
// (see brokerErr).
func (n *Node) historyOutage() error { return n.history.Outage() }

func (n *Node) otherActiveNodes() (ids []string) {
	for _, node := range n.member.View().State.GetNodes() {
		if node.GetId() != n.member.Self && node.GetState() == clusterv1.NodeState_NODE_STATE_ACTIVE {
			ids = append(ids, node.GetId())
		}
	}
	return ids
}

// serveHistoryReady responds with status 200 if this node is ready and can use at least one
// of the JetStream streams listed in the query string.
func (n *Node) serveHistoryReady(w http.ResponseWriter, r *http.Request) {
	err := n.Ready()
	if err == nil && !slices.ContainsFunc(r.URL.Query()["stream"], n.fabric.ServesHistory) {
		err = errors.New("node: cannot confirm that any of the requested JetStream streams is available")
	}
	writeHealth(w, err)
}

// peerServesHistory implements host.History.Serves.
func (n *Node) peerServesHistory(ctx context.Context, node string, keys []string) bool {
	base := strings.TrimSuffix(n.member.View().Node(node).GetAdminUrl(), "/")
	status := n.getStatus(ctx, base+pathHistoryReady+"?"+url.Values{"stream": keys}.Encode())
	if status == http.StatusNotFound { // older releases lack this endpoint, but their /readyz fails if history is unavailable
		status = n.getStatus(ctx, base+"/readyz")
	}
	return status == http.StatusOK
}

// getStatus returns the HTTP status of a GET request to another node, or 0 if the request
// fails.
func (n *Node) getStatus(ctx context.Context, address string) int {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return 0
	}
	response, err := n.web.Do(request)
	if err != nil {
		return 0
	}
	defer response.Body.Close()
	_, _ = io.Copy(io.Discard, io.LimitReader(response.Body, 4096)) // allows the connection to be reused
	return response.StatusCode
}
