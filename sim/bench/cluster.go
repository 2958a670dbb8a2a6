package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"hawser/sim/bench/server"
)

const (
	clusterConns = 3000 // unless --conns says another number
	// clusterMost bounds the whole command.
	clusterMost = 40 * time.Minute
	maxChannels = 100_000 // the most that --channels takes
	maxWeight   = 10_000  // as cluster.weight
)

// clusterOptions are the flags of `hawser bench cluster`.
type clusterOptions struct {
	options
	conns     int
	channels  int
	weights   []int
	placement string
	other     string // "", "accept" or "centrifugo"
	// centrifugo is the program for other.
	centrifugo string
	phases     []string
	rest       time.Duration
}

// newClusterCommand returns `hawser bench cluster`.
func newClusterCommand(shared *options, launch server.Launcher) *cobra.Command {
	o := new(clusterOptions)
	cmd := &cobra.Command{Use: "cluster", Args: cobra.NoArgs,
		Short: "what a cluster costs beyond its nodes: three nodes behind a balancer that knows nothing",
		Long: "cluster starts three nodes with embedded NATS and leads --conns clients to them in turn, as a balancer\n" +
			"that knows nothing does. Clients keep their resume token, come back when they are cut, and follow the\n" +
			"server's move messages. It uses loopback only and ends all that it started:\n\n" +
			"  hawser bench cluster --conns 12000 --compare accept\n\n" +
			"The phases, each with figures of its own:\n" + clusterHelp() + "\n\n" +
			"--compare centrifugo plays " + strings.Join(centrifugoPhases, ", ") + " on three Centrifugo servers with a NATS broker too. Build it once:\n\n" +
			"  " + centrifugoBuild + "\n" +
			"  hawser bench cluster --conns 12000 --compare centrifugo --centrifugo $HOME/bin/centrifugo",
		PreRunE: func(*cobra.Command, []string) error {
			o.options = *shared
			return o.validate()
		},
		RunE: func(cmd *cobra.Command, _ []string) error {
			return runCluster(cmd.Context(), cmd.OutOrStdout(), cmd.ErrOrStderr(), *o, launch)
		}}
	f := cmd.Flags()
	f.IntVar(&o.conns, "conns", clusterConns, "clients, over all nodes")
	f.IntVar(&o.channels, "channels", 1000, "channels that the clients are spread over, one each")
	f.IntSliceVar(&o.weights, "weights", []int{100, 100, 100}, "weight of each node")
	f.StringVar(&o.placement, "placement", "relay", "cluster.placement of the nodes: relay, redirect, accept")
	f.StringVar(&o.other, "compare", "", "do the same with other servers: accept, hawser with that placement as a control; centrifugo")
	f.StringVar(&o.centrifugo, "centrifugo", "", "the program for --compare centrifugo")
	f.StringSliceVar(&o.phases, "phases", clusterPhaseNames(), "which phases, in this order; connect is always the first")
	f.DurationVar(&o.rest, "rest", 30*time.Second, "how long the cluster is left alone before its memory is read, and before relays are counted again")
	return cmd
}

