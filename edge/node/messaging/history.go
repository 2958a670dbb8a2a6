package messaging

import (
	"context"
	"io"
	"net/http"
	"net/url"
	"strings"

	"hawser/edge/node/clustering"
	"hawser/edge/observe/host"
)

// PathHistoryReady is the admin path that nodes use to check whether history works on
// another node.
// They do not ask through NATS, because NATS itself may be partitioned.
const PathHistoryReady = "/readyz/history"

func (br *Broker) newHistoryMonitor() *host.History {
	return &host.History{
		Faults:    br.fabric.HistoryFaults,
		Connected: func() bool { return br.fabric.Ready() == nil },
		Others:    func() []string { return clustering.OtherActiveNodes(br.deps.Member()) },
		Serves:    br.peerServesHistory,
	}
}

// HistoryOutage returns an error if history is unavailable for some channels. The node
// stays ready during such an outage unless another node can serve the affected channels
// (see Err).
func (br *Broker) HistoryOutage() error { return br.history.Outage() }

// peerServesHistory implements host.History.Serves.
func (br *Broker) peerServesHistory(ctx context.Context, node string, keys []string) bool {
	base := strings.TrimSuffix(br.deps.Member().View().Node(node).GetAdminUrl(), "/")
	return br.getStatus(ctx, base+PathHistoryReady+"?"+url.Values{"stream": keys}.Encode()) == http.StatusOK
}

// getStatus returns the HTTP status of a GET request to another node, or 0 if the request
// fails.
func (br *Broker) getStatus(ctx context.Context, address string) int {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return 0
	}
	response, err := br.deps.Web.Do(request)
	if err != nil {
		return 0
	}
	defer response.Body.Close()
	_, _ = io.Copy(io.Discard, io.LimitReader(response.Body, 4096)) // allows the connection to be reused
	return response.StatusCode
}
