package registry

import (
	"context"
	"strings"
	"time"

	"hawser/cluster/fabric/status"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/backoff"
	"hawser/proto/support/ticks"
)

// purgeBackoff spaces the requests to the nodes that have not confirmed a purge.
var purgeBackoff = backoff.Policy{First: 50 * time.Millisecond, Max: time.Second}

// ConfirmPurge blocks until every node that may serve clients has applied a stored purge. It outlasts the eviction of
// a failed node, because repeating the purge would also delete the later writes. An absent node drops its caches
// before it serves again.
func (r *Registry) ConfirmPurge(ctx context.Context, purge *clusterv1.StoredPurge) error {
	ask := &clusterv1.ChangeAsk{Purge: purge}
	for attempt := 0; ; attempt++ {
		answers, pending := requestChange(ctx, r, r.audience(), changeCall, ask)
		for node, a := range answers {
			if len(a.GetRefusals()) > 0 {
				pending = append(pending, node)
			}
		}
		if len(pending) == 0 {
			return nil
		}
		if !ticks.Sleep(ctx, purgeBackoff.Delay(attempt)) {
			return status.Unavailable("the data was deleted, but these nodes may still have it in memory: " +
				strings.Join(pending, ", ") + "; repeat the call")
		}
	}
}

func (r *Registry) handlePurge(purge *clusterv1.StoredPurge) *clusterv1.ChangeAnswer {
	ctx, cancel := context.WithTimeout(context.Background(), changeTimeout)
	defer cancel()
	if err := r.Fabric.ApplyPurge(ctx, purge); err != nil {
		return &clusterv1.ChangeAnswer{Refusals: []*clusterv1.ChangeAnswer_Refusal{newRefusal("", purge.GetChannel(), err)}}
	}
	return &clusterv1.ChangeAnswer{}
}
