package tenancy

import (
	"context"
	"fmt"
	"strings"
	"time"

	"hawser/actors"
	"hawser/cluster/fabric"
	"hawser/cluster/membership"
	"hawser/cluster/tenants"
	"hawser/cluster/tenants/usage"
	"hawser/edge/node/component"
	"hawser/edge/node/config"
	"hawser/edge/observe/metrics"
	clusterv1 "hawser/proto/cluster/v1"
)

// MeterDeps holds the dependencies of a Meter. The functions are called only while the node runs.
type MeterDeps struct {
	Tenants *tenants.Registry
	Member  func() *membership.Member
	Fabric  func() *fabric.Fabric
	System  func() *actors.System
}

// Meter measures and limits the registered tenants' use of the cluster.
type Meter struct {
	env           component.Env
	deps          MeterDeps
	usage         *usage.Meter
	tenantMetrics *metrics.Tenants
	historyReads  *usage.Pool // shared by clients and the application API
}

var (
	_ component.PeerListener    = (*Meter)(nil)
	_ component.Reloader        = (*Meter)(nil)
	_ component.TroubleReporter = (*Meter)(nil)
)

// NewMeter creates the meter. It runs before the node has connected to anything, because the
// meter must exist when the NATS server accepts its first backend.
func NewMeter(env component.Env, deps MeterDeps) *Meter {
	mt, cfg := &Meter{env: env, deps: deps}, env.Config()
	mt.usage = usage.New(usage.Deps{
		Node:        cfg.Node.ID,
		Tenants:     mt.deps.Tenants,
		IsGone:      mt.isGone,
		Connections: func(tenant string) int { return mt.deps.System().TenantConns(tenant) },
		Connected:   func() []string { return mt.deps.System().ConnectedTenants() },
		Stored:      func(tenant string) (history, state int64) { return mt.deps.Fabric().TenantStorage(tenant) },
		Send:        func(report []byte) error { return mt.deps.Fabric().Tell(usage.Subject, report) },
		Observe:     func(samples []usage.Sample) { mt.tenantMetrics.Observe(samples, time.Now()) },
	})
	mt.usage.SetAcceptRate(cfg.Edge.AcceptRate, cfg.Edge.AcceptBurst)
	mt.tenantMetrics = metrics.NewTenants(mt.usage.IsRegistered)
	mt.historyReads = mt.usage.NewPool(cfg.NATS.HistoryQueue)
	env.Registry.MustRegister(mt.tenantMetrics)
	return mt
}

// Usage returns the meter that other components report to.
func (mt *Meter) Usage() *usage.Meter { return mt.usage }

// Start starts exchanging usage reports. It must follow the adoption of inherited connections, or
// the first report would omit them.
func (mt *Meter) Start(ctx context.Context) (stop func(), err error) {
	mt.env.Life.Go(func() { mt.usage.Run(ctx) })
	return nil, nil
}

// Reload implements component.Reloader.
func (mt *Meter) Reload(next config.Config) error {
	mt.usage.SetAcceptRate(next.Edge.AcceptRate, next.Edge.AcceptBurst)
	return nil
}

// ListenToPeers subscribes to the usage reports of the other nodes.
func (mt *Meter) ListenToPeers() (stop func(), err error) {
	return mt.deps.Fabric().Listen(usage.Subject, "", func(_ string, report []byte, _ func([]byte)) { mt.usage.Receive(report) })
}

// isGone reports whether the cluster has evicted or removed a node, or the node has left.
func (mt *Meter) isGone(id string) bool {
	record := mt.deps.Member().View().Node(id)
	return record == nil || record.State == clusterv1.NodeState_NODE_STATE_DOWN || record.State == clusterv1.NodeState_NODE_STATE_LEFT
}

// maxLimitedShown is the number of tenants that a node names in its problem report.
const maxLimitedShown = 3

// Troubles reports the tenants that this node has recently refused. They share one report,
// because a heartbeat has room for only a few.
func (mt *Meter) Troubles(time.Time) []*clusterv1.Trouble {
	all := mt.usage.Limited()
	if len(all) == 0 {
		return nil
	}
	var shown []string
	for _, t := range all[:min(len(all), maxLimitedShown)] {
		for i, name := range t.Names {
			if value := t.Limits.Of(name); value > 0 {
				t.Names[i] = fmt.Sprintf("%s: %d", name, value)
			}
		}
		shown = append(shown, fmt.Sprintf("%s (%s)", t.Tenant, strings.Join(t.Names, ", ")))
	}
	what := "tenant " + shown[0] + " has reached a limit in the last minute"
	if len(all) > 1 {
		what = fmt.Sprintf("%d tenants have reached a limit in the last minute, including %s", len(all), strings.Join(shown, ", "))
	}
	return []*clusterv1.Trouble{{What: what, Runbook: "a-tenant-is-at-its-limit"}}
}
