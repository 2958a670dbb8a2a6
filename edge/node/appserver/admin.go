package appserver

import (
	"context"

	"hawser/cluster/admin"
	"hawser/cluster/admin/api"
	"hawser/edge/node/component"
	clusterv1 "hawser/proto/cluster/v1"
)

var _ component.AdminExtender = (*Server)(nil)

// ExtendAdmin implements component.AdminExtender.
func (sv *Server) ExtendAdmin(d *admin.Deps) { d.LiftTokenDemand = sv.liftTokenDemand }

// liftTokenDemand reaches the same nodes and regions as the API call that it undoes.
func (sv *Server) liftTokenDemand(ctx context.Context, tenant, user string) (*api.LiftedTokenDemand, error) {
	done, err := sv.deps.Cluster.Change(ctx, &clusterv1.ChangeAsk{Tenant: tenant, User: user, LiftTokenDemand: true})
	switch {
	case err != nil:
		return nil, api.Errorf(api.ReasonUnavailable, "the demand was not lifted everywhere: %v", err)
	case !done.GetTokensRevoked():
		return nil, api.Errorf(api.ReasonConflict,
			"the demand is lifted, but the nodes that run release 0.4.0 enforce it until they are upgraded")
	}
	return &api.LiftedTokenDemand{Lifted: done.GetSessions() > 0}, nil
}
