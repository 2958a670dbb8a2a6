package stack

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/cluster/admin/api"
	"hawser/edge/node/config"
	"hawser/sim/driver"
	"hawser/sim/event"
	"hawser/sim/scenario"
	"hawser/sim/stack/machine"
	"hawser/sim/stack/network"
)

// world implements driver.Tier for a cluster in a synctest bubble.
type world struct {
	// Immutable once the run method has started.
	scenario *scenario.Scenario
	seed     uint64
	base     config.Config // configuration shared by all nodes
	net      *network.Network
	dir      string
	brokers  map[string]*broker // by region
	driver   *driver.Driver

	// Accessed only by the goroutine that runs fault.Drive.
	impaired []*impairment
}

var _ driver.Tier = (*world)(nil)

// Run executes a scenario in virtual time. cfg is the node configuration. Its
// machine-specific settings and its channel rules are overridden. Run must not be called
// concurrently or from inside a synctest bubble.
//
// An error indicates that the simulation is invalid, not that the cluster violated a
// guarantee.
func Run(ctx context.Context, s *scenario.Scenario, seed uint64, cfg config.Config, log *event.Log) error {
	dir, err := machine.TempDir()
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	var halt atomic.Bool
	defer context.AfterFunc(ctx, func() { halt.Store(true) })()
	var failed error
	err = inBubble(func() {
		inside, cancel := context.WithCancelCause(context.Background())
		defer cancel(nil)
		// haltLoop exits when the context inside the synctest bubble is canceled.
		go haltLoop(inside, func() { cancel(context.Cause(ctx)) }, &halt)
		w := &world{scenario: s, seed: seed, net: network.New(seed), dir: dir}
		failed = w.run(inside, cfg, log)
	})
	return errors.Join(err, failed)
}

// haltLoop polls the "halt" flag and cancels the simulation when the flag is set. Waiting
// directly on a context created outside the synctest bubble would stop virtual time.
func haltLoop(ctx context.Context, cancel func(), halt *atomic.Bool) {
	ticker := time.NewTicker(10 * time.Second)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			if halt.Load() {
				cancel()
			}
		}
	}
}

func (w *world) run(ctx context.Context, cfg config.Config, log *event.Log) (err error) {
	w.net.SetDefault(w.link)
	w.brokers = make(map[string]*broker)
	for i, region := range w.scenario.RegionNames() {
		name := "nats"
		if region != "" {
			name += fmt.Sprint(i + 1)
		}
		b := &broker{host: w.net.Host(name), dir: filepath.Join(w.dir, name)}
		w.brokers[region] = b
		defer b.stop()
		if err := b.start(); err != nil {
			return err
		}
	}
	if w.base, err = w.baseConfig(cfg); err != nil {
		return err
	}
	w.driver = driver.New(ctx, driver.Config{
		Tier:     w,
		Scenario: w.scenario,
		Seed:     w.seed,
		Log:      log,
		Verbs:    w.verbs(),
		Token:    adminToken,
		Transport: &http.Transport{
			DialContext:         w.net.Host("ops").DialContext,
			MaxIdleConnsPerHost: 2,
			DisableCompression:  true,
		},
		ReadyInterval:   time.Second,
		MetricsInterval: time.Minute,
		DeployPause:     time.Second,
	})
	defer func() { err = errors.Join(err, w.driver.Close(endProcess)) }()
	if err := w.driver.Open(); err != nil {
		return err
	}
	for _, region := range w.scenario.RegionNames() {
		if err := w.startCluster(ctx, region); err != nil {
			return fmt.Errorf("stack: the cluster did not form: %w", err)
		}
	}
	if err := w.linkRegions(ctx); err != nil {
		return fmt.Errorf("stack: the regions were not linked: %w", err)
	}
	return w.driver.Play()
}

// startCluster starts the nodes of a region and waits until all of them are ready.
func (w *world) startCluster(ctx context.Context, region string) error {
	size := len(w.scenario.NodesOf(region))
	var nodes []*driver.Node
	var seeds []string
	for range min(driver.Founders(w.scenario), size-(size+1)%2) { // the number of founders must be odd
		nodes = append(nodes, w.newNode(w.driver.Number()))
		seeds = append(seeds, "http://"+nodes[len(nodes)-1].Admin)
	}
	if len(nodes) > 1 {
		for _, n := range nodes {
			n.Config.Cluster.BootstrapExpect, n.Config.Cluster.Join = len(nodes), seeds
		}
	}
	if err := w.driver.Start(nodes...); err != nil {
		return err
	}
	if err := w.skipJitter(ctx, region); err != nil {
		return err
	}
	var others []*driver.Node
	for range size - len(nodes) {
		n, err := w.Join(ctx, w.driver.Number())
		if err != nil {
			return err
		}
		others = append(others, n)
	}
	return w.driver.Start(others...)
}

