package node

import (
	"errors"

	"hawser/cluster/admin/checkup"
	"hawser/cluster/fabric/status"
	"hawser/cluster/regions"
	"hawser/cluster/regions/identity"
	"hawser/proto/cause"
	clusterv1 "hawser/proto/cluster/v1"
)

// createIdentities creates the service that keeps a tenant's data from regions that have another
// tenant with its name.
func (n *Node) createIdentities() {
	n.identities, n.stopIdentities = identity.New(identity.Deps{
		Links:    n.regions,
		Tenants:  n.tenants,
		Log:      n.conditions,
		Position: func() *clusterv1.TenantsCopy { return n.tenantFeed.Copy() },
		Changed: func() {
			n.homes.RecheckTenants()
			n.users.RecheckTenants()
			n.presence.RecheckTenants()
		},
	})
}

var (
	errTenantSuspended = &status.Error{Code: status.CodeForbidden, Message: "the tenant is suspended"}
	errTenantDiffers   = &status.Error{Code: status.CodeForbidden, Message: "the tenant's registration differs between this region and the channel's home region"}
	errTenantsUnknown  = status.Unavailable("the node has not received the list of tenants yet")
)

// admitToLink implements homes.Deps.Admit.
func (n *Node) admitToLink(region, tenant string) error {
	switch refusal, err := n.credentials.Refusal(tenant), n.identities.Check(region, tenant); {
	case refusal == cause.TenantSuspended:
		return errTenantSuspended
	case refusal == cause.TenantRemoved:
		return status.ErrTenantRemoved
	case errors.Is(err, regions.ErrTenantDiffers):
		return errTenantDiffers
	case refusal != 0 || err != nil:
		return errTenantsUnknown
	}
	return nil
}

// withholdsMembers implements presence.Config.Withholds. No member crosses a link while the result
// is unknown, and the members that the node has inherited from its previous process must stay.
func (n *Node) withholdsMembers(region, tenant string) bool {
	return errors.Is(n.identities.Check(region, tenant), regions.ErrTenantDiffers)
}

// identityTroubles reports the tenants that differ between the regions.
func (n *Node) identityTroubles() []*clusterv1.Trouble {
	if n.identities == nil {
		return nil
	}
	if text := n.identities.Trouble(); text != "" {
		return newRegionTrouble(text, checkup.TenantsRunbook)
	}
	return nil
}
