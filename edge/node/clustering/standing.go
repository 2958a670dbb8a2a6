package clustering

import (
	"context"
	"net/http"
	"slices"
	"strings"

	"hawser/cluster/fabric/core"
	"hawser/cluster/membership"
	"hawser/cluster/peer"
	"hawser/cluster/ring"
	"hawser/edge/node/component"
	"hawser/edge/node/config"
	"hawser/edge/node/machine"
	clusterv1 "hawser/proto/cluster/v1"
	pausev1 "hawser/proto/support/pause/v1"
)

// Standing is what a node knows about its membership before it connects to NATS. It affects how the
// embedded NATS server is started.
type Standing struct {
	config membership.Config
	status *membership.StartupStatus
}

// LoadStanding determines whether this node is still a member of its cluster. The inherited state is
// nil unless the process continues an earlier one.
func LoadStanding(
	ctx context.Context,
	env component.Env,
	addrs machine.Addrs,
	inherited *pausev1.State,
	web *http.Client,
) (s Standing, err error) {
	cfg := env.Config()
	s.config = membershipConfig(cfg, addrs, env.Version)
	s.config.HasNATSRoutes = len(cfg.NATS.Routes) > 0
	s.config.HasJetStream = cfg.NATS.JetStream
	s.config.Continues, s.config.HeartbeatSeq = inherited != nil, inherited.GetHeartbeatSeq()
	s.status, err = membership.CheckMembership(ctx, s.config, web)
	return s, err
}

// LastRing returns the last placement ring that the node has stored.
func (s Standing) LastRing() *ring.View { return s.status.Last }

// HasSettings reports whether the cluster is known to have stored settings.
func (s Standing) HasSettings() bool { return s.status.HasSettings }

// HoldsNATS reports whether the embedded NATS server must not start until the node has entered its cluster.
func (s Standing) HoldsNATS() bool { return s.status.HoldsNATS(s.config) }

// Role returns the role in which the node starts.
func (s Standing) Role() core.Role { return s.status.Role(s.config) }

// IsAlone reports whether the node was the only member when it last ran, or is about to create a cluster by itself.
func (s Standing) IsAlone() bool { return s.status.IsAlone(s.config) }

// membershipConfig converts c to the configuration of package membership.
func membershipConfig(c config.Config, addrs machine.Addrs, version string) membership.Config {
	return membership.Config{
		DataDir:         c.Node.DataDir,
		Record:          nodeRecord(c, addrs, version),
		Peer:            PeerConfig(c),
		Join:            c.Cluster.Join,
		JoinToken:       c.Cluster.JoinToken.Reveal(),
		BootstrapExpect: c.Cluster.BootstrapExpect,
		Voters:          c.Cluster.Voters,
		LeaderTimeout:   c.Cluster.LeaderTimeout,
	}
}

// nodeRecord returns the description of this node that is stored in the placement ring.
func nodeRecord(c config.Config, addrs machine.Addrs, version string) *clusterv1.Node {
	return &clusterv1.Node{
		Id:            c.Node.ID,
		PublicUrl:     c.PublicURL(addrs.Edge),
		PeerAddr:      c.Cluster.Advertise,
		AdminUrl:      c.AdminURL(addrs.Admin),
		Zone:          c.Cluster.Zone,
		Pool:          c.Cluster.Pool,
		Program:       version,
		Weight:        uint32(c.Cluster.Weight),
		MaxSessions:   uint32(c.Edge.MaxConnections),
		VoterEligible: c.Cluster.Voter,
		CommandSet:    ring.CommandSet,
		NatsRoute:     c.NATSRoute(),
		RegionAddr:    c.RegionAddress(),
	}
}

// NATSRoutes returns the addresses of the other NATS servers to connect to. It combines the
// configured addresses with those of the members in the last stored placement ring. The
// stored addresses are needed because the configuration may list no nodes, or only nodes
// that have been replaced.
func NATSRoutes(c config.Config, last *ring.View) []string {
	routes := slices.Clone(c.NATS.Routes)
	if c.NATS.Cluster() == "" {
		return routes
	}
	for _, route := range membership.NATSRoutes(last, c.Node.ID) {
		isSameRoute := func(r string) bool { return strings.HasSuffix(r, strings.TrimPrefix(route, "nats:")) }
		if !slices.ContainsFunc(routes, isSameRoute) {
			routes = append(routes, route)
		}
	}
	return routes
}

// PeerConfig converts c to the configuration of package peer.
func PeerConfig(c config.Config) peer.Config {
	p := peer.DefaultConfig()
	p.NodeID, p.ClusterID, p.Listen = c.Node.ID, c.Cluster.Name, c.Cluster.Listen
	if c.Cluster.TLSCertFile != "" {
		p.TLS = &peer.Files{CA: c.Cluster.TLSCAFile, Cert: c.Cluster.TLSCertFile, Key: c.Cluster.TLSKeyFile}
	}
	return p
}
