package node

import (
	"cmp"
	"context"
	"path/filepath"

	"hawser/cluster/admin"
	"hawser/cluster/admin/access"
	"hawser/deploy"
	"hawser/edge/node/config"
)

// openAdmin starts the management endpoint; its handler is mounted beside
// health and metrics.
func (n *Node) openAdmin(ctx context.Context, cfg config.Config, listener string) (err error) {
	if !manages(cfg, listener) {
		return nil
	}
	m := n.member
	deps := admin.Deps{Feed: m, Fleet: n.control.Fleet, Logger: n.log, Conditions: n.lasting, Home: n.registry.NodeOf, Sessions: n.registry, Channels: n.registry, Overview: n.registry, Messages: n.registry, Tracer: n.registry, Servers: n.natsGroup, Forward: n.web.Transport,
		Leader: n.leader.ID, Restart: n.restart}
	if n.webhooks != nil {
		deps.Webhooks = webhookAdmin{Service: n.webhooks}
	}
	if n.tickets != nil {
		deps.Tickets = n.tickets
	}
	if m.Group != nil {
		voter := admin.VoterOf(m.Group)
		deps.Voter = func() *admin.Voter { return voter }
	}
	if n.admin, err = admin.Open(ctx, adminConfig(cfg, listener), deps); err != nil {
		return err
	}
	n.shown.Begin(n.admin)
	return nil
}

// adminConfig is the configuration as package admin has it.
func adminConfig(c config.Config, listener string) admin.Config {
	a := admin.DefaultConfig()
	a.NodeID, a.Listen, a.PeerCluster = c.Node.ID, listener, c.Cluster.Name
	a.Runbook = deploy.Runbook
	a.MaxAuditBytes = int64(c.Admin.AuditBytes)
	a.AuditFile = cmp.Or(c.Admin.AuditFile, filepath.Join(c.Node.DataDir, "audit.jsonl"))
	for _, entry := range c.Admin.Tokens {
		token, _ := access.ParseToken(entry) // Validate has parsed it
		a.Tokens = append(a.Tokens, token)
	}
	for _, entry := range c.Admin.Certificates {
		certificate, _ := access.ParseCertificate(entry) // as above
		a.Certificates = append(a.Certificates, certificate)
	}
	return a
}

// manages reports whether the admin listener may manage: others than this
// machine need a token or a certificate, and without any configured there are
// none.
func manages(c config.Config, listener string) bool {
	return c.Admin.Guarded() || config.IsLocal(listener)
}

// reloadAdmin takes over the tokens and certificates of operators.
func (n *Node) reloadAdmin(c config.Config) error {
	if n.admin == nil {
		if c.Admin.Guarded() {
			n.log.Warn("admin.tokens and admin.certificates count from the next restart on: this node was started without any", "node", n.member.Self)
		}
		return nil
	}
	return n.admin.Reload(adminConfig(c, n.addrs.Admin))
}

// closeAdmin ends streams and long polls.
func (n *Node) closeAdmin() {
	if n.admin != nil {
		if err := n.admin.Close(); err != nil {
			n.log.Error("the audit file could not be closed", "err", err)
		}
	}
}
