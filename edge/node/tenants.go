package node

import (
	"hawser/cluster/tenants"
	"hawser/cluster/tenants/feed"
)

// Tenants returns the registry that holds this node's copy of the registered tenants.
func (n *Node) Tenants() *tenants.Registry { return n.tenants }

// openTenants loads the node's copy of the tenants into the registry.
func (n *Node) openTenants() { n.tenantFeed = n.member.OpenTenants(n.tenants) }

// tenantAdmin implements admin.Tenants.
type tenantAdmin struct {
	*feed.Feed
	node *Node
}

// Check implements admin.Tenants.
func (a tenantAdmin) Check(t *tenants.Tenant) error {
	a.ReadLocal() // the checks compare t with the other tenants, including the one that was committed last
	return a.node.checkTenant(t)
}

// Warnings implements admin.Tenants.
func (a tenantAdmin) Warnings(t *tenants.Tenant) []string {
	if err := a.node.backendPorts().CheckAPI(t.Name); err != nil && len(t.APIKeys) > 0 {
		return []string{"the tenant's API keys have no effect yet: " + err.Error()}
	}
	return nil
}

// Usage implements admin.Tenants.
func (a tenantAdmin) Usage(name string) tenants.Usage { return a.node.tenantUsage(name) }
