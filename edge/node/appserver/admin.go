package appserver

import (
	"cmp"
	"context"
	"slices"

	"hawser/cluster/admin"
	"hawser/cluster/admin/api"
	appapi "hawser/edge/backend/api"
	"hawser/edge/node/component"
	clusterv1 "hawser/proto/cluster/v1"
)

var _ component.AdminExtender = (*Server)(nil)

// ExtendAdmin implements component.AdminExtender.
func (sv *Server) ExtendAdmin(d *admin.Deps) {
	d.LiftTokenDemand, d.APIKeys = sv.liftTokenDemand, sv.listKeys
}

// listKeys returns the keys that this node knows, with their last use on any node.
func (sv *Server) listKeys(ctx context.Context) *api.APIKeys {
	list := &api.APIKeys{Keys: []api.APIKey{}, Unanswered: sv.uses.Collect(ctx)}
	list.Since = sv.uses.Since()
	add := func(source string, keys []appapi.Key) {
		for _, k := range keys {
			listed := api.APIKey{Name: k.Name, Tenant: k.Tenant, Source: source, LastUsed: sv.uses.LastUse(k.Hash)}
			for _, scope := range k.Scopes {
				listed.Scopes = append(listed.Scopes, string(scope))
			}
			list.Keys = append(list.Keys, listed)
		}
	}
	add("applications", sv.app.Keys())
	add("tenant", sv.deps.Credentials.APIKeys())
	slices.SortStableFunc(list.Keys, func(a, b api.APIKey) int {
		return cmp.Or(cmp.Compare(a.Tenant, b.Tenant), cmp.Compare(a.Name, b.Name))
	})
	return list
}

// liftTokenDemand reaches the same nodes and regions as the API call that it undoes.
func (sv *Server) liftTokenDemand(ctx context.Context, tenant, user string) (*api.LiftedTokenDemand, error) {
	done, err := sv.deps.Cluster.Change(ctx, &clusterv1.ChangeAsk{Tenant: tenant, User: user, LiftTokenDemand: true})
	if err != nil {
		return nil, api.Errorf(api.ReasonUnavailable, "the demand was not lifted everywhere: %v", err)
	}
	return &api.LiftedTokenDemand{Lifted: done.GetSessions() > 0}, nil
}
