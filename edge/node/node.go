package node

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"hawser/actors"
	"hawser/cluster/admin/api"
	"hawser/cluster/fabric"
	"hawser/edge/node/balancing"
	"hawser/edge/node/component"
	"hawser/edge/node/config"
	"hawser/edge/node/machine"
	"hawser/edge/node/messaging"
	"hawser/edge/node/readiness"
	"hawser/edge/node/sessions"
	"hawser/edge/node/settings"
	"hawser/edge/node/upgrade"
	"hawser/edge/observe/metrics"
	"hawser/edge/transport/handover"
	"hawser/proto/support/conditions"
	"hawser/proto/support/lateness"
)

type (
	// Addrs holds the addresses that a node listens on.
	Addrs = machine.Addrs
	// Host provides a node's access to the network. The zero value is the real machine.
	Host = machine.Host
	// Process is an operating system process that runs one node and can replace its own binary.
	Process = upgrade.Process
)

// Node is one hawser node. Create it with New and call Run once.
type Node struct {
	// Immutable after New.
	env      component.Env
	host     Host
	settings *settings.Store
	handover *upgrade.Handover

	options    options // set before Run
	components component.List
	watchdog   sessions.Watchdog
	assembly   *assembly // set by Run before the node has started
}

// options holds what the program that runs a node can tell it about its surroundings.
type options struct {
	supervised  bool
	podRevision string                         // empty unless RunsInPod was called
	process     *Process                       // nil unless RunsIn was called
	sources     *config.Sources                // nil unless ShareConfig was called
	localNodes  map[string]balancing.Listeners // nil unless Beside was called
}

// New validates cfg and returns a node. Nothing is opened until Run is called.
func New(cfg config.Config, log *slog.Logger) (*Node, error) { return NewOn(Host{}, cfg, log) }

// NewOn is like New, but the node uses the network of the given host.
func NewOn(host Host, cfg config.Config, log *slog.Logger) (*Node, error) {
	store, err := settings.New(cfg, !host.IsReal(), log)
	if err != nil {
		return nil, err
	}
	collectors := prometheus.NewRegistry()
	env := component.Env{
		Node:         store.Current().Node.ID,
		Version:      Version(),
		IsSimulated:  !host.IsReal(),
		Config:       store.Current,
		IsCatchingUp: store.IsCatchingUp,
		Log:          log,
		Conditions:   conditions.NewLog(log),
		Metrics:      metrics.New(collectors),
		Registry:     collectors,
		Life:         component.NewLifetime(),
		Lateness:     new(lateness.Meter),
	}
	return &Node{
		env:      env,
		host:     host,
		settings: store,
		handover: upgrade.NewHandover(env),
		options:  options{supervised: cfg.Node.Supervised},
	}, nil
}

// Supervised declares that a supervisor restarts the process whenever it exits. A node that
// is not supervised rejects restart requests. Supervised must be called before Run.
func (n *Node) Supervised() { n.options.supervised = true }

// RunsInPod declares that the node runs in a pod of a Kubernetes StatefulSet, and gives the revision
// of that pod. It must be called before Run.
func (n *Node) RunsInPod(revision string) { n.options.podRevision = revision }

// RunsIn declares that the node is the only one in the given process, and may replace the process's
// binary. If an earlier binary has passed on its connections, the node takes them over. RunsIn must
// be called before Run.
func (n *Node) RunsIn(p *Process) { n.options.process = p }

// ShareConfig tells the node where its configuration comes from, so that it can pass the
// configuration on to machines that join the cluster. Call it before Run.
func (n *Node) ShareConfig(s config.Sources) { n.options.sources = &s }

// Beside records the addresses of all nodes that run in this process. It must be called
// before Run. By default, this node tells xDS clients that all nodes listen on the same
// client and API ports.
func (n *Node) Beside(all map[string]Addrs) {
	n.options.localNodes = make(map[string]balancing.Listeners, len(all))
	for id, at := range all {
		n.options.localNodes[id] = balancing.Listeners{Clients: at.Edge, Applications: at.App}
	}
}

// Started returns a channel that is closed when the node starts serving clients.
func (n *Node) Started() <-chan struct{} { return n.env.Life.Started() }

// Addrs returns the node's addresses. Do not call it until the channel returned by Started
// is closed.
func (n *Node) Addrs() Addrs { return n.assembly.addrs }

// Kill aborts a drain. Run then closes the remaining connections immediately.
func (n *Node) Kill() { n.env.Life.Kill(errors.New("immediate shutdown requested")) }

// Reload applies the settings in the given configuration that can change at run time. If a
// changed setting requires a restart, Reload keeps its current value and logs its key.
func (n *Node) Reload(next config.Config) error {
	if err := next.Validate(); err != nil {
		return err
	}
	<-n.Started()
	return n.settings.Update(next, n.components.Reload)
}

// Offer gives a node of "hawser dev" the configuration that UseOffered applies.
func (n *Node) Offer(own config.Config) { n.settings.Offer(own) }

// UseOffered implements settings.Service.UseOffered. The node must have started.
func (n *Node) UseOffered(ctx context.Context, saved time.Time) (*api.SettingsOutcome, error) {
	return component.All[*settings.Service](&n.components)[0].UseOffered(ctx, saved)
}

// Upgrade runs the binary at the path from which the process was started, to check that the binary
// can take over. Unless dry is true, it then starts the upgrade.
func (n *Node) Upgrade(ctx context.Context, dry bool) (api.Upgrade, error) {
	if !n.env.Life.HasStarted() {
		return api.Upgrade{}, n.handover.RefuseWhileStarting(dry)
	}
	return n.assembly.upgrader.Upgrade(ctx, dry)
}

// Alive returns an error if the process is hung and should be restarted. It is intended for
// use by a watchdog. A node that is not ready can still be alive.
func (n *Node) Alive() error { return n.watchdog.Alive() }

// Ready returns nil if load balancers should send clients to this node. The result is served at /readyz.
func (n *Node) Ready() error { return n.checkReadiness((*readiness.Checker).Ready) }

// StartupErr is like Ready, but explains why the node is still trying to join the cluster.
func (n *Node) StartupErr() error { return n.checkReadiness((*readiness.Checker).StartupErr) }

// FullyReady is like StartupErr, but also requires the JetStream streams that store channel history.
func (n *Node) FullyReady() error { return n.checkReadiness((*readiness.Checker).FullyReady) }

func (n *Node) checkReadiness(check func(*readiness.Checker) error) error {
	if !n.env.Life.HasStarted() {
		return readiness.ErrStarting
	}
	return check(n.assembly.readiness)
}

// StillStarting is the log message that reports what a slow startup is waiting for.
const StillStarting = readiness.StillStarting

// OpenProcess returns the current process, given its command line and environment. It must be called
// at most once.
func OpenProcess(args, environ []string) (*Process, error) { return upgrade.OpenProcess(args, environ) }

// CheckUpgrade returns nil if this binary can take over from the running node with the given configuration.
func CheckUpgrade(cfg config.Config, running handover.Request) error {
	return upgrade.Check(cfg, running, Version())
}

// SimulatorConfigs converts c to the configurations of packages actors and fabric. The simulator uses
// it to run those packages without a Node.
func SimulatorConfigs(c config.Config) (actors.Config, fabric.Config) {
	f := messaging.FabricConfig(c, slog.New(slog.DiscardHandler), new(metrics.Metrics))
	f.OnCanary = nil
	return sessions.ActorsConfig(c), f
}
