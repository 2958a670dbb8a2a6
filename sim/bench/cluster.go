package bench

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"hawser/sim/bench/server"
)

const (
	clusterConns = 3000 // default for --conns
	// clusterTimeout limits the duration of the whole command.
	clusterTimeout = 40 * time.Minute
	maxChannels    = 100_000 // upper limit for --channels
	maxWeight      = 10_000  // upper limit for --weights, the same as for the cluster.weight setting
)

// clusterOptions are the flags of `hawser bench cluster`.
type clusterOptions struct {
	options
	conns     int
	channels  int
	weights   []int
	placement string
	other     string // value of --compare: "", "accept" or "centrifugo"
	// centrifugo is the path of the Centrifugo binary.
	centrifugo string
	phases     []string
	rest       time.Duration
}

// newClusterCommand returns `hawser bench cluster`.
func newClusterCommand(shared *options, launch server.Launcher) *cobra.Command {
	o := new(clusterOptions)
	cmd := &cobra.Command{Use: "cluster", Args: cobra.NoArgs,
		Short: "Measure a three-node cluster behind a round-robin load balancer",
		Long: "Start three nodes with embedded NATS and distribute --conns clients among them round-robin.\n" +
			"Clients keep their resume tokens, reconnect after a disconnect, and follow move requests.\n\n" +
			"  hawser bench cluster --conns 12000 --compare accept\n\n" +
			"Results are reported separately for each phase:\n\n" + clusterHelp() + "\n\n" +
			"--compare centrifugo also runs the phases " + strings.Join(centrifugoPhases, ", ") + " on three Centrifugo servers\n" +
			"with a NATS broker. To install Centrifugo and run the comparison:\n\n" +
			"  " + centrifugoBuild + "\n" +
			"  hawser bench cluster --conns 12000 --compare centrifugo --centrifugo $HOME/bin/centrifugo",
		PreRunE: func(*cobra.Command, []string) error {
			o.options = *shared
			return o.validate()
		},
		RunE: func(cmd *cobra.Command, _ []string) error {
			return o.preset().run(cmd, launch)
		}}
	f := cmd.Flags()
	f.IntVar(&o.conns, "conns", clusterConns, "total number of clients")
	f.IntVar(&o.channels, "channels", 1000, "number of channels; each client subscribes to one")
	f.IntSliceVar(&o.weights, "weights", []int{100, 100, 100}, "placement weight of each of the three nodes")
	f.StringVar(&o.placement, "placement", "relay", "cluster.placement setting of the nodes: \"relay\", \"redirect\" or \"accept\"")
	f.StringVar(&o.other, "compare", "", "repeat the benchmark for comparison: \"accept\" (hawser with cluster.placement set to accept) or \"centrifugo\"")
	f.StringVar(&o.centrifugo, "centrifugo", "", "path of the Centrifugo binary for --compare centrifugo")
	f.StringSliceVar(&o.phases, "phases", clusterPhaseNames(), "phases to run; the order of the list is ignored, and the connect phase always runs")
	f.DurationVar(&o.rest, "rest", 30*time.Second, "how long to leave the cluster idle before measuring memory and counting relayed sessions again")
	return cmd
}

// validate returns an error for the first invalid flag.
func (o clusterOptions) validate() error {
	o.options.conns, o.options.other = o.conns, ""
	if err := o.options.validate(); err != nil {
		return err
	}
	if o.conns < clusterNodes {
		return fmt.Errorf("--conns %d: must be at least %d, one for each node", o.conns, clusterNodes)
	}
	// Allow three file descriptors for every two clients. While one node is down, each
	// remaining node may accept half of the clients and relay them all to its peer (two
	// descriptors each). It may also be the home node for the other half (one descriptor
	// each).
	if err := checkFiles(o.conns * 3 / 2); err != nil {
		return fmt.Errorf("a cluster node needs up to 3 file descriptors for every 2 clients: %w", err)
	}
	if err := checkRanges(flagRange{"channels", float64(o.channels), 1, maxChannels}); err != nil {
		return err
	}
	if len(o.weights) != clusterNodes {
		return fmt.Errorf("--weights: got %d values, but there are %d nodes", len(o.weights), clusterNodes)
	}
	for _, w := range o.weights {
		if w < 1 || w > maxWeight {
			return fmt.Errorf("--weights %d: each weight must be between 1 and %d", w, maxWeight)
		}
	}
	if !slices.Contains([]string{"relay", "redirect", "accept"}, o.placement) {
		return fmt.Errorf("--placement %q: must be \"relay\", \"redirect\" or \"accept\"", o.placement)
	}
	switch o.other {
	case "", "accept":
	case "centrifugo":
		if o.centrifugo == "" {
			return fmt.Errorf("--compare centrifugo requires --centrifugo PATH; install the binary with: %s", centrifugoBuild)
		}
		if o.protocol != "proto" {
			return fmt.Errorf("--protocol %s: must be proto with --compare centrifugo", o.protocol)
		}
	default:
		return fmt.Errorf("--compare %q: must be \"accept\" or \"centrifugo\"", o.other)
	}
	return cmp.Or(checkDuration("rest", o.rest), checkPhases(o.phases, clusterPhaseNames()))
}

// channel returns the name of the channel that the given client subscribes to.
func (o clusterOptions) channel(client int) string {
	return "bench.cluster." + strconv.Itoa(client%o.channels)
}

// preset measures a hawser cluster and, if requested, a second cluster for comparison.
func (o clusterOptions) preset() preset {
	p := preset{name: "cluster", conns: o.conns, format: o.format, timeout: clusterTimeout}
	p.report = newReport(o.options)
	add := func(name string, o clusterOptions, notes ...string) {
		p.targets = append(p.targets, presetTarget{name, notes, func(t *trial) workload {
			return &clusterRun{trial: t, options: o, isCentrifugo: name == "centrifugo"}
		}})
	}
	name := "hawser"
	if o.placement != "relay" {
		name += " " + o.placement
	}
	add(name, o)
	switch o.other {
	case "accept":
		o.placement = o.other
		add("hawser accept", o)
	case "centrifugo":
		add("centrifugo", o,
			"centrifugo: CPU and memory include its NATS server, which is embedded in an otherwise idle hawser node")
	}
	return p
}
