package simulate

import (
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/node/config"
	"hawser/proto/support/spell"
	"hawser/proto/textfile"
	"hawser/sim/fleet"
)

// fleetFlags are the flags of sim fleet. Those that were not given leave what
// the defaults or the configuration file say.
type fleetFlags struct {
	sources command.Sources

	seed         uint64
	seeds        int
	conns        amount
	nodes        int
	days         float64
	cores        float64
	clients      string
	weights      string
	deploys      float64
	batch        int
	moves        onOff
	detector     onOff
	rebalance    onOff
	acceptRate   int
	crashMTBF    longDuration
	machineShare float64
	storm        float64
	format       string
}

func newFleet(p command.Process) *cobra.Command {
	f := &fleetFlags{sources: command.Sources{Base: config.Default(), Environ: p.Environ}}
	cmd := &cobra.Command{
		Use:   "fleet",
		Short: "Model millions of connections for days: disconnects by cause, reconnects, storms, load",
		Long: "fleet runs the production rules of the ring, placement, health, admission and drains over a fleet\n" +
			"whose connections are counts. What it prints is modelled, and the same for the same seed. Give it your\n" +
			"hawser.yml and change one thing at a time: a week of 1.27 million connections takes about a minute, one of\n" +
			"1000 nodes about an hour.\n\n" +
			"  hawser sim fleet --conns 1.27M --nodes 32 --days 7\n" +
			"  hawser sim fleet --clients lab --seeds 20\n" +
			"  hawser sim fleet --config hawser.yml --moves off\n" +
			"  hawser sim fleet --clients lab --storm 1 --accept-rate 500 --days 1 -o html > storm.html",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return f.run(cmd) },
	}
	f.add(cmd)
	return cmd
}

func (f *fleetFlags) add(cmd *cobra.Command) {
	d := fleet.DefaultConfig()
	f.conns, f.crashMTBF = amount(d.Conns), longDuration(d.Faults.CrashMTBF)
	f.moves, f.detector, f.rebalance = true, true, true
	flags := cmd.Flags()
	flags.SortFlags = false
	flags.Uint64Var(&f.seed, "seed", d.Seed, "what decides every draw")
	flags.IntVar(&f.seeds, "seeds", 1, "run this many seeds, starting at --seed, and report the mean with an interval")
	flags.Var(&f.conns, "conns", "connections at the busiest hour: 50000, 1.27M")
	flags.IntVar(&f.nodes, "nodes", d.Nodes, "nodes")
	flags.Float64Var(&f.days, "days", d.Length.Hours()/24, "days of virtual time")
	flags.Float64Var(&f.cores, "cores", d.Cores, "CPUs of a node")
	flags.StringVar(&f.clients, "clients", d.Clients.Name, "who connects: lab, mixed, web, mobile, service, or a JSON file")
	flags.StringVar(&f.weights, "weights", "", "file with the nodes' weights, one a line; missing ones are 100")
	f.sources.AddFileFlag(cmd)
	flags.IntVar(&f.acceptRate, "accept-rate", d.Edge.AcceptRate, "new connections per second and node; 0 is no limit")
	flags.Float64Var(&f.deploys, "deploys-per-day", d.Operations.DeploysPerDay, "rolling restarts of all nodes")
	flags.IntVar(&f.batch, "deploy-batch", d.Operations.DeployBatch, "nodes that restart at a time; 0 is 1 % of them")
	flags.Var(&f.moves, "moves", "planned work moves sessions (on) or closes them (off)")
	flags.Var(&f.detector, "detector", "voters judge nodes (on), or dead nodes stay in the ring (off)")
	flags.Var(&f.rebalance, "rebalance", "even the nodes out after deploys and crashes")
	flags.Var(&f.crashMTBF, "crash-mtbf", "mean time between two crashes of a node: 12h, 30d, 32w; 0 is never")
	flags.Float64Var(&f.machineShare, "machine-share", d.Faults.MachineShare, "how many crashes take the machine along, 0 to 1")
	flags.Float64Var(&f.storm, "storm", 0, "share of all connections that drop at once in the middle, 0 to 1")
	flags.StringVarP(&f.format, "output", "o", "text", "how to print: text, json, html")
}