// skipJitter disables the nodes' jitter detector unless the scenario can inject jitter.
// Otherwise, the detector's echo messages would make up most of the traffic.
func (w *world) skipJitter(ctx context.Context, region string) error {
	isRagged := func(s scenario.Step) bool { return s.Verb == "ragged" }
	if w.scenario.Random != nil || slices.ContainsFunc(w.scenario.Steps, isRagged) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, driver.ReadyTimeout)
	defer cancel()
	// The other fields are zero, which selects their defaults.
	_, err := w.driver.AdminOf(region).SetHealthPolicy(ctx, api.HealthPolicy{Jitter: false})
	return err
}

// newNode configures the node with the given number on a new machine.
func (w *world) newNode(number int) *driver.Node {
	n := &driver.Node{Config: w.base}
	driver.SetNode(&n.Config, w.scenario, number)
	n.ID = n.Config.Node.ID
	n.Region = w.scenario.RegionOf(n.ID)
	n.Config.NATS.URL = w.brokers[n.Region].url()
	m := w.newMachine(n.ID, number, &n.Config)
	if n.Region != "" {
		n.Config.Region = regionConfig(n.Region, m.Host)
	}
	n.Edge, n.Admin, n.Machine = m.Host.IP()+edgePort, m.Host.IP()+adminPort, m
	if n.Config.Applications.Listen != "" {
		n.API = m.Host.IP() + apiPort
	}
	return n
}

// Join implements driver.Tier.
func (w *world) Join(ctx context.Context, number int) (*driver.Node, error) {
	ctx, cancel := context.WithTimeout(ctx, driver.ReadyTimeout)
	defer cancel()
	n := w.newNode(number)
	token, err := w.driver.AdminOf(n.Region).CreateToken(ctx, api.CreateToken{
		Uses:       new(uint32),
		Voter:      true,
		TTLSeconds: 3600,
	})
	if err != nil {
		return nil, fmt.Errorf("stack: cannot create a join token: %w", err)
	}
	n.Config.Cluster.BootstrapExpect, n.Config.Cluster.JoinToken = 0, config.Secret(token.Secret)
	for _, other := range w.driver.All() {
		if other.Up() && other.Region == n.Region {
			n.Config.Cluster.Join = append(n.Config.Cluster.Join, "http://"+other.Admin)
		}
	}
	return n, nil
}

// Dial implements driver.Tier.
func (w *world) Dial(ctx context.Context, client string, n *driver.Node) (net.Conn, error) {
	return w.net.Host(client).DialContext(ctx, "tcp", n.Edge)
}

// NATS implements driver.Tier. It connects from the host with the given name.
func (w *world) NATS(region, name string) (*nats.Conn, error) {
	return nats.Connect(w.brokers[region].url(), nats.Name(name), nats.SetCustomDialer(hostDialer{w.net.Host(name)}),
		nats.RetryOnFailedConnect(true),
		nats.MaxReconnects(-1), nats.ReconnectWait(200*time.Millisecond),
		nats.ReconnectJitter(100*time.Millisecond, 100*time.Millisecond),
		nats.ReconnectBufSize(-1), nats.PingInterval(5*time.Second), nats.CustomInboxPrefix("_INBOX."+name))
}

// hostDialer lets nats.go dial from a simulated host.
type hostDialer struct{ host *network.Host }

// Dial implements nats.CustomDialer.
func (d hostDialer) Dial(via, address string) (net.Conn, error) {
	return d.host.DialContext(context.Background(), via, address)
}

// logOf returns a logger that passes a node's warnings and errors to the driver.
func (w *world) logOf(id string) *slog.Logger {
	omitTime := func(groups []string, a slog.Attr) slog.Attr {
		if len(groups) == 0 && a.Key == slog.TimeKey {
			return slog.Attr{} // omit the log record's time, because the simulator event has its own
		}
		return a
	}
	out := lineWriter(func(line []byte) { w.driver.ReadLog(id, line) })
	return slog.New(slog.NewJSONHandler(out, &slog.HandlerOptions{Level: slog.LevelWarn, ReplaceAttr: omitTime}))
}

// lineWriter passes each log record to a function. It relies on slog.JSONHandler writing
// one record per call.
type lineWriter func(line []byte)

// Write implements io.Writer.
func (f lineWriter) Write(p []byte) (int, error) {
	f(p[:len(p)-1]) // strip the newline
	return len(p), nil
}
