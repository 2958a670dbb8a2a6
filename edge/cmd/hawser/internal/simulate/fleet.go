package simulate

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/node/config"
	"hawser/proto/support/spell"
	"hawser/proto/textfile"
	"hawser/sim/fleet"
)

// fleetFlags holds the flags of "hawser sim fleet". If a flag is not set, the value from
// the configuration file or the default value applies.
type fleetFlags struct {
	sources command.Sources

	seed          uint64
	seeds         int
	conns         amount
	nodes         int
	days          float64
	cores         float64
	coreNodes     int
	subscriptions int
	clients       string
	weights       string
	deploys       float64
	batch         int
	upgrade       onOff
	upgradeCrash  float64
	cannotMove    float64
	notCarried    float64
	moves         onOff
	detector      onOff
	rebalance     onOff
	acceptRate    int
	crashMTBF     longDuration
	machineShare  float64
	storm         float64
	format        string
}

func newFleet(p command.Process) *cobra.Command {
	f := &fleetFlags{sources: *sourcesOf(p)}
	cmd := &cobra.Command{
		Use:   "fleet",
		Short: "Model a large cluster with millions of connections over several days",
		Long: "Estimate the load, the reconnect storms and the causes of disconnects in a large cluster. The\n" +
			"model only counts connections, so its results follow from assumptions, which every report lists.\n\n" +
			"Pass your hawser.yml with --config and change one parameter at a time. The default run takes\n" +
			"about a minute.",
		Example: "  hawser sim fleet --conns 1.27M --nodes 32 --days 7\n" +
			"  hawser sim fleet --cannot-move 0.5 --not-carried 0.01 --seeds 100\n" +
			"  hawser sim fleet --config hawser.yml --upgrade off\n" +
			"  hawser sim fleet --clients lab --storm 1 --accept-rate 500 --days 1 --seed 1 -o html > storm.html",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return f.run(cmd) },
	}
	f.add(cmd)
	return cmd
}

