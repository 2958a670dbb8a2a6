package fleet

import (
	"fmt"
	"math"
	"time"
)

// Config describes a simulated cluster, how it is operated, and the faults that it suffers.
// Start from [DefaultConfig].
type Config struct {
	// Seed determines all random choices. The default is 1.
	Seed uint64 `json:"seed"`
	// Conns is the number of connections at the busiest hour. The default is 1,270,000.
	Conns int `json:"conns"`
	// Nodes is the number of nodes. The nodes are identical except for their weights. The
	// default is 32.
	Nodes int `json:"nodes"`
	// Length is the simulated duration. The default is 7 days.
	Length time.Duration `json:"length_ns"`
	// Swing is the drop in load from the busiest hour to the quietest, as a fraction of
	// Conns. The number of clients that stay connected permanently does not vary. The
	// default is 0.3.
	Swing float64 `json:"swing"`
	// Clients is the mix of client kinds. The default is the "mixed" population.
	Clients Population `json:"clients"`
	// Weights holds each node's placement weight, starting with the first node. Nodes
	// without an entry have a weight of 100.
	Weights []uint32 `json:"weights"`
	// Cores is the number of CPUs per node. The default is 4.
	Cores float64 `json:"cores"`
	// CoreNodes is the number of nodes that run a NATS server: 3 (the default), 5, or 0 if NATS
	// is external.
	CoreNodes int `json:"core_nodes"`
	// Subscriptions is the number of channels of each client. The default is 2.
	Subscriptions int `json:"subscriptions"`

	Edge       Edge       `json:"edge"`
	Operations Operations `json:"operations"`
	Faults     Faults     `json:"faults"`
	Costs      Costs      `json:"costs"`
}

// Edge holds the node settings that the model uses.
type Edge struct {
	AcceptRate     int           `json:"accept_rate"`      // new sockets per second per node; 0 means unlimited
	AcceptBurst    int           `json:"accept_burst"`     // sockets that can be accepted in a burst
	MaxConnections int           `json:"max_connections"`  // per node; 0 means unlimited
	PingInterval   time.Duration `json:"ping_interval_ns"` // idle time before a ping
	PongTimeout    time.Duration `json:"pong_timeout_ns"`  // time to wait for the pong
	ResumeWindow   time.Duration `json:"resume_window_ns"` // how long a session can be resumed
	DrainTimeout   time.Duration `json:"drain_timeout_ns"` // time limit for a graceful stop
	// Sessions moved per second during a drain; if 0, 2% of the node's sessions per second.
	DrainRate    int  `json:"drain_rate"`
	Multiplexing bool `json:"multiplexing"` // whether the nodes offer HTTP/2 or HTTP/3
	// Maximum load as a percentage of a node's weighted share; defaults to 125 if 0.
	BoundedPercent uint32 `json:"bounded_percent"`
}

// Operations configures how the simulated cluster is deployed and operated.
type Operations struct {
	// DeploysPerDay is the number of deploys per day. The default is 1.
	DeploysPerDay float64 `json:"deploys_per_day"`
	// Upgrade controls whether a deploy upgrades the nodes in place, one at a time. If it is
	// false, the nodes are drained and restarted. The default is true.
	Upgrade bool `json:"upgrade"`
	// DeployBatch is the number of nodes that restart at a time if Upgrade is false. The
	// default is 1% of the nodes, with a minimum of one node.
	DeployBatch int `json:"deploy_batch"`
	// Moves controls whether planned maintenance transfers sessions to other nodes without
	// disconnecting the clients. If it is false, the clients' connections are closed
	// instead. The default is true.
	Moves bool `json:"moves"`
	// Detector enables the failure detector. If Detector is false, a dead node stays in the
	// ring until the node restarts. The default is true.
	Detector bool `json:"detector"`
	// Rebalance controls whether sessions are redistributed after a rolling restart and after
	// a failed node returns. The default is true.
	Rebalance bool `json:"rebalance"`
	// RebalanceRate is the number of sessions that a rebalance moves per second. The
	// default is 200, which matches the admin API. In a large fleet, the default is raised
	// so that all connections could be moved in an hour.
	RebalanceRate int `json:"rebalance_rate"`
}

