package node

import "hawser/edge/demo"

// demoSubjects returns the subjects and addresses for the example commands on the demo
// page.
func (n *Node) demoSubjects(tenant, channel string) demo.Subjects {
	cfg := n.currentConfig()
	s := demo.Subjects{Channel: cfg.Subject(tenant, channel), Session: cfg.NATS.Prefix + ".session." + tenant, Server: cfg.NATSServer(n.addrs.NATS)}
	s.API, s.Key = cfg.APIAccess(n.addrs.App)
	return s
}
