package bench

import (
	"cmp"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"hawser/sim/bench/server"
)

// Limits of the `hawser bench scale` command.
const (
	minScaleNodes = 3 // a smaller cluster cannot survive the loss of a node
	maxScaleNodes = 200
	maxScaleConns = 10_000_000
	// scaleBytes is the memory budget for one connection with two channels, and channelBytes is the
	// budget for each additional channel. Both cover all processes and the kernel.
	scaleBytes   = 16 << 10
	channelBytes = 2 << 10
)

// scalePhases lists the optional phases in the order in which they run.
var scalePhases = []string{"costs", "kill-node", "kill-core", "upgrade", "store"}

// scaleOptions are the flags of `hawser bench scale`.
type scaleOptions struct {
	options
	nodes        int
	conns        int
	channels     int
	roomSize     int
	workerConns  int
	publishRate  float64
	roomRate     float64
	duration     time.Duration
	timeout      time.Duration
	phases       []string
	nodeSettings []string
	log          string
	fill         fillOptions

	centrifugoShare float64
}

// newScaleCommand returns `hawser bench scale`.
func newScaleCommand(shared *options, launch server.Launcher) *cobra.Command {
	o := new(scaleOptions)
	cmd := &cobra.Command{
		Use:   "scale",
		Short: "Check and measure a large cluster through node failures and an upgrade",
		Long: "Form a cluster on loopback addresses with \"hawser cluster init\" and \"hawser cluster join\", and connect\n" +
			"--conns clients with TLS. Each client has a personal channel with history and a shared room without history.\n" +
			"Under steady traffic, kill and restart a client node and a core node, and then upgrade all nodes in place.\n" +
			"After each step, check that every confirmed publication has arrived or that its subscriber was notified.\n" +
			"Also report the disconnected clients of surviving nodes, evacuations, weight changes and the CPU use.\n\n" +
			"--window and --rate pace the connection attempts. The command requires Linux. The exit code is 1\n" +
			"if a step fails, a delivery guarantee is violated, the epoch of the history ends, or a client of\n" +
			"a surviving node is disconnected.",
		Example: "  hawser bench scale\n" +
			"  hawser bench scale --nodes 32 --conns 320000\n" +
			"  hawser bench scale --nodes 32 --conns 320000 --centrifugo-share 0.3334\n" +
			"  hawser bench scale --nodes 8 --conns 3000 --channels 99 --fill 256MiB --core-memory 1GiB\n" +
			"  hawser bench scale --nodes 32 --conns 12700 --channels 99 --fill 150MiB --window 16",
		Args: cobra.NoArgs,
		PreRunE: func(*cobra.Command, []string) error {
			o.options = *shared
			return o.validate()
		},
		RunE: func(cmd *cobra.Command, _ []string) error {
			return o.preset().run(cmd, withEnvironment(launch))
		},
	}
	f := cmd.Flags()
	f.IntVar(&o.nodes, "nodes", 5, "number of nodes")
	f.IntVar(&o.conns, "conns", 5000, "total number of clients")
	f.Float64Var(&o.centrifugoShare, "centrifugo-share", 0,
		"share of the clients that use the Centrifugo protocol, from 0 to 1")
	f.IntVar(&o.channels, "channels", 0, "number of additional channels with history for each client")
	f.IntVar(&o.roomSize, "room-size", 100, "number of clients that share a room")
	f.IntVar(&o.workerConns, "worker-conns", 16_000, "maximum number of clients in one worker process")
	f.Float64Var(&o.publishRate, "publish-rate", 200, "total publications per second to personal channels")
	f.Float64Var(&o.roomRate, "room-rate", 10, "total publications per second to rooms")
	f.DurationVar(&o.duration, "duration", 10*time.Second, "minimum duration of each step")
	f.DurationVar(&o.timeout, "timeout", time.Hour, "time limit for the whole command")
	f.StringSliceVar(&o.phases, "phases", scalePhases,
		"phases to run in addition to connecting and steady traffic; the order of the list is ignored")
	f.StringArrayVar(&o.nodeSettings, "set", nil, "setting for every node, in the form `KEY=VALUE` (repeatable)")
	f.StringVar(&o.log, "log", "", "write the output of all nodes to this `file`")
	o.fill.addFlags(cmd)
	return cmd
}

// validate returns an error for the first invalid flag.
func (o scaleOptions) validate() error {
	if err := cmp.Or(o.options.validate(), o.fill.validate()); err != nil {
		return err
	}
	err := checkRanges(
		flagRange{"nodes", float64(o.nodes), minScaleNodes, maxScaleNodes},
		flagRange{"conns", float64(o.conns), 1, maxScaleConns},
		flagRange{"centrifugo-share", o.centrifugoShare, 0, 1},
		flagRange{"channels", float64(o.channels), 0, maxPrivateChannels},
		flagRange{"room-size", float64(o.roomSize), 1, maxConns},
		flagRange{"worker-conns", float64(o.workerConns), 1, maxConns},
		flagRange{"publish-rate", o.publishRate, 1, maxRate},
		flagRange{"room-rate", o.roomRate, 1, maxRate},
	)
	err = cmp.Or(err, checkDuration("duration", o.duration), checkPhases(o.phases, scalePhases))
	switch {
	case err != nil:
		return err
	case o.timeout <= 0:
		return fmt.Errorf("--timeout %v: must be greater than 0", o.timeout)
	case o.protocol != "proto" || o.other != "":
		return errors.New("--protocol and --compare are not supported by the scale command; for Centrifugo clients, " +
			"use --centrifugo-share")
	}
	for _, entry := range o.nodeSettings {
		if key, value, _ := strings.Cut(entry, "="); key == "" || value == "" {
			return fmt.Errorf("--set %s: must have the form KEY=VALUE", key)
		}
	}
	return o.checkMachine()
}

// checkMachine returns an error if this machine cannot hold the clients.
func (o scaleOptions) checkMachine() error {
	if runtime.GOOS != "linux" {
		return errors.New("the scale command requires Linux, because each node needs its own loopback address")
	}
	if err := checkFiles(min(o.conns, o.workerConns)); err != nil {
		return fmt.Errorf("a worker process cannot hold its clients, so reduce --worker-conns: %w", err)
	}
	if err := checkFiles(o.conns / (o.nodes - 2)); err != nil { // one node starts empty, and another is killed
		return fmt.Errorf("a node cannot hold its share of the clients, so increase --nodes: %w", err)
	}
	m, ok := server.ReadMemory()
	if fit := m.Available / int64(scaleBytes+o.channels*channelBytes); ok && int64(o.conns) > fit {
		return fmt.Errorf("--conns %d: this machine has enough memory for at most %d connections", o.conns, fit)
	}
	return nil
}

// preset measures one hawser cluster.
func (o scaleOptions) preset() preset {
	p := preset{name: "scale", conns: o.conns, format: o.format, timeout: o.timeout, report: newReport(o.options)}
	p.timeoutErr = fmt.Errorf("timed out after --timeout %v", o.timeout)
	p.report.Payload = 0 // the ledger chooses the payloads
	p.targets = []presetTarget{{"hawser", []string{o.fill.describeLimit()}, func(t *trial) workload {
		s := &scaleRun{trial: t, options: o}
		s.filling = s.planFilling()
		return s
	}}}
	return p
}
