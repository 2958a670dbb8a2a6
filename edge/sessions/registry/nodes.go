package registry

import (
	"context"

	clusterv1 "hawser/proto/cluster/v1"
)

// CountConnections returns the number of client connections on each node that responds, by node ID.
func (r *Registry) CountConnections(ctx context.Context) map[string]uint64 {
	answers, _ := requestAll(ctx, r, r.sessionNodeIDs(), linksCall, new(clusterv1.LinksAsk))
	counts := make(map[string]uint64, len(answers))
	for node, a := range answers {
		counts[node] = a.GetConnections()
	}
	return counts
}
