package fleet

import (
	"fmt"
	"io"
	"time"
)

// Assumptions describes the model's main inputs, with one entry per topic.
func (c Config) Assumptions() []string {
	all := append(c.describeFaults(), c.describeDeploys(), c.describeCore())
	for _, k := range c.Clients.Kinds {
		all = append(all, k.describe(c.Edge))
	}
	return append(all,
		"Clients that cannot move have no SDK, or use the Pusher or Centrifugo protocol.",
		"Connections that are not carried use a CBC cipher suite of TLS 1.2, "+
			"or HTTP/2 or HTTP/3 if the configuration enables them.",
		fmt.Sprintf("A connection attempt takes %d round trips and %v of CPU with a full TLS handshake, "+
			"plus %v to resume a session. All clients reconnect with the SDKs' delays.",
			c.Costs.RoundTrips, c.Costs.Handshake, c.Costs.Resume),
		"The CPU times come from hawser's benchmarks. The built-in failure rates, "+
			"client shares and round-trip times are estimates.",
		"Load balancers never route to a failed node. Kernels, NICs and partitions between nodes are not modeled.")
}

func (c Config) describeFaults() []string {
	f := c.Faults
	crashes := "Crashes are disabled."
	if f.CrashMTBF > 0 {
		crashes = fmt.Sprintf("Each node crashes %s, and %.3g%% of crashes take down the machine. "+
			"This alone gives an expected disconnect rate of %s.",
			formatInterval(f.CrashMTBF), 100*f.MachineShare,
			formatPercent(100*windowLength.Seconds()/f.CrashMTBF.Seconds()))
	}
	others := fmt.Sprintf(
		"Faults of the whole fleet: failure of %.3g%% of network paths for %s %s; NATS outage of %s %s.",
		100*f.CutShare,
		formatDuration(f.CutMean),
		formatInterval(f.CutMTBF),
		formatDuration(f.NATSMean),
		formatInterval(f.NATSMTBF),
	)
	if f.Storm > 0 {
		others += fmt.Sprintf(" Halfway through the run, %.3g%% of the connections drop at once.", 100*f.Storm)
	}
	return []string{crashes,
		fmt.Sprintf("Other faults per node: pause of %s %s; slowdown of %s %s, during which a connection times out %s.",
			formatDuration(f.PauseMean), formatInterval(f.PauseMTBF), formatDuration(f.JitterLength),
			formatInterval(f.JitterMTBF), formatInterval(f.JitterHazard)),
		others}
}

func (c Config) describeCore() string {
	text := fmt.Sprintf("Each client has %d subscriptions. A subscription takes %v of CPU on the client's node",
		c.Subscriptions, c.Costs.Subscribe)
	if c.CoreNodes == 0 {
		return text + ". NATS is external, and its capacity is not modeled."
	}
	return text +
		fmt.Sprintf(" and %v on each of the %d core nodes. If a core node crashes, "+
			"the nodes that use it are degraded for at least %v, "+
			"plus %v if its machine has failed. Their clients stay connected.",
			c.Costs.SubscribeOnCore, c.coreNodes(), c.Costs.CoreFailover, c.Costs.CoreTimeout)
}

func (c Config) describeDeploys() string {
	o := c.Operations
	text := fmt.Sprintf("Deploys per day: %.3g.", o.DeploysPerDay)
	switch {
	case o.DeploysPerDay == 0:
	case o.Upgrade:
		text += fmt.Sprintf(" Every deploy upgrades in place, and no node is ever drained for maintenance. "+
			"In %.3g%% of deploys, the new binary crashes with all sockets of one node.",
			100*c.Faults.UpgradeCrashShare)
	default:
		text += " Every deploy drains and restarts the nodes."
	}
	if !o.Moves {
		text += " Clients are closed instead of being moved."
	}
	return text
}

func (k Kind) describe(e Edge) string {
	return fmt.Sprintf("%.3g%% %s clients: round-trip time %s; network change %s; path reset %s; %.3g%% cannot move; "+
		"%.2g%% of the others fail to move; %.3g%% are not carried by an upgrade.",
		100*k.Share, k.Name, formatDuration(k.RTT), formatInterval(k.NetworkChange), formatInterval(k.PathReset),
		100*k.CannotMove, 100*k.MoveMiss, 100*k.uncarriedShare(e))
}

func (c Config) writeAssumptions(w io.Writer) {
	fmt.Fprint(w,
		"\nAssumptions. The results are computed from these inputs, not measured. Use -o json to list all inputs.\n")
	for _, sentence := range c.Assumptions() {
		fmt.Fprintf(w, "- %s\n", sentence)
	}
}

// formatInterval formats the mean time between events. A value of zero is formatted as
// "disabled".
func formatInterval(mean time.Duration) string {
	switch {
	case mean == 0:
		return "disabled"
	case mean >= 2*day:
		return "every " + formatDays(mean)
	}
	return fmt.Sprintf("every %.3g h", mean.Hours())
}
