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

// pathHistoryReady is the admin path at which nodes ask each other whether history works.
const pathHistoryReady = "/readyz/history"

func (n *Node) newHistoryWatch() *host.History {
	return &host.History{Faults: n.fabric.HistoryFaults, Connected: func() bool { return n.fabric.Ready() == nil },
		Others: n.otherActiveNodes, Serves: n.askServesHistory}
}

// historyOutage returns why some channels with history are unavailable, or nil. The node stays
// ready in that case, unless another node can serve them: see works.
func (n *Node) historyOutage() error { return n.history.Outage() }

func (n *Node) otherActiveNodes() (ids []string) {
	for _, node := range n.member.View().State.GetNodes() {
		if node.GetId() != n.member.Self && node.GetState() == clusterv1.NodeState_NODE_STATE_ACTIVE {
			ids = append(ids, node.GetId())
		}
	}
	return ids
}

// serveHistoryReady responds with 200 if this node is ready and can use one of the streams in
// the query.
func (n *Node) serveHistoryReady(w http.ResponseWriter, r *http.Request) {
	err := n.Ready()
	if err == nil && !slices.ContainsFunc(r.URL.Query()["stream"], n.fabric.ServesHistory) {
		err = errors.New("node: none of the requested streams is known to work")
	}
	answer(w, err)
}

// askServesHistory implements watch.History.Serves.
func (n *Node) askServesHistory(ctx context.Context, node string, keys []string) bool {
	base := strings.TrimSuffix(n.member.View().Node(node).GetAdminUrl(), "/")
	status := n.getStatus(ctx, base+pathHistoryReady+"?"+url.Values{"stream": keys}.Encode())
	if status == http.StatusNotFound { // an older version, which becomes unready if it lacks history
		status = n.getStatus(ctx, base+"/readyz")
	}
	return status == http.StatusOK
}

// getStatus returns the status of a GET request to another node, or 0 if the request fails.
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
	_, _ = io.Copy(io.Discard, io.LimitReader(response.Body, 4096)) // allows reuse of the connection
	return response.StatusCode
}