// Faults configures random failures. Each field whose name ends in MTBF is a mean time
// between failures. Setting such a field to 0 disables that type of failure.
type Faults struct {
	// CrashMTBF is the mean time between crashes of each node. The default is 32 weeks,
	// which is one crash per week in a cluster of 32 nodes.
	CrashMTBF time.Duration `json:"crash_mtbf_ns"`
	// MachineShare is the fraction of crashes that also take down the machine. The default
	// is 0.5.
	MachineShare float64 `json:"machine_share"`
	// UpgradeCrashShare is the fraction of in-place deploys whose binary passes the checks
	// but crashes after it has taken over the first node's sockets. The default of 0.01 is
	// an estimate. Failures that the node rolls back close nothing and are not modeled.
	UpgradeCrashShare float64 `json:"upgrade_crash_share"`
	// PauseMTBF is the mean time between pauses of each node. A pause models a stalled VM
	// and lasts PauseMean on average. The defaults of 30 days and 1 s are estimates.
	PauseMTBF time.Duration `json:"pause_mtbf_ns"`
	PauseMean time.Duration `json:"pause_mean_ns"`
	// JitterMTBF is the mean time between periods of erratic latency on each node (default
	// 60 days). Each period lasts for JitterLength (default 10 minutes). During such a
	// period, the mean lifetime of the node's connections is JitterHazard (default 10
	// hours).
	JitterMTBF   time.Duration `json:"jitter_mtbf_ns"`
	JitterLength time.Duration `json:"jitter_length_ns"`
	JitterHazard time.Duration `json:"jitter_hazard_ns"`
	// CutMTBF is the mean time between network outages in the whole fleet (default 3 days).
	// In each outage, a fraction of the network paths given by CutShare (default 5%) drops
	// all packets. An outage lasts CutMean on average (default 20 s).
	CutMTBF  time.Duration `json:"cut_mtbf_ns"`
	CutMean  time.Duration `json:"cut_mean_ns"`
	CutShare float64       `json:"cut_share"`
	// NATSMTBF is the mean time between NATS outages in the whole fleet (default 30 days).
	// An outage lasts NATSMean on average (default 30 s).
	NATSMTBF time.Duration `json:"nats_mtbf_ns"`
	NATSMean time.Duration `json:"nats_mean_ns"`
	// Storm is the fraction of all connections that drop simultaneously halfway through the
	// run. The default is 0.
	Storm float64 `json:"storm"`
}

const (
	day  = 24 * time.Hour
	week = 7 * day
)

// DefaultConfig returns a fleet of 32 nodes with hawser's default settings, one in-place
// deploy per day and one crash per week.
func DefaultConfig() Config {
	mixed, _ := PopulationOf("mixed")
	return Config{
		Seed: 1, Conns: 1_270_000, Nodes: 32, Length: week, Swing: 0.3, Clients: mixed, Cores: 4,
		CoreNodes: 3, Subscriptions: 2,
		Edge: Edge{
			AcceptRate: 2000, AcceptBurst: 2000, MaxConnections: 100_000,
			PingInterval: 25 * time.Second, PongTimeout: 10 * time.Second,
			ResumeWindow: 2 * time.Minute, DrainTimeout: 30 * time.Second,
		},
		Operations: Operations{DeploysPerDay: 1, Upgrade: true, Moves: true, Detector: true, Rebalance: true},
		Faults: Faults{
			CrashMTBF: 32 * week, MachineShare: 0.5, UpgradeCrashShare: 0.01,
			PauseMTBF: 30 * day, PauseMean: time.Second,
			JitterMTBF: 60 * day, JitterLength: 10 * time.Minute, JitterHazard: 10 * time.Hour,
			CutMTBF: 3 * day, CutMean: 20 * time.Second, CutShare: 0.05,
			NATSMTBF: 30 * day, NATSMean: 30 * time.Second,
		},
		Costs: DefaultCosts(),
	}
}

// Limits on the size of a simulated fleet. They are necessary because every change to the
// placement ring rebuilds it, which takes 35 ms for 1000 nodes with 160 points each.
const (
	maxConns = 1_000_000_000
	maxNodes = 2000
	maxDays  = 366
)

