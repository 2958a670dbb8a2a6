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
	"hawser/sim/driver"
	"hawser/sim/event"
	"hawser/sim/scenario"
)

// Programs are what a run starts. The zero value runs this very program, as
// the command does.
type Programs struct {
	// Hawser is the path of the binary of the nodes. Default: this program.
	Hawser string
	// Next is that of the binary that nodes are restarted with: the version that
	// a deployment brings. Default: Hawser.
	Next string
	// NATS is a command that runs ServeNATS with its last argument, which is
	// added. Default: this program with "sim nats-server".
	NATS []string
	// Embedded has the nodes run the NATS servers, which die with them. Faults of
	// NATS cannot be played then: its servers tell each other addresses that lead
	// past the network.
	Embedded bool
	// Settled, when it is closed, ends the time to settle: whoever judges the run has
	// seen that all is well again. nil: all of that time passes.
	Settled <-chan struct{}
}

// Run plays a scenario on this machine with the zero Programs; see there.
func Run(ctx context.Context, s *scenario.Scenario, seed uint64, cfg config.Config, log *event.Log) error {
	return Programs{}.Run(ctx, s, seed, cfg, log)
}

// Run plays a scenario with processes, sockets and signals of this machine, on
// loopback only, and returns when all of them have ended. It takes the time
// that the scenario says, and that of starting and ending. cfg is the nodes'
// configuration; what concerns the machine, and channels for the clients, are
// set here. An error says that the run is void, and is no verdict on the
// cluster. seed decides what is hit and when, but not what the kernel does.
func (p Programs) Run(ctx context.Context, s *scenario.Scenario, seed uint64, cfg config.Config, log *event.Log) (err error) {
	if err := p.fill(); err != nil {
		return err
	}
	p.Embedded = p.Embedded || s.Embedded
	dir, err := os.MkdirTemp("", "hawser-chaos-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	w := &world{programs: p, binary: p.Hawser, scenario: s, dir: dir, network: NewNetwork(seed), web: &http.Client{Timeout: time.Second, Transport: newTransport()}}
	defer w.network.Close()
	defer w.web.CloseIdleConnections()
	w.driver = driver.New(ctx, driver.Config{Tier: w, Scenario: s, Seed: seed, Log: log, Verbs: w.verbs(), Transport: newTransport(), Attempts: 20,
		LookEvery: 250 * time.Millisecond, CountEvery: 5 * time.Second, RestartAfter: restartAfter, Settled: p.Settled})
	defer func() {
		for _, b := range w.brokers {
			b.process.Kill()
		}
	}()
	defer func() { err = errors.Join(err, w.driver.Close(nil)) }()
	for _, l := range s.Links {
		t := Toxic{Latency: l.Latency, Jitter: l.Jitter, Loss: l.Loss, Bandwidth: l.Bandwidth}
		w.network.Link([]string{l.From}, []string{l.To}, t)
		w.network.Link([]string{l.To}, []string{l.From}, t)
	}
	if err := w.form(cfg); err != nil {
		return fmt.Errorf("chaos: the cluster did not form: %w", err)
	}
	w.binary = p.Next
	return w.driver.Play()
}

// restartAfter is RestartSec of deploy's unit.
const restartAfter = 2 * time.Second

func newTransport() *http.Transport { return &http.Transport{MaxIdleConnsPerHost: 2} }

func (p *Programs) fill() error {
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

// form starts NATS and the nodes, and waits until all are ready.
func (w *world) form(cfg config.Config) (err error) {
	if !w.programs.Embedded {
		if err := w.startNATS(3); err != nil {
			return err
		}
	}
	if w.base, err = w.baseConfig(cfg); err != nil {
		return err
	}
	var numbers []int
	for range w.scenario.Nodes {
		numbers = append(numbers, w.driver.Number())
	}
	nodes, err := w.plan(numbers...)
	if err != nil {
		return err
	}
	if err := w.driver.Open(); err != nil {
		return err
	}
	if err := w.driver.Start(nodes...); err != nil {
		for _, n := range nodes {
			err = fmt.Errorf("%w\n%s: %s", err, n.ID, n.Machine.(*machine).log.lastLine())
		}
		return err
	}
	return w.backUp()
}
