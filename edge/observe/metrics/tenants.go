package metrics

import (
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"hawser/cluster/tenants"
	"hawser/cluster/tenants/usage"
	"hawser/edge/observe/rtt"
)

const (
	// MaxTenantLabels is the number of tenants that have their own series. All further tenants
	// share the label value rtt.Other.
	MaxTenantLabels = 100
	// tenantLinger is how long a tenant keeps its series after it has become idle.
	tenantLinger = 10 * time.Minute
)

// Tenants is a prometheus.Collector for the usage of registered tenants on this node.
type Tenants struct {
	prometheus.Collector
	isRegistered func(tenant string) bool

	mu    sync.Mutex
	named map[string]*tenantSeries // guarded by mu
	other tenantSeries             // guarded by mu
}

// tenantSeries holds the values for one label value. Its counts are totals.
type tenantSeries struct {
	usage.Sample
	active time.Time
}

// NewTenants returns a collector without any tenants.
func NewTenants(isRegistered func(tenant string) bool) *Tenants {
	t := &Tenants{isRegistered: isRegistered, named: make(map[string]*tenantSeries)}
	t.Collector = newCollector(t.read)
	return t
}

// Observe adds the samples of all tenants that are active at the given time.
func (t *Tenants) Observe(samples []usage.Sample, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for name, s := range t.named {
		if s.Connections = 0; now.Sub(s.active) > tenantLinger || !t.isRegistered(name) {
			delete(t.named, name)
		}
	}
	t.other.Connections, t.other.HistoryBytes, t.other.StateBytes = 0, 0, 0
	for _, sample := range samples {
		s := t.named[sample.Tenant]
		if s == nil && len(t.named) < MaxTenantLabels {
			s = new(tenantSeries)
			t.named[sample.Tenant] = s
		}
		if s == nil {
			s = &t.other
		} else {
			s.active, s.Limits, s.HistoryBytes, s.StateBytes = now, sample.Limits, 0, 0
		}
		s.Connections += sample.Connections
		s.HistoryBytes += sample.HistoryBytes
		s.StateBytes += sample.StateBytes
		s.Add(sample.Counts)
	}
}

type tenantStats struct {
	Tenant string `label:"tenant"`
	// Number of authenticated connections of a registered tenant on this node. The first 100 active tenants have their
	// own series, and all others share the name "(other)".
	Connections int64 `metric:"hawser_tenant_connections"`
	// Number of publications, state updates, RPCs and direct messages that this node accepted from a registered
	// tenant.
	Messages uint64 `metric:"hawser_tenant_messages_total"`
	// Number of publications, state changes and direct messages that this node queued for a registered tenant's
	// clients.
	Deliveries uint64 `metric:"hawser_tenant_deliveries_total"`
	// Size of the deliveries to a registered tenant's clients, in bytes.
	DeliveredBytes uint64 `metric:"hawser_tenant_delivered_bytes_total"`
	// Number of connections and requests that this node refused because a registered tenant had reached the given
	// limit.
	Refused map[string]uint64 `metric:"hawser_tenant_refused_total" label:"limit"`
	// Size of an active tenant's stored data in the whole cluster, in bytes. The class is "history" or "state".
	Stored map[string]int64 `metric:"hawser_tenant_stored_bytes" label:"class"`
	// Value of a limit of an active tenant, for the whole cluster. The value 0 means no limit.
	Limits map[string]int64 `metric:"hawser_tenant_limit" label:"limit"`
}

func (t *Tenants) read() []tenantStats {
	t.mu.Lock()
	defer t.mu.Unlock()
	all := []tenantStats{t.other.stats(rtt.Other)}
	for name, s := range t.named {
		all = append(all, s.stats(name))
	}
	return all
}

func (s *tenantSeries) stats(name string) tenantStats {
	stats := tenantStats{
		Tenant:         name,
		Connections:    s.Connections,
		Messages:       s.Messages,
		Deliveries:     s.Deliveries,
		DeliveredBytes: s.DeliveredBytes,
		Refused:        map[string]uint64{},
		Stored:         map[string]int64{"history": s.HistoryBytes, "state": s.StateBytes},
		Limits:         map[string]int64{},
	}
	for i, limit := range tenants.LimitNames {
		stats.Refused[limit] = s.Refused[i]
	}
	for _, limit := range []string{tenants.LimitConnections, tenants.LimitMessages, tenants.LimitHistoryBytes, tenants.LimitStateBytes} {
		stats.Limits[limit] = s.Limits.Of(limit)
	}
	return stats
}
