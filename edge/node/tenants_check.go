package node

import (
	"errors"

	"hawser/cluster/admin/checkup"
	"hawser/cluster/tenants"
	"hawser/edge/sessions/credentials"
	clusterv1 "hawser/proto/cluster/v1"
)

// checkTenant performs the checks of a tenant's settings that need packages of the edge or
// the node's configuration. The admin API calls it after Tenant.Validate.
func (n *Node) checkTenant(t *tenants.Tenant) error {
	set := n.tenants.Current()
	before := set.Get(t.Name)
	if len(t.Webhooks) > 0 && (before == nil || len(before.Webhooks) == 0) && !journalEnabled(n.currentConfig()) {
		return errors.New(`webhooks require the session journal; set journal.mode to "prefer" or "require", and enable nats.jetstream`)
	}
	if set.Removed(t.Name) {
		if err := n.currentConfig().CheckNameIsFree(t.Name); err != nil {
			return err
		}
	}
	return errors.Join(credentials.Check(t, set, n.verifier.Config()), n.backendPorts().CheckAdded(before, t))
}

// backendPorts collects the ports of all nodes. Only the leader receives their heartbeats.
func (n *Node) backendPorts() credentials.Ports {
	c := n.currentConfig()
	p := credentials.Ports{Nodes: map[string]*clusterv1.BackendPorts{}, CentrifugoTenant: c.Centrifugo.Tenant}
	for _, record := range n.member.View().State.GetNodes() {
		p.Nodes[record.GetId()] = nil
	}
	for _, s := range n.control.Fleet() {
		if _, isMember := p.Nodes[s.Node]; isMember {
			p.Nodes[s.Node] = s.Heartbeat.GetSettings().GetBackendPorts()
		}
	}
	p.Nodes[c.Node.ID] = n.settings.Load().GetBackendPorts()
	return p
}

// credentialTroubles reports the credentials of tenants that have no effect. An unusable API key is
// not a problem by itself, because it grants nothing and every tenant gets one by default.
func (n *Node) credentialTroubles() (all []*clusterv1.Trouble) {
	set := n.tenants.Current()
	if set.Len() == 0 || !n.leader.IsLocal() {
		return nil
	}
	passwords, keys := n.backendPorts().FindIneffective(set)
	if passwords != "" {
		all = append(all, &clusterv1.Trouble{What: passwords, Runbook: checkup.CredentialsRunbook})
	}
	if keys != "" {
		all = append(all, &clusterv1.Trouble{What: keys, Runbook: checkup.UnsureRunbook})
	}
	return all
}
