package registry

import (
	"context"
	"time"

	clusterv1 "hawser/proto/cluster/v1"
)

// A backend often publishes a last message and then removes its recipient. The two travel separately, so a node
// completes the earlier deliveries before it closes or unsubscribes a connection.

// settleTimeout limits that wait, because a fault must not delay a removal.
const settleTimeout = 250 * time.Millisecond

// settle waits until a user, or else a session, has been given the publications that were confirmed before the call.
func (r *Registry) settle(tenant, user, session string) {
	if session != "" {
		user = ""
	}
	if !r.System.HasRecipient(tenant, user, session) {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), settleTimeout)
	defer cancel()
	if r.Fabric.AwaitDeliveries(ctx) == nil {
		r.System.AwaitDeliveries(ctx, tenant, user, session)
	}
}

func (r *Registry) handleKick(ask *clusterv1.KickAsk) *clusterv1.KickAnswer {
	// While this node waits, it may learn of the kick from another node's list.
	had := r.System.HasSession(ask.GetTenant(), ask.GetSession())
	r.settle(ask.GetTenant(), "", ask.GetSession())
	answer := r.Access.HandleKick(ask)
	answer.Had = answer.Had || had
	return answer
}

func (r *Registry) handleBlocks(ask *clusterv1.BlocksAsk) *clusterv1.BlocksAnswer {
	if blocks := ask.GetBlocks(); len(blocks) == 1 { // a longer list repeats earlier blocks
		r.settle(blocks[0].GetTenant(), blocks[0].GetUser(), "")
	}
	return r.Access.HandleBlocks(ask)
}