func (f *fleetFlags) add(cmd *cobra.Command) {
	d := fleet.DefaultConfig()
	f.conns, f.crashMTBF = amount(d.Conns), longDuration(d.Faults.CrashMTBF)
	f.upgrade, f.moves, f.detector, f.rebalance = true, true, true, true
	flags := cmd.Flags()
	flags.SortFlags = false
	flags.Uint64Var(&f.seed, "seed", d.Seed,
		"first random seed; without --seeds, only this seed runs, and the result is one sample")
	flags.IntVar(&f.seeds, "seeds", fleet.DefaultSeeds,
		"number of consecutive seeds to run; the report shows the mean rate and its 95% confidence interval")
	flags.Var(&f.conns, "conns", "number of connections during the peak hour, such as 50000 or 1.27M")
	flags.IntVar(&f.nodes, "nodes", d.Nodes, "number of nodes")
	flags.Float64Var(&f.days, "days", d.Length.Hours()/24, "number of days to simulate")
	flags.Float64Var(&f.cores, "cores", d.Cores, "CPU cores per node")
	flags.IntVar(&f.coreNodes, "core-nodes", d.CoreNodes,
		"number of nodes that run a NATS server: 3, 5, or 0 for external NATS")
	flags.IntVar(&f.subscriptions, "subscriptions", d.Subscriptions, "number of channels of each client")
	flags.StringVar(&f.clients, "clients", d.Clients.Name,
		"mix of clients to simulate: \"lab\", \"mixed\", \"web\", \"mobile\", \"service\", or the path of a JSON file")
	flags.Float64Var(&f.cannotMove, "cannot-move", d.Clients.Kinds[0].CannotMove,
		"fraction of clients that have no SDK or use the Pusher or Centrifugo protocol; if set, it overrides --clients")
	flags.Float64Var(&f.notCarried, "not-carried", d.Clients.Kinds[0].NotCarried,
		"fraction of connections that an in-place upgrade cannot carry; "+
			"if set, it overrides --clients and the effect of HTTP/2 and HTTP/3")
	flags.StringVar(&f.weights, "weights", "",
		"file that lists one node weight per line; nodes without a line have weight 100")
	f.sources.AddFileFlag(cmd)
	flags.IntVar(&f.acceptRate, "accept-rate", d.Edge.AcceptRate,
		"maximum number of new connections per second on each node (0 means no limit)")
	flags.Float64Var(&f.deploys, "deploys-per-day", d.Operations.DeploysPerDay,
		"number of deploys to the whole cluster per day")
	flags.Var(&f.upgrade, "upgrade",
		"whether a deploy upgrades the nodes in place (\"on\") or drains and restarts them (\"off\")")
	flags.Float64Var(&f.upgradeCrash, "upgrade-crash-share", d.Faults.UpgradeCrashShare,
		"fraction of in-place deploys in which the new binary crashes on one node, from 0 to 1")
	flags.IntVar(&f.batch, "deploy-batch", d.Operations.DeployBatch,
		"number of nodes to restart at a time with --upgrade off (0 means 1% of the nodes)")
	flags.Var(&f.moves, "moves", "whether planned maintenance moves sessions (\"on\") or closes them (\"off\")")
	flags.Var(&f.detector, "detector", "whether the failure detector evicts dead nodes")
	flags.Var(&f.rebalance, "rebalance", "whether to rebalance after rolling restarts and crashes")
	flags.Var(&f.crashMTBF, "crash-mtbf",
		"mean time between crashes of a node, such as 12h, 30d or 32w (0 means never)")
	flags.Float64Var(&f.machineShare, "machine-share", d.Faults.MachineShare,
		"fraction of crashes that take down the whole machine, from 0 to 1")
	flags.Float64Var(&f.storm, "storm", 0,
		"fraction of connections, from 0 to 1, that drop simultaneously halfway through the run")
	flags.StringVarP(&f.format, "output", "o", "text", "output format: text, json, html")
}

// longRunThreshold is the expected duration above which the command prints a warning.
const longRunThreshold = 2 * time.Minute

func (f *fleetFlags) run(cmd *cobra.Command) error {
	formats := map[string]func(*fleet.Report) error{
		"text": func(r *fleet.Report) error { return r.WriteText(cmd.OutOrStdout()) },
		"json": func(r *fleet.Report) error { return r.WriteJSON(cmd.OutOrStdout()) },
		"html": func(r *fleet.Report) error { return r.WriteHTML(cmd.OutOrStdout()) },
	}
	if err := command.CheckFormat(f.format, resultFormats); err != nil {
		return err
	}
	cfg, err := f.config(cmd)
	if err != nil {
		return command.Usage(err)
	}
	if err := cfg.Validate(); err != nil {
		return command.Usage(err)
	}
	if cmd.Flags().Changed("seed") && !cmd.Flags().Changed("seeds") {
		f.seeds = 1
	}
	if f.seeds < 1 || f.seeds > fleet.MaxSeeds {
		return command.Usage(fmt.Errorf("--seeds %d: must be between 1 and %d", f.seeds, fleet.MaxSeeds))
	}
	if expect := cfg.Expect() * time.Duration(f.seeds); expect > longRunThreshold {
		fmt.Fprintf(cmd.ErrOrStderr(), "this will take about %v of CPU time; for a faster run, use fewer --seeds, "+
			"or divide --nodes and --conns by the same number\n", expect.Round(time.Minute))
	}
	var report *fleet.Report
	if f.seeds > 1 {
		report, err = fleet.RunSeeds(cfg, f.seeds)
	} else {
		report, err = fleet.Run(cfg)
	}
	if err != nil {
		return command.Usage(err)
	}
	return formats[f.format](report)
}

