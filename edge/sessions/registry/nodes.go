package registry

import (
	"context"

	clusterv1 "hawser/proto/cluster/v1"
)

// CountConnections returns the number of client connections on each node, by node ID. It returns an
// error if a node does not respond.
func (r *Registry) CountConnections(ctx context.Context) (map[string]uint64, error) {
	answers, unanswered := requestAll(ctx, r, r.sessionNodeIDs(), linksCall, new(clusterv1.LinksAsk))
	counts := make(map[string]uint64, len(answers))
	for node, a := range answers {
		counts[node] = a.GetConnections()
	}
	return counts, r.CheckResponses(unanswered)
}
