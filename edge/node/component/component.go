package component

import (
	"context"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"hawser/cluster/admin"
	"hawser/cluster/membership"
	"hawser/edge/node/config"
	"hawser/edge/observe/metrics"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/conditions"
	"hawser/proto/support/lateness"
)

// Env holds the facilities of the process that all components use. It refers to no component.
type Env struct {
	Node    string // the node's ID
	Version string
	// IsSimulated is true if the node runs on a machine of the simulator.
	IsSimulated bool
	// Config returns the current configuration. Its result changes when a reload has succeeded.
	Config func() config.Config
	// IsCatchingUp reports whether the cluster may have newer settings than Config returns, because the
	// node was away. The node then serves no clients or backends, and must not change anything that
	// the cluster shares because of its settings. The function does not block.
	IsCatchingUp func() bool

	Log        *slog.Logger
	Conditions *conditions.Log // logs the start and end of ongoing problems
	Metrics    *metrics.Metrics
	Registry   *prometheus.Registry
	Life       *Lifetime
	Lateness   *lateness.Meter // tells whether the node is too slow to trust its timeouts
}

// Runner is a component with background work.
type Runner interface {
	// Run works until ctx is done, which happens after the drain has finished.
	Run(ctx context.Context)
}

// ServingRunner is a component with background work that must not continue during a shutdown.
type ServingRunner interface {
	// RunUntilStop works until ctx is done, which happens as soon as the process is asked to stop.
	RunUntilStop(ctx context.Context)
}

// PeerListener is a component that receives messages from other nodes over NATS.
type PeerListener interface {
	// ListenToPeers subscribes to the component's subjects until stop is called.
	ListenToPeers() (stop func(), err error)
}

// Stager is a component whose new settings must take effect together with those of the other
// Stagers, or not at all.
type Stager interface {
	// Stage reads and checks the settings, but does not apply them.
	Stage(next config.Config) (Change, error)
}

// Change is the result of Stager.Stage. Both fields may be nil.
type Change struct {
	Commit  func() error // applies the settings
	Discard func()       // is always called last, and releases whatever has not been committed
}

// Reloader is a component with settings that can change without a restart.
type Reloader interface {
	// Reload applies the settings. It is never called concurrently.
	Reload(next config.Config) error
}

// Settler is a component whose new settings need time or other nodes before they are fully in effect.
type Settler interface {
	// AwaitSettled waits until the settings of the last reload are in effect on this node. If ctx ends
	// first, the error states what is still missing.
	AwaitSettled(ctx context.Context) error
}

// Closer is a component that must be shut down.
type Closer interface {
	// Close is called once, after the background work of all components has ended. It is also called
	// if a later component cannot be opened. An error is only logged.
	Close(ctx context.Context) error
}

// TroubleReporter is a component that detects problems that an operator should fix.
type TroubleReporter interface {
	// Troubles returns the current problems. Heartbeats carry them to "hawser doctor".
	Troubles(now time.Time) []*clusterv1.Trouble
}

// HeartbeatReporter is a component that contributes to the node's heartbeats.
type HeartbeatReporter interface {
	// ReportHeartbeat sets the component's fields of the next heartbeat.
	ReportHeartbeat(h *membership.HeartbeatStats)
}

// LinkDescriber is a component that appears in the console's topology view.
type LinkDescriber interface {
	// DescribeLinks sets the component's fields. It is called only after the node has started.
	DescribeLinks(a *clusterv1.LinksAnswer)
}

// AdminExtender is a component that implements operations of the admin API.
type AdminExtender interface {
	// ExtendAdmin sets the component's fields.
	ExtendAdmin(d *admin.Deps)
}

// RouteAdder is a component that serves paths on admin.listen outside the admin API.
type RouteAdder interface {
	// AddRoutes registers the component's handlers.
	AddRoutes(mux *http.ServeMux)
}

// Start is a step that makes a component serve. The steps run in a fixed order after the
// background work has begun, and are undone in reverse order before that work ends. The context is
// that of Runner.Run. The stop function may be nil.
type Start func(ctx context.Context) (stop func(), err error)

// RunAll runs each loop in its own goroutine, and waits until all of them have returned.
func RunAll(ctx context.Context, loops ...func(context.Context)) {
	var running sync.WaitGroup
	for _, loop := range loops {
		running.Go(func() { loop(ctx) })
	}
	running.Wait()
}

// closeTimeout limits the time that each component may take to shut down.
const closeTimeout = membership.CloseTimeout

// Close calls a shutdown function with a timeout. It logs an error instead of returning it, because
// the shutdown must continue regardless.
func Close(log *slog.Logger, name string, close func(context.Context) error) {
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	if err := close(ctx); err != nil {
		log.Error("component did not shut down cleanly", "part", name, "err", err)
	}
}