// validate reports the first flag that cannot work.
func (o clusterOptions) validate() error {
	o.options.conns, o.options.other = o.conns, ""
	if err := o.options.validate(); err != nil {
		return err
	}
	if o.conns < clusterNodes {
		return fmt.Errorf("--conns %d: want at least one for each of %d nodes", o.conns, clusterNodes)
	}
	// While one node is away, each of the others may have half of the clients,
	// pass all of these on and serve as many of its neighbour's.
	if err := checkFiles(o.conns * 3 / 2); err != nil {
		return fmt.Errorf("cluster needs up to 3 descriptors in a node for 2 clients: %w", err)
	}
	if o.channels < 1 || o.channels > maxChannels {
		return fmt.Errorf("--channels %d: want 1 to %d", o.channels, maxChannels)
	}
	if len(o.weights) != clusterNodes {
		return fmt.Errorf("--weights: got %d, want %d", len(o.weights), clusterNodes)
	}
	for _, w := range o.weights {
		if w < 1 || w > maxWeight {
			return fmt.Errorf("--weights %d: want 1 to %d each", w, maxWeight)
		}
	}
	if !slices.Contains([]string{"relay", "redirect", "accept"}, o.placement) {
		return fmt.Errorf("--placement %q: want relay, redirect or accept", o.placement)
	}
	switch o.other {
	case "", "accept":
	case "centrifugo":
		if o.centrifugo == "" {
			return fmt.Errorf("--compare centrifugo: want its program in --centrifugo: %s", centrifugoBuild)
		}
		if o.protocol != "proto" {
			return fmt.Errorf("--compare centrifugo --protocol %s: want proto", o.protocol)
		}
	default:
		return fmt.Errorf("--compare %q: want accept or centrifugo", o.other)
	}
	if o.rest <= 0 || o.rest > maxDuration {
		return fmt.Errorf("--rest %v: want above 0 and at most %v", o.rest, maxDuration)
	}
	for _, name := range o.phases {
		if !slices.Contains(clusterPhaseNames(), name) {
			return fmt.Errorf("--phases %q: want some of %s", name, strings.Join(clusterPhaseNames(), ", "))
		}
	}
	return nil
}

// channel is that of a client.
func (o clusterOptions) channel(client int) string {
	return "bench.cluster." + strconv.Itoa(client%o.channels)
}

// runCluster measures a cluster, and another one when asked to, and prints what
// there is, also after an error.
func runCluster(ctx context.Context, out, progress io.Writer, o clusterOptions, launch server.Launcher) error {
	ctx, stop := interruptible(ctx)
	defer stop()
	ctx, cancel := context.WithTimeoutCause(ctx, clusterMost, fmt.Errorf("bench: cluster: not done within %v", clusterMost))
	defer cancel()
	report := newReport(o.options)
	name := "hawser"
	if o.placement != "relay" {
		name += " " + o.placement
	}
	err := report.measureCluster(ctx, progress, name, o, launch, openHawserCluster)
	if err == nil && o.other == "accept" {
		o.placement = o.other
		err = report.measureCluster(ctx, progress, "hawser accept", o, launch, openHawserCluster)
	} else if err == nil && o.other == "centrifugo" {
		report.note("centrifugo: its CPU and memory include those of its NATS server, which is the one inside an idle hawser")
		err = report.measureCluster(ctx, progress, "centrifugo", o, launch, openCentrifugoCluster)
	}
	if cause := context.Cause(ctx); err != nil && cause != nil && !errors.Is(err, cause) { // some libraries only say that ctx ended
		err = fmt.Errorf("%w: %w", cause, err)
	}
	if len(report.Runs) == 0 {
		return err
	}
	report.compare()
	return errors.Join(err, report.write(out, o.format))
}

// clusterOpener starts a cluster. The caller closes it, also after an error.
type clusterOpener func(ctx context.Context, launch server.Launcher, name string, o clusterOptions) (*cluster, error)

// measureCluster plays the phases on one cluster.
func (r *Report) measureCluster(ctx context.Context, progress io.Writer, name string, o clusterOptions, launch server.Launcher, open clusterOpener) error {
	fmt.Fprintf(progress, "cluster: %s: %d nodes start\n", name, clusterNodes)
	c, err := open(ctx, launch, name, o)
	defer c.close()
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	s, err := newClusterStory(ctx, c, o, progress)
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	defer s.close()
	for _, phase := range clusterPhases {
		if phase.name != "connect" && !slices.Contains(o.phases, phase.name) || !slices.Contains(c.phases, phase.name) {
			continue
		}
		fmt.Fprintf(progress, "cluster: %s: %s\n", name, phase.name)
		run := Run{Target: name, Scenario: "cluster " + phase.name, Conns: o.conns}
		err := phase.run(ctx, s, &run)
		if len(run.Values) > 0 {
			r.Runs = append(r.Runs, run)
		}
		if err != nil {
			return fmt.Errorf("%s: %s: %w", name, phase.name, err)
		}
	}
	return nil
}
