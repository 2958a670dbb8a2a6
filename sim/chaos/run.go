package chaos

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"time"

	"hawser/edge/node/config"
	"hawser/sim"
	"hawser/sim/driver"
	"hawser/sim/event"
	"hawser/sim/scenario"
	"hawser/sim/testbed"
	"hawser/sim/testbed/proxy"
)

// Programs specifies the binaries that a simulation starts. The zero value uses the current
// executable for everything.
type Programs struct {
	// Hawser is the path of the node binary. The default is the current executable.
	Hawser string
	// Next is the path of the binary that nodes run after a graceful restart, to simulate
	// an upgrade. It defaults to the value of the Hawser field.
	Next string
	// NATS is the command line of a program that calls ServeNATS. The server's
	// configuration is appended as the last argument. The default is the current executable
	// with the arguments "sim nats-server".
	NATS []string
	// If Embedded is true, the NATS servers run inside the nodes. NATS faults are then
	// unavailable, and the routes bypass the Network unless Scenario.Proxied is set.
	Embedded bool
	// Settled lets the caller cut short the recovery period after the last fault. The
	// caller closes the channel once it has verified that the cluster has recovered. If
	// Settled is nil, the simulation waits for the full period.
	Settled <-chan struct{}
	// If Announce is set, the cluster is open to the user's own application. Announce is called
	// once, when the scenario's time begins.
	Announce func(sim.Access)
}

// Run calls Programs.Run with the default programs.
func Run(ctx context.Context, s *scenario.Scenario, seed uint64, cfg config.Config, log *event.Log) error {
	return Programs{}.Run(ctx, s, seed, cfg, log)
}

// Run executes a scenario in real time on loopback addresses and returns after all child
// processes have exited. cfg is the node configuration, without addresses, certificates
// and secrets. The seed determines the targets and timing of faults,
// but not the kernel's behavior.
//
// An error indicates that the simulation is invalid, not that the cluster violated a
// guarantee.
func (p Programs) Run(ctx context.Context, s *scenario.Scenario, seed uint64, cfg config.Config, log *event.Log) (err error) {
	if err := p.setDefaults(); err != nil {
		return err
	}
	p.Embedded = p.Embedded || s.Embedded
	w := &world{
		programs: p,
		binary:   p.Hawser,
		scenario: s,
		network:  proxy.NewNetwork(seed),
		web:      &http.Client{Timeout: 3 * time.Second, Transport: newTransport()},
	}
	defer w.network.Close()
	defer w.web.CloseIdleConnections()
	var announce, closeFront func()
	if p.Announce != nil {
		if w.front, err = newFront(w); err != nil {
			return fmt.Errorf("chaos: %w", err)
		}
		defer w.front.close()
		announce, closeFront = func() { p.Announce(w.front.open()) }, w.front.close
	}
	if err := w.newCluster(cfg); err != nil {
		return fmt.Errorf("chaos: the cluster did not form: %w", err)
	}
	defer w.cluster.Close()
	w.driver = driver.New(ctx, driver.Config{
		Tier:            w,
		Scenario:        s,
		Seed:            seed,
		Log:             log,
		Verbs:           w.verbs(),
		Transport:       newTransport(),
		Attempts:        20,
		ReadyInterval:   250 * time.Millisecond,
		MetricsInterval: 5 * time.Second,
		RestartAfter:    restartAfter,
		Settled:         p.Settled,
		BeforeFaults:    announce,
		AfterRecovery:   closeFront, // the final counts must not include the application's connections
	})
	defer func() { err = errors.Join(err, w.driver.Close(nil)) }()
	for _, l := range s.Links {
		t := proxy.Toxic{Latency: l.Latency, Jitter: l.Jitter, Loss: l.Loss, Bandwidth: l.Bandwidth}
		w.network.Link([]string{l.From}, []string{l.To}, t)
		w.network.Link([]string{l.To}, []string{l.From}, t)
	}
	if err := w.startCluster(); err != nil {
		return fmt.Errorf("chaos: the cluster did not form: %w", err)
	}
	w.binary = p.Next
	return w.driver.Play()
}

// restartAfter is the delay before restarting a node that exited unexpectedly. It matches
// RestartSec in the systemd unit in the deploy directory.
const restartAfter = 2 * time.Second

func newTransport() *http.Transport { return &http.Transport{MaxIdleConnsPerHost: 2} }

func (p *Programs) setDefaults() error {
	own, err := os.Executable()
	if err != nil {
		return err
	}
	p.Hawser = cmp.Or(p.Hawser, own)
	p.Next = cmp.Or(p.Next, p.Hawser)
	if len(p.NATS) == 0 {
		p.NATS = []string{own, "sim", "nats-server"}
	}
	return nil
}

// newCluster creates a cluster without nodes. The caller must close it.
func (w *world) newCluster(user config.Config) error {
	base, err := w.baseConfig(user)
	if err != nil {
		return err
	}
	settings, err := settingsOf(base)
	if err != nil {
		return err
	}
	if w.programs.Embedded {
		settings["nats.cluster_name"] = "sim"
	}
	w.cluster, err = testbed.NewCluster(testbed.Config{
		Settings:     settings,
		Network:      w.network,
		DirectRoutes: !w.scenario.Proxied,
		CoreNodes:    !driver.IsFullMesh(w.scenario),
		OnLog:        func(node string, line []byte) { w.driver.ReadLog(node, line) },
	})
	return err
}

// startCluster starts NATS and the nodes, and waits until all of them are ready.
func (w *world) startCluster() error {
	if !w.programs.Embedded {
		if err := w.cluster.StartNATS(w.programs.NATS, brokerNames...); err != nil {
			return err
		}
	}
	first := w.scenario.Nodes
	if w.programs.Embedded {
		first = driver.CoreNodes(w.scenario) // the order of joining determines the roles
	}
	nodes, err := w.configureNodes(first)
	if err != nil {
		return err
	}
	if err := w.driver.Open(); err != nil {
		return err
	}
	if err := w.startNodes(nodes); err != nil {
		return err
	}
	if nodes, err = w.configureNodes(w.scenario.Nodes - first); err != nil {
		return err
	}
	if err := w.startNodes(nodes); err != nil {
		return err
	}
	return w.backUp()
}

// startNodes starts nodes and waits until they are ready. An error includes the end of their logs.
func (w *world) startNodes(nodes []*driver.Node) error {
	err := w.driver.Start(nodes...)
	if err == nil {
		return nil
	}
	for _, n := range nodes {
		err = fmt.Errorf("%w\n%s: %s", err, n.ID, n.Machine.(*machine).node.Log.LastLine())
	}
	return err
}
