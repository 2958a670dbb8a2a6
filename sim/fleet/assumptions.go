package fleet

import (
	"fmt"
	"io"
	"strings"
	"time"
)

// Assumptions describes the model's main inputs, with one entry per topic.
func (c Config) Assumptions() []string {
	f := c.Faults
	var kinds []string
	for _, k := range c.Clients.Kinds {
		kinds = append(kinds, fmt.Sprintf("%.3g%% %s (round-trip time %s, network change %s, path reset %s, %.2g%% fail to move when asked)",
			100*k.Share, k.Name, formatDuration(k.RTT), formatInterval(k.NetworkChange), formatInterval(k.PathReset), 100*k.MoveMiss))
	}
	return []string{
		fmt.Sprintf("Faults per node: crash %s (%.3g%% of crashes take down the machine); pause of %s %s; slowdown of %s %s.",
			formatInterval(f.CrashMTBF), 100*f.MachineShare, formatDuration(f.PauseMean), formatInterval(f.PauseMTBF), formatDuration(f.JitterLength), formatInterval(f.JitterMTBF)),
		fmt.Sprintf("Other faults: failure of %.3g%% of network paths for %s %s; NATS outage of %s %s. Deploys per day: %.3g.",
			100*f.CutShare, formatDuration(f.CutMean), formatInterval(f.CutMTBF), formatDuration(f.NATSMean), formatInterval(f.NATSMTBF), c.Operations.DeploysPerDay),
		"Clients: " + strings.Join(kinds, "; ") + ".",
		fmt.Sprintf("A connection attempt takes %d round trips and %v of CPU (measured without TLS), so its duration depends mainly on the round-trip time.",
			c.Costs.RoundTrips, c.Costs.Handshake),
		"Load balancers never route to a failed node. Kernels, NICs and partitions between nodes are not modeled.",
	}
}

func (c Config) writeAssumptions(w io.Writer) {
	fmt.Fprint(w, "\nAssumptions. The results are computed from these inputs, not measured. Use -o json to list all inputs.\n")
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
