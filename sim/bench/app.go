package bench

import (
	"cmp"
	"errors"
	"fmt"
	"os/exec"
	"runtime"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"hawser/sim/bench/server"
)

const (
	maxStored  = 256                // the publications that both products retain for a channel
	appTimeout = 3 * clusterTimeout // for up to three deployments
)

// appOptions are the flags of `hawser bench app`.
type appOptions struct {
	options
	conns       int
	rate        int
	duration    time.Duration
	afterCrash  time.Duration
	roomSize    int
	publishRate float64
	roomRate    float64
	profiles    string // directory; if empty, the nodes are not profiled
	fill        fillOptions
	stored      int           // publications in each personal channel before the clients connect
	idle        time.Duration // if 0, the phases without traffic are skipped
	sweep       []int         // publications per second, in ascending order
	saturate    bool
	step        time.Duration // of each rate of the sweep, and of the saturation

	durableRedis      bool
	centrifugo, redis string // paths of the programs; if empty, Centrifugo is not measured
}

// newAppCommand returns `hawser bench app`.
func newAppCommand(shared *options, launch server.Launcher) *cobra.Command {
	o := new(appOptions)
	cmd := &cobra.Command{
		Use:   "app",
		Short: "Measure a typical application on three nodes, including the recovery from a crash",
		Long: "Form a cluster of three nodes with default settings, and connect --conns clients with TLS. Each client has a token,\n" +
			"a personal channel with history, and a room with presence. A backend publishes JSON through the HTTP API.\n" +
			"Measure the empty cluster, the connects, the idle clients and the steady traffic. Then close 500 sockets, one at a\n" +
			"time, and finally kill the node that leads the stream of the personal channels. For both faults, back_p50_ms and\n" +
			"back_p99_ms are the time from the loss of a socket until its client has restored both subscriptions.\n" +
			"--window limits the concurrent connection attempts, also after the crash.\n\n" +
			"--sweep and --saturate add higher loads before the crash. The last table has the lost and repeated\n" +
			"publications and the longest delay of the whole run, except for the saturation and for a rate that\n" +
			"overloads the servers.\n\n" +
			"With --centrifugo and --redis, repeat the benchmark on three Centrifugo nodes that share one\n" +
			"Redis server, whose CPU and memory are included. The command requires Linux.",
		Example: "  hawser bench app\n" +
			"  hawser bench app --centrifugo $HOME/bin/centrifugo --redis redis-server\n" +
			"  hawser bench app --duration 2m --sweep 500,1000,2000,4000 --saturate",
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
	f.IntVar(&o.conns, "conns", 5000, "total number of clients")
	f.IntVar(&o.rate, "rate", 400, "clients that connect per second")
	f.DurationVar(&o.duration, "duration", 20*time.Second, "duration of the steady traffic")
	f.DurationVar(&o.afterCrash, "after-crash", 10*time.Second, "minimum duration of the traffic after the crash")
	f.IntVar(&o.roomSize, "room-size", 20, "number of clients that share a room")
	f.Float64Var(&o.publishRate, "publish-rate", 200, "total publications per second to personal channels")
	f.Float64Var(&o.roomRate, "room-rate", 25, "total publications per second to rooms")
	f.IntVar(&o.stored, "stored", 1,
		"publications to store in each personal channel before the clients connect; 256 reach the default retention")
	f.DurationVar(&o.idle, "idle", 25*time.Second,
		"duration of the phase with idle clients; if 0, neither they nor the empty cluster are measured")
	f.IntSliceVar(&o.sweep, "sweep", nil,
		"further values of --publish-rate to measure, in ascending order, until one overloads the servers")
	f.BoolVar(&o.saturate, "saturate", false,
		"measure the highest rate of personal publications, and that of a bare JetStream stream with three replicas")
	f.DurationVar(&o.step, "step", 5*time.Second, "duration of each rate of --sweep, and of --saturate")
	f.BoolVar(&o.durableRedis, "durable-redis", false,
		"measure Centrifugo a second time, with a Redis that has two replicas, appendfsync everysec and TLS")
	f.StringVar(&o.centrifugo, "centrifugo", "", "path of a Centrifugo binary to compare with; requires --redis")
	f.StringVar(&o.redis, "redis", "", "path of the redis-server binary for --centrifugo")
	f.StringVar(&o.profiles, "cpu-profiles", "",
		"write CPU profiles of the hawser nodes to this `directory`; profiling adds to their CPU time")
	o.fill.addFlags(cmd)
	cmd.Flags().Lookup("fill").Usage = "amount of history to store in addition to --stored, such as 256MiB"
	return cmd
}

// validate returns an error for the first invalid flag.
func (o appOptions) validate() error {
	o.options.conns, o.options.duration = o.conns, o.duration
	if err := cmp.Or(o.options.validate(), o.fill.validate()); err != nil {
		return err
	}
	err := checkRanges(
		flagRange{"conns", float64(o.conns), clusterNodes, maxConns},
		flagRange{"rate", float64(o.rate), 1, maxRate},
		flagRange{"room-size", float64(o.roomSize), 1, maxConns},
		flagRange{"publish-rate", o.publishRate, 1, maxRate},
		flagRange{"room-rate", o.roomRate, 1, maxRate},
		flagRange{"stored", float64(o.stored), 0, maxStored},
	)
	for _, rate := range o.sweep {
		err = cmp.Or(err, checkRanges(flagRange{"sweep", float64(rate), 1, maxRate}))
	}
	err = cmp.Or(err, checkDuration("after-crash", o.afterCrash), checkDuration("step", o.step))
	switch {
	case err != nil:
		return err
	case o.idle < 0 || o.idle > maxDuration:
		return fmt.Errorf("--idle %v: must be between 0 and %v", o.idle, maxDuration)
	case !slices.IsSorted(o.sweep) || len(slices.Compact(slices.Clone(o.sweep))) < len(o.sweep):
		return fmt.Errorf("--sweep %v: each rate must be higher than the previous one", o.sweep)
	case o.durableRedis && o.centrifugo == "":
		return errors.New("--durable-redis requires --centrifugo and --redis")
	case o.protocol != "proto" || o.other != "":
		return errors.New(
			"--protocol and --compare are not supported by the app command; to compare, use --centrifugo and --redis",
		)
	case (o.centrifugo == "") != (o.redis == ""):
		return errors.New("--centrifugo and --redis must be used together")
	case runtime.GOOS != "linux":
		return errors.New(
			"the app command requires Linux, because it reads the servers' CPU and memory usage from /proc",
		)
	}
	for flag, path := range map[string]string{"centrifugo": o.centrifugo, "redis": o.redis} {
		if _, err := exec.LookPath(path); path != "" && err != nil {
			return fmt.Errorf("--%s: %w", flag, err)
		}
	}
	// While the cluster cannot store publications, the backend may have a request in progress for every client.
	return checkFiles(2 * o.conns)
}

// preset measures hawser and, if requested, the bare stream and Centrifugo.
func (o appOptions) preset() preset {
	p := preset{name: "app", conns: o.conns, format: o.format, timeout: appTimeout, report: newReport(o.options)}
	add := func(product appProduct, notes ...string) {
		p.targets = append(p.targets, presetTarget{string(product), notes, func(t *trial) workload {
			return newAppRun(t, o, product)
		}})
	}
	add(appHawser, "hawser: the killed node leads the stream of the personal channels, "+
		"which has three replicas on disk", o.fill.describeLimit())
	if o.saturate {
		add(appBareStream, "bare-stream: three NATS servers store the same HTTP requests in a stream like hawser's, "+
			"but have no clients and deliver nothing")
	}
	if o.centrifugo != "" {
		add(appCentrifugo, "centrifugo: CPU and memory include one Redis server, which has no replica, "+
			"writes nothing to disk and is not killed")
	}
	if o.durableRedis {
		add(appDurableCentrifugo, "centrifugo-durable: CPU and memory include three Redis servers, which replicate "+
			"asynchronously with TLS, sync their logs every second and are not killed")
	}
	return p
}
