package node

import (
	"hawser/cluster/admin/api"
	"hawser/edge/node/appserver"
	"hawser/edge/node/backends"
	"hawser/edge/node/balancing"
	"hawser/edge/node/certs"
	"hawser/edge/node/component"
	"hawser/edge/node/directory"
	"hawser/edge/node/federation"
	"hawser/edge/node/monitors"
	"hawser/edge/node/readiness"
)

// This file opens the optional components, in the order in which the stages call these methods. Each
// component is always in the list, and is idle unless its settings enable it. The stages therefore need
// no conditions, and a reload can enable filters and the outbox.

// openRegions adds the links to other regions, which need region.name. Regions reach further into the
// node than the other optional components: the stages pass their methods to NATS, presence, the actors,
// the directory and several others. Outside a named region, these methods have no effect.
func (s *localStage) openRegions() *federation.Regions {
	regions := federation.New(s.env, federation.Deps{
		Host:          s.host,
		Listener:      s.listeners.Region,
		Leader:        &s.leader,
		Tenants:       &s.registered,
		Credentials:   s.credentials,
		Inherited:     s.inherited,
		IsHandingOver: s.handover.IsCommitted,
		Summarize:     func() *api.RegionSummary { return s.later.admin.Load().Summarize() },
		Broker:        s.later.broker.Load,
		Member:        s.later.member.Load,
		TenantFeed:    s.later.tenantFeed,
		Presence:      s.later.presence.Load,
		System:        s.later.system.Load,
	})
	s.components.Add("regions", regions)
	return regions
}

// openFilters adds the WebAssembly filters that the key "filters" lists.
func (s *clusterStage) openFilters() (*backends.Filters, error) {
	filters, err := backends.OpenFilters(s.env, backends.FiltersDeps{
		Verifier:   s.verifier,
		Claims:     s.later.privateClaims,
		IsHandover: s.inherited != nil,
	})
	if err != nil {
		return nil, err
	}
	s.components.AddClosing(component.WithActors, "filters", filters)
	return filters, nil
}

// openRegionUsers lets the regions reach each other's users. It must be called before the access lists
// are loaded.
func (s *sessionStage) openRegionUsers(lookup *directory.Directory) {
	s.regions.OpenUsers(federation.Local{
		Cluster:  lookup.Cluster(),
		Registry: lookup.Registry(),
		Access:   lookup.Access(),
		Placer:   s.placement.Placer(),
	})
}

// openOutbox adds the PostgreSQL outbox, which needs outbox.url.
func (s *trackingStage) openOutbox(app *appserver.Server, ready *readiness.Checker) *backends.Outbox {
	outbox := backends.NewOutbox(s.env, backends.OutboxDeps{
		API:         app.API(),
		Member:      s.member,
		Channels:    s.brokers.Channels,
		States:      s.brokers.States,
		Credentials: s.credentials,
		Ready:       ready.Ready,
	})
	s.components.Add("outbox", outbox)
	return outbox
}

// openBalancers adds the port for load balancers, which needs edge.balancer_listen. It serves xDS,
// agent checks and health checks. Without that port, the component only provides the result of the
// client port's own health check.
func (s *trackingStage) openBalancers(
	ready *readiness.Checker,
	disks *monitors.Disks,
	certificates *certs.Edge,
) *balancing.Balancers {
	balancers := balancing.New(s.env, balancing.Deps{
		Listeners:      s.listeners,
		Addrs:          s.addrs,
		LocalNodes:     s.options.localNodes,
		Member:         s.member,
		Leader:         &s.leader,
		Fabric:         s.nats,
		System:         s.system,
		Tenants:        &s.registered,
		Readiness:      ready,
		DrainErr:       s.cluster.DrainErr,
		DiskErr:        disks.Ready,
		CertificateErr: certificates.Ready,
		Edge:           s.later.edge.Load,

		RidesOutOverload: s.evacuator.RidesOutOverload,
	})
	s.components.Add("balancers", balancers)
	return balancers
}

// openOutlook adds anomaly detection and the forecast, which need anomaly.enabled and forecast.enabled.
func (s *portStage) openOutlook() {
	s.components.Add("outlook", monitors.OpenOutlook(s.env, monitors.OutlookDeps{
		Member:   s.member,
		Leader:   &s.leader,
		Fabric:   s.nats,
		Registry: s.lookup.Registry(),
		Tenants:  &s.registered,
		Announce: s.cluster.Announce,
	}))
}