// patient is how long a command may take without a word about its duration.
const patient = 2 * time.Minute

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
	switch {
	case f.seeds < 1 || f.seeds > fleet.MaxSeeds:
		return command.Usage(fmt.Errorf("--seeds %d: want 1 to %d", f.seeds, fleet.MaxSeeds))
	case f.seeds > 1 && f.format == "html":
		return command.Usage(errors.New("-o html shows a single run: use -o text or -o json with --seeds"))
	}
	if expect := cfg.Expect() * time.Duration(f.seeds); expect > patient {
		fmt.Fprintf(cmd.ErrOrStderr(), "this takes about %v of CPU time: a fleet with a tenth of --nodes and --conns is as full, and takes a small part of it\n", expect.Round(time.Minute))
	}
	if f.seeds > 1 {
		return f.runSeeds(cmd, cfg)
	}
	report, err := fleet.Run(cfg)
	if err != nil {
		return command.Usage(err)
	}
	return formats[f.format](report)
}

func (f *fleetFlags) runSeeds(cmd *cobra.Command, cfg fleet.Config) error {
	study, err := fleet.RunSeeds(cfg, f.seeds)
	if err != nil {
		return command.Usage(err)
	}
	if f.format == "json" {
		return study.WriteJSON(cmd.OutOrStdout())
	}
	return study.WriteText(cmd.OutOrStdout())
}

// config merges: defaults, then the configuration file, then flags.
func (f *fleetFlags) config(cmd *cobra.Command) (fleet.Config, error) {
	cfg := fleet.DefaultConfig()
	if f.sources.Path() != "" {
		own, err := f.sources.Load()
		if err != nil {
			return cfg, err
		}
		cfg.Edge = edgeOf(own)
	}
	if cmd.Flags().Changed("accept-rate") {
		cfg.Edge.AcceptRate = f.acceptRate
		cfg.Edge.AcceptBurst = max(f.acceptRate, 1)
	}
	cfg.Seed, cfg.Conns, cfg.Nodes, cfg.Cores = f.seed, int(f.conns), f.nodes, f.cores
	cfg.Length = time.Duration(f.days * float64(24*time.Hour))
	o := &cfg.Operations
	o.DeploysPerDay, o.DeployBatch, o.Moves, o.Detector, o.Rebalance = f.deploys, f.batch, bool(f.moves), bool(f.detector), bool(f.rebalance)
	cfg.Faults.CrashMTBF, cfg.Faults.MachineShare, cfg.Faults.Storm = time.Duration(f.crashMTBF), f.machineShare, f.storm
	var err error
	if cfg.Clients, err = clientsOf(f.clients); err != nil {
		return cfg, err
	}
	cfg.Weights, err = readWeights(f.weights)
	return cfg, err
}

// edgeOf takes what matters to a fleet from a node's configuration.
func edgeOf(c config.Config) fleet.Edge {
	return fleet.Edge{
		AcceptRate: c.Edge.AcceptRate, AcceptBurst: c.Edge.AcceptBurst, MaxConnections: c.Edge.MaxConnections,
		PingInterval: c.Edge.PingInterval, PongTimeout: c.Edge.PongTimeout,
		ResumeWindow: c.Auth.ResumeWindow,
		DrainTimeout: c.Node.DrainTimeout, DrainRate: c.Node.DrainRate,
	}
}

// clientsOf is a population by its name, or of a file.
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
		return fleet.Population{}, fmt.Errorf("--clients %q is no file%s", name, spell.OneOf(name, names))
	}
	var p fleet.Population
	if err := json.Unmarshal([]byte(text), &p); err != nil {
		return p, fmt.Errorf("--clients %s: %w: want {\"name\": …, \"kinds\": […]} as in the config of -o json", name, err)
	}
	return p, nil
}
