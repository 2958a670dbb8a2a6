package report

// Figure describes one metric in a [Result].
type Figure struct {
	Name    string
	Unit    string // "s", "%", or "" for counts and ratios
	Better  Better
	Explain string
}

// Better indicates whether higher or lower values of a metric are preferred.
type Better int8

// Directions of improvement.
const (
	Neither Better = 0
	Lower   Better = -1
	Higher  Better = 1
)

// Figures describes every metric, in the order used in reports. The metric names must never
// change, because saved results and the budgets in scenarios refer to them.
var Figures = []Figure{
	{"outage.publish", "s", Lower, "Longest time that all publications to a channel waited or failed."},
	{"outage.ready", "s", Lower, "Longest time without a ready node."},
	{"disconnect.rate", "%", Lower, "Number of unwanted disconnects in five minutes, as a percentage of the connected clients."},
	{"disconnect.fabric", "%", Lower, "The portion of the disconnect rate that is caused by hawser, its machines or NATS."},
	{"disconnect.operator", "%", Lower, "The portion of the disconnect rate that is caused by planned work."},
	{"disconnect.network", "%", Lower, "The portion of the disconnect rate that is caused by network faults."},
	{"disconnect.client", "%", Lower, "The portion of the disconnect rate that is caused by clients."},
	{"disconnect.unknown", "%", Lower, "The portion of the disconnect rate that has no known cause."},
	{"disconnects", "", Lower, "Number of unwanted disconnects."},
	{"reconnect.p50", "s", Lower, "Median reconnect time, measured from when the application is notified of the disconnect."},
	{"reconnect.p99", "s", Lower, "99th percentile of the reconnect time."},
	{"reconnect.p999", "s", Lower, "99.9th percentile of the reconnect time."},
	{"reconnect.max", "s", Lower, "Longest reconnect time."},
	{"offline.p50", "s", Lower, "Median offline time, measured from when a client's last socket closes until the client reconnects."},
	{"offline.p99", "s", Lower, "99th percentile of the offline time."},
	{"offline.max", "s", Lower, "Longest offline time."},
	{"recovered", "", Higher, "Fraction of resubscriptions that recovered all missed publications. The value is 1 if no client resubscribed."},
	{"resumed", "", Higher, "Fraction of reconnects that resumed the previous session. The value is 1 if no client reconnected."},
	{"published", "", Neither, "Number of publications sent."},
	{"acked", "", Neither, "Number of publications acknowledged as stored."},
	{"delivered", "", Neither, "Number of publications delivered to client applications."},
	{"lost", "", Lower, "Number of lost publications (violations of invariant I1)."},
	{"duplicates", "", Lower, "Number of duplicate deliveries (violations of invariant I4)."},
	{"gaps", "", Lower, "Number of gaps reported to clients."},
	{"moves", "", Neither, "Number of times that a session moved to another node without a disconnect."},
	{"evictions", "", Lower, "Number of eviction reports. Each node that observes an eviction reports it once."},
	{"online.mean", "", Neither, "Mean number of connected clients during the run."},
	{"ring.converged", "s", Lower, "Longest time that a new version of the placement ring took to reach all running nodes."},
	{"ready.red", "s", Lower, "Total time that nodes were running but not ready."},
}
