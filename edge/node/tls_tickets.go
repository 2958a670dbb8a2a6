package node

import (
	"crypto/tls"

	"hawser/cluster/health"
	"hawser/cluster/tickets"
	"hawser/edge/node/config"
)

// openTickets shares TLS session ticket keys across the cluster if edge.tls_tickets enables
// sharing. Clients can then resume a TLS session on any node.
func (n *Node) openTickets(cfg config.Config, c *tls.Config) (err error) {
	if cfg.Edge.TLSTickets != config.ClusterTickets {
		return nil
	}
	n.tickets, err = tickets.New(tickets.Deps{Secret: cfg.Auth.ResumeSecret.Reveal(), View: n.member.View, Changed: n.member.Changed,
		Leads: n.leader.IsLocal, Propose: n.member.Propose, Fleet: func() []health.Status { return n.control.Fleet() }, Use: c.SetSessionTicketKeys, Log: n.conditions})
	return err
}
