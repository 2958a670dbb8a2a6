package messaging

import (
	"fmt"

	"hawser/cluster/admin/checkup"
	"hawser/cluster/fabric/embedded"
	"hawser/cluster/fabric/gate"
	"hawser/cluster/peer"
	"hawser/edge/node/certs"
	"hawser/edge/node/clustering"
	"hawser/edge/node/config"
	clusterv1 "hawser/proto/cluster/v1"
)

// natsRouteProtocol names NATS routes in the TLS handshake.
const natsRouteProtocol = "nats"

// natsTLS returns the TLS settings of the embedded NATS server.
func (br *Broker) natsTLS(c config.Config) (t embedded.TLS, err error) {
	if !c.NATS.UsesTLS() {
		return t, nil
	}
	section, certFile, keyFile := c.NATSCertificate()
	clients, err := certs.NewTLS(section, certFile, keyFile, br.env.Log)
	if err != nil {
		return t, err
	}
	clients.NextProtos = nil
	t.Clients = gate.ClientConfig{
		TLS:        clients,
		RequireTLS: c.NATSRequiresClientTLS(),
		Prefix:     c.NATS.Prefix,
		Tenants:    br.deps.Tenants,
		IsLoading:  br.deps.IsLoading,
		Keys:       br.deps.Keys,
		Admit:      br.deps.Usage.AdmitMessage,
	}
	if c.NATS.ClusterListen == "" {
		return t, nil
	}
	t.RequireRoutes = c.NATS.TLS == config.NATSTLSRequired
	self := peer.Identity{Cluster: c.Cluster.Name, Node: c.Node.ID}
	t.Routes, err = peer.MutualTLS(*clustering.PeerConfig(c).TLS, self, natsRouteProtocol, br.env.Conditions)
	if err != nil {
		return t, fmt.Errorf("nats.tls: %w", err)
	}
	return t, nil
}

// natsTLSTroubles reports the NATS traffic of this node that is not encrypted. The findings are
// inconclusive, because the network may be trusted, and because they must not stop the rolling
// restart that enables TLS.
func (br *Broker) natsTLSTroubles() (all []*clusterv1.Trouble) {
	c := br.env.Config()
	add := func(format string, args ...any) {
		all = append(all, &clusterv1.Trouble{What: fmt.Sprintf(format, args...), Runbook: checkup.UnsureRunbook})
	}
	switch nats := c.NATS; {
	case nats.URL != "" || nats.ClusterListen == "" || nats.TLS == config.NATSTLSRequired:
	case nats.TLS == config.NATSTLSAccept:
		add("NATS routes are not all encrypted, because nats.tls is accept; " +
			"set it to required when every node runs with accept")
	case !config.IsLocal(nats.ClusterListen):
		add("NATS routes are not encrypted, because nats.tls is off; this is safe only on a trusted network")
	}
	if count := br.fabric.Role().Backends().Plaintext; count > 0 && !config.IsLocal(c.NATS.Listen) {
		add("backends are connected to NATS without TLS (connections: %d); this is safe only on a trusted network",
			count)
	}
	return all
}
