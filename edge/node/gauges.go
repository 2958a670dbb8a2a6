package node

import (
	"cmp"

	"github.com/prometheus/client_golang/prometheus"

	"hawser/cluster/fabric/journal"
	"hawser/edge/backend/webhook"
	"hawser/edge/node/config"
	"hawser/edge/observe/metrics"
)

// registerGauges registers the metrics that are read from the components at each scrape.
func (n *Node) registerGauges(r prometheus.Registerer, cfg config.Config) {
	metrics.RegisterGauges(r, metrics.GaugeSources{Actors: n.system.Stats, Fabric: n.fabric.Stats, Sockets: n.edge.Sockets, Relayed: n.edge.GuestsFrom, Cluster: n.readCluster,
		Journal: n.readJournal, Webhooks: n.readWebhooks, NATS: n.natsGroup.State, Presence: n.presence.Stats, Pending: n.mover.Pending.Load, Moved: n.mover.Done.Load,
		Lists:            func() metrics.Lists { return metrics.Lists(n.access.Stats()) },
		Evacuation:       func() metrics.Evacuation { return metrics.Evacuation(n.evacuator.Stats()) },
		LargestLossGroup: n.largestLossGroup.Load, Backend: n.endBackendName(), BreaksLost: n.lostProbeEvents,
		Trips: n.roundTrips.Groups, Release: cmp.Or(cfg.Node.Release, n.version),
		Ready: n.Ready, Draining: n.drainErr, Degraded: n.system.Degraded, Clock: n.clock.Seconds,
		Node: cfg.Node.ID, Version: n.version, Engine: n.edge.Engine()})
	metrics.RegisterNATSGate(r, n.fabric.Backends)
	metrics.RegisterStateStore(r, n.fabric.States().Stats)
	metrics.RegisterSkippedCounts(r, n.pusherCounts.Skipped)
	metrics.RegisterDisconnects(r, n.recentDisconnects)
	metrics.RegisterTenantCopy(r, func() int { return n.tenants.Current().Len() }, n.tenantFeed.Outdated)
	metrics.RegisterTLS(r, n.edge.TLSStats)
	r.MustRegister(n.tenantMetrics)
	if n.regions != nil {
		metrics.RegisterRegions(r, n.regions.Stats, n.pairing.Rejected)
		metrics.RegisterRegionTenants(r, n.identities.Stats)
		metrics.RegisterRegionUsers(r, n.users.Stats)
		n.registerSharingMetrics(r)
	}
	if n.homes.HasHomes() {
		metrics.RegisterHomes(r, n.homes.Stats)
	}
	metrics.RegisterBackups(r, n.backups.Stats)
	metrics.RegisterUpgrades(r, n.upgrades.stats)
	metrics.RegisterSettings(r, n.readSettings)
	if n.anomalies != nil {
		metrics.RegisterAnomalies(r, n.anomalies.Stats)
	}
}

func (n *Node) readCluster() metrics.Cluster {
	m := n.member
	c := metrics.Cluster{View: m.View(), Control: n.control.Stats(), Peer: m.Port.Stats(), Rejected: m.Follower.Rejected(),
		Blocked: n.control.Blocked() != ""}
	c.Self, c.Moves = c.View.Node(m.Self), n.spreader.Stats()
	if m.Group != nil {
		c.Voter, c.Raft = true, m.Group.Counters()
	}
	if n.leader.IsLocal() {
		pilot := m.Group.Autopilot()
		c.Leads, c.Tolerance, c.Members = true, pilot.Tolerance, pilot.Members
		for _, s := range n.control.Fleet() {
			if s.ReleaseJitter != "" {
				c.Jittery++
			}
		}
	}
	return c
}

// readWebhooks returns the webhook statistics, or zero values if webhooks are disabled.
func (n *Node) readWebhooks() webhook.Stats {
	if n.webhooks != nil {
		return n.webhooks.Stats()
	}
	return webhook.Stats{}
}

// readJournal returns the journal statistics, or zero values if the journal is disabled.
func (n *Node) readJournal() journal.Stats {
	if j := n.journal(); j != nil {
		return j.Stats()
	}
	return journal.Stats{}
}
