package metrics

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"hawser/cluster/admin/api"
	"hawser/cluster/fabric/journal"
	"hawser/proto/cause"
)

type appCalls struct {
	// Number of application API requests that are currently streaming text into a state channel.
	Appends int `metric:"hawser_app_appends"`
	// Estimated memory of the application API calls in progress, apart from small calls, in bytes.
	MemoryBytes int `metric:"hawser_app_calls_memory_bytes"`
}

// RegisterCalls registers the number of append requests and the memory of the API calls in progress.
func RegisterCalls(r prometheus.Registerer, appends, memoryBytes func() int) {
	Register(r, func() appCalls { return appCalls{appends(), memoryBytes()} })
}

type tenantCopy struct {
	// Number of registered tenants, including suspended tenants.
	Registered int `metric:"hawser_cluster_tenants"`
	// 1 if the cluster has changed a tenant and this node has not applied the change yet, and 0 otherwise.
	Outdated bool `metric:"hawser_cluster_tenants_outdated"`
}

// RegisterTenantCopy registers the metrics of the node's copy of the registered tenants.
func RegisterTenantCopy(r prometheus.Registerer, registered func() int, outdated func() bool) {
	Register(r, func() tenantCopy { return tenantCopy{registered(), outdated()} })
}

type storedSettings struct {
	// Version of the stored settings that this node uses, or 0 if it uses its own files.
	Version uint64 `metric:"hawser_cluster_settings_version"`
	// 1 if this node refuses clients because it may not have the cluster's current settings, and 0 otherwise.
	Outdated bool `metric:"hawser_cluster_settings_outdated"`
}

// RegisterStoredSettings registers the metrics of the stored settings.
func RegisterStoredSettings(r prometheus.Registerer, version func() uint64, outdated func() bool) {
	Register(r, func() storedSettings { return storedSettings{version(), outdated()} })
}

type disconnects struct {
	// Number of connections on all nodes that hawser, its machines or a deploy ended in the last five minutes, by
	// cause. The leader updates this metric every 5 seconds. Other nodes report 0.
	ByCause map[string]int     `metric:"hawser_journal_disconnects" label:"cause"`
	Periods []disconnectPeriod `metric:"*"`
}

type disconnectPeriod struct {
	Period string `label:"period"`
	// The cluster's disconnect rate as a fraction, for the last 5m, 1h and 1d. Only the leader reports this metric.
	Rate float64 `metric:"hawser_journal_disconnect_ratio"`
	// Median time from a disconnect until the session resumed, for the last 5m, 1h and 1d. It is 0 if no session
	// resumed. Only the leader reports this metric.
	ReconnectP50 float64 `metric:"hawser_journal_reconnect_median_seconds"`
	// 99th percentile of the time from a disconnect until the session resumed, for the last 5m, 1h and 1d. It is 0
	// if no session resumed. Only the leader reports this metric.
	ReconnectP99 float64 `metric:"hawser_journal_reconnect_tail_seconds"`
}

var disconnectPeriods = map[string]time.Duration{"5m": journal.RateWindow, "1h": time.Hour, "1d": journal.TallyPeriod}

// RegisterDisconnects registers the disconnect rate and the time to reconnect. The function returns nil if this
// node does not report them.
func RegisterDisconnects(r prometheus.Registerer, read func(period time.Duration) *journal.Figures) {
	Register(r, func() disconnects {
		s := disconnects{ByCause: map[string]int{}}
		var recent map[cause.Code]int
		for name, period := range disconnectPeriods {
			f := read(period)
			if f == nil {
				continue
			}
			if period == journal.RateWindow {
				recent = f.Causes
			}
			s.Periods = append(s.Periods,
				disconnectPeriod{name, f.Rate, f.ReconnectP50.Seconds(), f.ReconnectP99.Seconds()})
		}
		for _, c := range cause.All() {
			if c.Code.IsDisconnect(cause.EndNode) {
				s.ByCause[c.Name] = recent[c.Code]
			}
		}
		return s
	})
}

// Settings lists the configuration keys that need an operator's attention.
type Settings struct {
	Different      map[string][]string // by node ID; empty unless this node is the leader
	PendingRestart []string
}

type settingStats struct {
	// 1 for each changed setting that the last reload could not apply, because it requires a restart.
	PendingRestart map[string]bool    `metric:"hawser_node_setting_pending_restart" label:"setting"`
	Different      []differentSetting `metric:"*"`
}

type differentSetting struct {
	Node    string `label:"node"`
	Setting string `label:"setting"`
	// 1 for each setting that must be equal on all nodes, but in which the given node differs from the others. Only
	// the leader reports this metric.
	Differs bool `metric:"hawser_cluster_setting_differs"`
}

// RegisterSettings registers the metrics about the configuration.
func RegisterSettings(r prometheus.Registerer, read func() Settings) {
	Register(r, func() settingStats {
		now, s := read(), settingStats{PendingRestart: map[string]bool{}}
		for _, key := range now.PendingRestart {
			s.PendingRestart[key] = true
		}
		for node, keys := range now.Different {
			for _, key := range keys {
				s.Different = append(s.Different, differentSetting{node, key, true})
			}
		}
		return s
	})
}

// UpgradeRefused is the outcome of an in-place upgrade that did not pass its checks. The other
// outcomes are the final values of api.Upgrade.State.
const UpgradeRefused = "refused"

// Upgrades describes a node's in-place upgrades.
type Upgrades struct {
	// Number of in-place upgrades since the process was started. The outcome is "done", "refused" (a check failed),
	// "failed" (the node could not pause) or "rolled_back" (the new binary could not start). Unlike other counters,
	// this one is not reset by an upgrade.
	Outcomes map[string]uint64 `metric:"hawser_node_upgrades_total" label:"outcome"`
	// Time during which the node did not read from its clients in the last in-place upgrade, in seconds.
	Pause time.Duration `metric:"hawser_node_upgrade_pause_seconds"`
	// Number of connections in the last in-place upgrade. The outcome is "carried" (the socket stayed open), "moved"
	// or "closed".
	Carried int `metric:"hawser_node_upgrade_connections" label:"outcome=carried"`
	Moved   int `metric:"hawser_node_upgrade_connections" label:"outcome=moved"`
	Closed  int `metric:"hawser_node_upgrade_connections" label:"outcome=closed"`
}

// RegisterUpgrades registers the metrics of in-place upgrades.
func RegisterUpgrades(r prometheus.Registerer, read func() Upgrades) {
	Register(r, func() Upgrades {
		u, outcomes := read(), map[string]uint64{}
		for _, outcome := range []string{api.UpgradeDone, UpgradeRefused, api.UpgradeFailed, api.UpgradeRolledBack} {
			outcomes[outcome] = u.Outcomes[outcome]
		}
		u.Outcomes = outcomes
		return u
	})
}
