package node

import (
	"fmt"
	"strings"
	"time"

	"hawser/cluster/tenants"
	"hawser/cluster/tenants/usage"
	"hawser/edge/observe/metrics"
	clusterv1 "hawser/proto/cluster/v1"
)

// maxLimitedShown is the number of tenants that a node names in its problem report.
const maxLimitedShown = 3

// usageParts holds the components that measure and limit the registered tenants. They are set by New.
type usageParts struct {
	usage         *usage.Meter
	tenantMetrics *metrics.Tenants
	historyReads  *usage.Pool // shared by clients and the application API
}

// createUsage creates the meter. It runs before the node has connected to anything, because the
// meter must exist when the NATS server accepts its first backend.
func (n *Node) createUsage() {
	n.usage = usage.New(usage.Deps{Node: n.config.Node.ID, Tenants: n.tenants, IsGone: n.isGone,
		Connections: func(tenant string) int { return n.system.TenantConns(tenant) },
		Connected:   func() []string { return n.system.ConnectedTenants() },
		Stored:      func(tenant string) (history, state int64) { return n.fabric.TenantStorage(tenant) },
		Send:        func(report []byte) error { return n.fabric.Tell(usage.Subject, report) },
		Observe:     func(samples []usage.Sample) { n.tenantMetrics.Observe(samples, time.Now()) },
	})
	n.usage.SetAcceptRate(n.config.Edge.AcceptRate, n.config.Edge.AcceptBurst)
	n.tenantMetrics = metrics.NewTenants(n.usage.IsRegistered)
	n.historyReads = n.usage.NewPool(n.config.NATS.HistoryQueue)
}

// countStateRefusal implements fabric.Config.OnStateLimit.
func (n *Node) countStateRefusal(tenant string) {
	n.usage.CountRefusal(tenant, tenants.LimitStateBytes)
}

// countDiskRefusal implements fabric.Config.OnDiskLimit.
func (n *Node) countDiskRefusal(tenant string) { n.usage.CountRefusal(tenant, tenants.LimitDisk) }

// isGone reports whether the cluster has evicted or removed a node, or the node has left.
func (n *Node) isGone(id string) bool {
	record := n.member.View().Node(id)
	return record == nil || record.State == clusterv1.NodeState_NODE_STATE_DOWN || record.State == clusterv1.NodeState_NODE_STATE_LEFT
}

// subscribeToUsage subscribes to the usage reports of the other nodes.
func (n *Node) subscribeToUsage() (stop func(), err error) {
	return n.fabric.Listen(usage.Subject, "", func(_ string, report []byte, _ func([]byte)) { n.usage.Receive(report) })
}

// tenantUsage returns a tenant's use of the whole cluster. It does not block, because the
// admin API calls it for each tenant in a list.
func (n *Node) tenantUsage(name string) tenants.Usage {
	u := n.usage.Usage(name)
	if n.usage.IsRegistered(name) {
		u.DiskBytes = n.fabric.TenantDisk(name)
	}
	return u
}

// limitTroubles reports the tenants that this node has recently refused. They share one report,
// because a heartbeat has room for only a few.
func (n *Node) limitTroubles() []*clusterv1.Trouble {
	all := n.usage.Limited()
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
