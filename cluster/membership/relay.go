package membership

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"time"

	"hawser/cluster/nodecall"
	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
)

// One broken link must not block a change of the settings or of a tenant, because that would also block
// the revocation of a key. These calls are therefore relayed by a third node when the link is broken.

const (
	// relaySuffix completes the path of a relayed call. Its request is the ID of the target, a newline and
	// the request for the target.
	relaySuffix = "/relay"
	// linkTimeout is how long a node waits for a probe before it avoids a link.
	linkTimeout = time.Second
)

// Intermediary returns "" if the link to a node works, or if the node has stopped. Otherwise, it returns a third node.
func (m *Member) Intermediary(ctx context.Context, node string) string {
	view := m.View()
	others := slices.DeleteFunc(slices.Concat(ring.CoreNodes(view.State), view.State.GetNodes()),
		func(n *clusterv1.Node) bool {
			return n.GetId() == m.Self || n.GetId() == node || !ring.IsUp(n) || ring.IsPaused(n, time.Now())
		})
	if len(others) == 0 || !ring.IsUp(view.Node(node)) {
		return ""
	}
	if err := m.probe(ctx, node, linkTimeout); err == nil || isRefused(err) {
		return ""
	}
	return others[0].GetId()
}

// HandleRelayedCalls is like HandleCallsFrom, but also lets this node relay the call between two other
// nodes. The handler sees the relaying node as the caller, so it must grant every member the same rights.
func (m *Member) HandleRelayedCalls(
	path string,
	handle func(ctx context.Context, caller string, request []byte) ([]byte, error),
) {
	m.HandleCallsFrom(path, handle)
	m.HandleCallsFrom(path+relaySuffix, func(ctx context.Context, _ string, body []byte) ([]byte, error) {
		node, request, _ := bytes.Cut(body, []byte("\n"))
		if m.View().Node(string(node)) == nil {
			return nil, errors.New("the target of the call is not a member of the cluster")
		}
		return m.CallPeer(ctx, string(node), path, request)
	})
}

// CallOrRelay is like CallPeer for a route that was added with HandleRelayedCalls. It avoids a broken link.
func (m *Member) CallOrRelay(ctx context.Context, node, path string, request []byte) ([]byte, error) {
	if via := m.Intermediary(ctx, node); via != "" {
		response, err := m.CallPeer(ctx, via, path+relaySuffix, slices.Concat([]byte(node+"\n"), request))
		if !errors.Is(err, nodecall.ErrNotServed) { // a starting node does not relay yet
			return response, err
		}
	}
	return m.CallPeer(ctx, node, path, request)
}