// Validate returns an error for the first invalid field. The error includes the value and
// the accepted range.
func (c Config) Validate() error {
	for _, f := range []struct {
		field             string
		value, least, top float64
	}{
		{"Conns", float64(c.Conns), 1, maxConns},
		{"Nodes", float64(c.Nodes), 1, maxNodes},
		{"Length (days)", c.Length.Hours() / 24, 1.0 / 24, maxDays},
		{"Swing", c.Swing, 0, 0.95},
		{"Cores", c.Cores, 0.1, 1024},
		{"Subscriptions", float64(c.Subscriptions), 1, 10_000},
		{"Edge.AcceptRate", float64(c.Edge.AcceptRate), 0, 1_000_000},
		{"Edge.AcceptBurst", float64(c.Edge.AcceptBurst), 1, 1_000_000},
		{"Edge.MaxConnections", float64(c.Edge.MaxConnections), 0, 10_000_000},
		{"Edge.PingInterval (seconds)", c.Edge.PingInterval.Seconds(), 0.1, 600},
		{"Edge.PongTimeout (seconds)", c.Edge.PongTimeout.Seconds(), 0.05, 300},
		{"Edge.ResumeWindow (seconds)", c.Edge.ResumeWindow.Seconds(), 0, 86_400},
		{"Edge.DrainTimeout (seconds)", c.Edge.DrainTimeout.Seconds(), 1, 3600},
		{"Edge.DrainRate", float64(c.Edge.DrainRate), 0, 1_000_000},
		{"Operations.DeploysPerDay", c.Operations.DeploysPerDay, 0, 24},
		{"Operations.DeployBatch", float64(c.Operations.DeployBatch), 0, float64(c.Nodes)},
		{"Operations.RebalanceRate", float64(c.Operations.RebalanceRate), 0, 1_000_000},
		{"Faults.MachineShare", c.Faults.MachineShare, 0, 1},
		{"Faults.UpgradeCrashShare", c.Faults.UpgradeCrashShare, 0, 1},
		{"Faults.CutShare", c.Faults.CutShare, 0, 1},
		{"Faults.Storm", c.Faults.Storm, 0, 1},
		{"Costs.Busy", c.Costs.Busy, 0, 0.99},
	} {
		if !(f.value >= f.least && f.value <= f.top) {
			return fmt.Errorf("fleet: %s is %v, but must be between %v and %v", f.field, f.value, f.least, f.top)
		}
	}
	if c.CoreNodes != 0 && c.CoreNodes != 3 && c.CoreNodes != 5 {
		return fmt.Errorf("fleet: CoreNodes is %d, but must be 0, 3 or 5", c.CoreNodes)
	}
	if len(c.Weights) > c.Nodes {
		return fmt.Errorf("fleet: Weights has %d entries, but there are only %d nodes", len(c.Weights), c.Nodes)
	}
	if err := c.Clients.validate(); err != nil {
		return err
	}
	return c.checkCapacity()
}

// maxFull is the highest utilization allowed at the busiest hour. At a higher utilization,
// most new clients would be rejected, and simulating their retries would take hours.
const maxFull = 0.99

// checkCapacity returns an error if the load exceeds the nodes' connection limit or accept
// rate, or the CPU time of the core nodes.
func (c Config) checkCapacity() error {
	if most := int(maxFull * float64(c.Nodes) * float64(c.Edge.MaxConnections)); most > 0 && c.Conns > most {
		return fmt.Errorf("fleet: Conns is %d, but must be at most %d (99%% of the capacity of %d nodes with "+
			"Edge.MaxConnections %d); add nodes or raise the limit",
			c.Conns, most, c.Nodes, c.Edge.MaxConnections)
	}
	coming := c.attemptsPerSecond()
	if most := float64(c.Nodes) * float64(c.Edge.AcceptRate); most > 0 && coming > maxFull*most {
		return fmt.Errorf("fleet: Edge.AcceptRate %d is too low: %.0f clients connect per second at the busiest "+
			"hour, but %d nodes accept only %.0f; set it to at least %.0f",
			c.Edge.AcceptRate, coming, c.Nodes, most, math.Ceil(coming/maxFull/float64(c.Nodes)))
	}
	if load := coming * c.coreTime().Seconds(); load > maxFull {
		return fmt.Errorf("fleet: the subscriptions of %.0f new clients per second need %.0f%% of a core node's "+
			"spare CPU time; raise Cores, or set CoreNodes to 0",
			coming, 100*load)
	}
	return nil
}

// attemptsPerSecond returns the rate at which clients connect at the busiest hour if no
// fault occurs.
func (c Config) attemptsPerSecond() (rate float64) {
	for _, k := range c.Clients.Kinds {
		for _, mean := range k.lifetimes() {
			if mean > 0 {
				rate += k.Share * float64(c.Conns) / mean.Seconds()
			}
		}
	}
	return rate
}

// Expect roughly estimates how much CPU time [Run] needs for c. Its constants were measured
// with the "mixed" population on 32 nodes, and are extrapolated to other sizes.
func (c Config) Expect() time.Duration {
	// CPU seconds per node and simulated day, and per node and ring change.
	const batched, unbatched, detector, ringChange = 0.005, 0.35, 0.8, 40e-6
	days, nodes := c.Length.Hours()/24, float64(c.Nodes)
	faulty := min(1, nodes/3200) // fraction of the time during which some node has a fault
	each := batched + faulty*(unbatched+detector)
	if c.batchLength() == 0 {
		each = unbatched + faulty*detector
	}
	changes := nodes
	if !c.Operations.Upgrade {
		changes += 2 * nodes * c.Operations.DeploysPerDay * days
	}
	return fromSeconds(each*nodes*days + ringChange*nodes*changes)
}

func fromSeconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }
