package serve

import (
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/node"
	"hawser/edge/node/config"
)

// The default and maximum number of nodes for "hawser dev". With more than nine nodes, the
// port ranges would overlap.
const (
	defaultDevNodes = 3
	maxDevNodes     = 9
)

func newDev(p command.Process, open opener) *cobra.Command {
	data := new(devData)
	s := &command.Sources{Base: config.Dev(), Environ: p.Environ, Adapt: adaptDev(data), Check: config.CheckDev}
	s.WithoutStored = true // the nodes combine the stored settings with the defaults for development
	cmd := &cobra.Command{
		Use:   "dev",
		Short: "Run a local development cluster with a demo page",
		Long: "Run a cluster with defaults for development. The demo page is enabled, NATS is embedded, and logs\n" +
			"are plain text. Clients do not need a token and may publish to any channel in any tenant. Because\n" +
			"access is unrestricted, all listeners must use loopback addresses.\n\n" +
			"Web pages served from this machine may connect. Pages opened directly from a file are rejected,\n" +
			"because their origin is \"null\".\n\n" +
			"When you save the configuration file or a file that it refers to, the nodes apply the change and\n" +
			"keep their clients. Settings from \"hawser config apply\" last until the next save.\n\n" +
			"All nodes run in this process, and are named node-1, node-2 and so on. The first node uses the\n" +
			"configured ports, and each further node adds one to every port number. By default, the client\n" +
			"ports start at 8080, the admin API ports at 8090, the application API ports at 8060, and the\n" +
			"NATS ports at 4222.\n\n" +
			"To run a second cluster on the same machine, give it different values for --node.data_dir,\n" +
			"--edge.listen, --admin.listen, --nats.listen and --cluster.listen.",
		Example: "  hawser dev\n" +
			"  hawser dev --nodes 1 --config hawser.yml\n" +
			"  hawser dev --nodes 1 --temporary",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if nodes := data.nodes; nodes < 1 || nodes > maxDevNodes {
				return command.Usagef("--nodes %d: must be between 1 and %d", nodes, maxDevNodes)
			}
			if data.temporary {
				if i := slices.IndexFunc(temporaryKeys, cmd.Flags().Changed); i >= 0 {
					return command.Usagef("--%s cannot be combined with --temporary, which chooses the ports and the data directory", temporaryKeys[i])
				}
				dir, err := os.MkdirTemp("", "hawser-dev-")
				if err != nil {
					return err
				}
				defer os.RemoveAll(dir)
				data.temporaryDir = dir
			}
			cfg, err := s.Load()
			if err != nil {
				return err
			}
			return runDev(cmd, p, s, cfg, data, open)
		},
	}
	cmd.Flags().IntVar(&data.nodes, "nodes", defaultDevNodes, fmt.Sprintf("number of nodes, from 1 to %d", maxDevNodes))
	cmd.Flags().BoolVar(&data.temporary, "temporary", false, "for tests: use free ports and a temporary data directory, and print the addresses as one line of JSON")
	s.AddFileFlag(cmd)
	s.AddKeyFlags(cmd)
	return cmd
}

// appListen is the preferred address of the backend API in development mode.
const appListen = "127.0.0.1:8060"

// adaptDev returns a function that adjusts each loaded configuration for development mode.
func adaptDev(data *devData) func(*config.Config) {
	chosen := "" // the address is chosen only on the first load, because during a reload the node itself is using the port
	return func(cfg *config.Config) {
		*cfg = cfg.WithLocalPages() // for example, the demo page
		cfg.IsDev = true
		data.adapt(cfg)
		if cfg.Applications.Listen != "" {
			return
		}
		if chosen == "" {
			chosen = chooseAppListen(cfg.Edge.Listen)
		}
		cfg.Applications.Listen = chosen
	}
}

// chooseAppListen returns the listen address for the backend API, which is normally
// appListen. If that address is in use, or if the listener for clients is configured with
// port 0, the result has port 0 instead.
func chooseAppListen(clients string) string {
	if _, port, err := net.SplitHostPort(clients); err == nil && port == "0" {
		return "127.0.0.1:0"
	}
	l, err := net.Listen("tcp", appListen)
	if err != nil {
		return "127.0.0.1:0"
	}
	_ = l.Close() // the listener was opened only to check that the port is free
	return appListen
}

// runDev runs a single node or a fleet of nodes, and prints the banner once they are ready.
func runDev(cmd *cobra.Command, p command.Process, s *command.Sources, cfg config.Config, data *devData, open opener) error {
	nodes := data.nodes
	members := func(n server) []member { return []member{{cfg.Resolve(), n.Addrs()}} }
	if nodes > 1 {
		plan, err := newPlan(cfg, nodes)
		if err != nil {
			return err
		}
		for _, c := range plan.nodeConfigs(cfg) {
			if err := c.Validate(); err != nil {
				return command.Usagef("%s of %d: %w", c.Node.ID, nodes, err)
			}
		}
		one := open
		open = func(cfg config.Config, log *slog.Logger) (server, error) {
			return openFleet(plan, cfg, log, one)
		}
		members = func(n server) []member { return n.(*fleet).members() }
	}
	greeted := new(atomic.Bool)
	quietly := func(cfg config.Config, log *slog.Logger) (server, error) {
		return open(cfg, withStartupFilter(log, cfg, greeted))
	}
	greet := writeAddresses
	if !data.temporary {
		greet = func(w io.Writer, members []member) { writeBanner(w, members, p.Environ) }
		writeStarting(p.Stdout, nodes)
	}
	process := newService(p, s, cfg, quietly)
	if file, err := os.Stat(s.Path()); err == nil {
		process.followsFiles = file.Mode().IsRegular() // a pipe can be read only once
	}
	return process.run(cmd.Context(), whenReady(func(n server) {
		data.saveSecret(cfg.Node.DataDir)
		greet(p.Stdout, members(n))
		greeted.Store(true)
	}))
}

// readinessReporter is a server that can report whether it is ready to serve clients.
type readinessReporter interface {
	// StartupErr returns an error that explains why the server cannot serve clients yet, or
	// nil if it can.
	StartupErr() error
	// FullyReady returns an error that identifies a component that is not working yet, or
	// nil if all components are working.
	FullyReady() error
}

var (
	_ readinessReporter = (*node.Node)(nil)
	_ readinessReporter = (*fleet)(nil)
)

// streamsWithin limits how long the startup banner is delayed while waiting for the
// JetStream history streams. The time is measured from when the nodes can serve clients.
// The wait is limited because an external NATS cluster may not support JetStream at all.
const streamsWithin = 20 * time.Second

// whenReady returns a poll function that calls the "greet" callback once the server is
// fully working. Users try the banner's examples immediately, so the examples must work as
// soon as they are printed.
func whenReady(greet func(server)) func(server) bool {
	var ready time.Time
	return func(n server) bool {
		if w, ok := n.(readinessReporter); ok {
			if w.StartupErr() != nil {
				return false // the node logs the reason if startup is slow
			}
			if ready.IsZero() {
				ready = time.Now()
			}
			if w.FullyReady() != nil && time.Since(ready) < streamsWithin {
				return false
			}
		}
		greet(n)
		return true
	}
}