// config merges the defaults, the configuration file and the flags, in increasing order of
// precedence.
func (f *fleetFlags) config(cmd *cobra.Command) (fleet.Config, error) {
	cfg := fleet.DefaultConfig()
	if f.sources.Path() != "" {
		own, err := f.sources.Load()
		if err != nil {
			return cfg, err
		}
		cfg.Edge = edgeOf(own)
		if own.Edge.Engine == "goroutine" && !cmd.Flags().Changed("upgrade") {
			f.upgrade = false // that engine cannot upgrade in place
		}
	}
	if cmd.Flags().Changed("accept-rate") {
		cfg.Edge.AcceptRate = f.acceptRate
		cfg.Edge.AcceptBurst = max(f.acceptRate, 1)
	}
	cfg.Seed, cfg.Conns, cfg.Nodes, cfg.Cores = f.seed, int(f.conns), f.nodes, f.cores
	cfg.CoreNodes, cfg.Subscriptions = f.coreNodes, f.subscriptions
	cfg.Length = time.Duration(f.days * float64(24*time.Hour))
	o := &cfg.Operations
	o.DeploysPerDay = f.deploys
	o.DeployBatch = f.batch
	o.Moves = bool(f.moves)
	o.Detector = bool(f.detector)
	o.Rebalance = bool(f.rebalance)
	cfg.Faults.CrashMTBF = time.Duration(f.crashMTBF)
	cfg.Faults.MachineShare = f.machineShare
	cfg.Faults.Storm = f.storm
	o.Upgrade, cfg.Faults.UpgradeCrashShare = bool(f.upgrade), f.upgradeCrash
	var err error
	if cfg.Clients, err = clientsOf(f.clients); err != nil {
		return cfg, err
	}
	for i := range cfg.Clients.Kinds {
		if cmd.Flags().Changed("cannot-move") {
			cfg.Clients.Kinds[i].CannotMove = f.cannotMove
		}
		if cmd.Flags().Changed("not-carried") {
			cfg.Clients.Kinds[i].NotCarried, cfg.Clients.Kinds[i].Multiplexed = f.notCarried, 0
		}
	}
	cfg.Weights, err = readWeights(f.weights)
	return cfg, err
}

// edgeOf returns the subset of a node's configuration that the fleet model uses. The model has no CPUs,
// so its default accept rate stands for the pace of a node that has no ceiling.
func edgeOf(c config.Config) fleet.Edge {
	if d := fleet.DefaultConfig().Edge; c.Edge.AcceptRate == 0 {
		c.Edge.AcceptRate, c.Edge.AcceptBurst = d.AcceptRate, d.AcceptBurst
	}
	return fleet.Edge{
		AcceptRate: c.Edge.AcceptRate, AcceptBurst: c.Edge.AcceptBurst, MaxConnections: c.Edge.MaxConnections,
		PingInterval: c.Edge.PingInterval, PongTimeout: c.Edge.PongTimeout,
		ResumeWindow: c.Auth.ResumeWindow,
		DrainTimeout: c.Node.DrainTimeout, DrainRate: c.Node.DrainRate,
		Multiplexing: c.Edge.HTTP2 == "on" || c.Edge.HTTP3 == "on",
	}
}

// clientsOf returns the built-in client population with the given name, or loads a
// population from the file with that name.
func clientsOf(name string) (fleet.Population, error) {
	if p, found := fleet.PopulationOf(name); found {
		return p, nil
	}
	text, err := textfile.Read(name)
	if err != nil {
		var names []string
		for _, p := range fleet.Populations {
			names = append(names, p.Name)
		}
		return fleet.Population{},
			fmt.Errorf("--clients %q is neither a file nor a built-in population%s", name, spell.OneOf(name, names))
	}
	var p fleet.Population
	if err := json.Unmarshal([]byte(text), &p); err != nil {
		return p, fmt.Errorf("--clients %s: %w; the file must have the form {\"name\": …, \"kinds\": […]}, "+
			"as shown in the \"config\" field of the -o json output", name, err)
	}
	return p, nil
}
