//go:build slow

package node

import (
	"hawser/cluster/membership"
	"hawser/cluster/tenants"
	"hawser/edge/node/clustering"
	"hawser/edge/node/tenancy"
)

func (n *Node) member() *membership.Member { return find[*clustering.Member](n).Membership() }
func (n *Node) tenants() *tenants.Set      { return find[*tenancy.Copy](n).Current() }
