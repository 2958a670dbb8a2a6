package appserver

import (
	"context"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"hawser/cluster/fabric"
	"hawser/cluster/keyuse"
	"hawser/cluster/membership"
	"hawser/cluster/tenants/usage"
	appapi "hawser/edge/backend/api"
	"hawser/edge/node/certs"
	"hawser/edge/node/component"
	"hawser/edge/node/config"
	"hawser/edge/observe/metrics"
	"hawser/edge/sessions/credentials"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/ticks"
)

// Deps holds the dependencies of a Server.
type Deps struct {
	Listener    net.Listener // nil if applications.listen is not set
	Fabric      *fabric.Fabric
	Member      *membership.Member
	Broker      appapi.Broker
	States      appapi.States
	Cluster     appapi.Cluster
	Observer    appapi.Observer
	Credentials *credentials.Store
	Rules       component.RuleFeed
	Usage       *usage.Meter
	// IsLoading reports whether the node is still loading the tenants.
	IsLoading func() bool
	// Gateways returns the HTTP APIs of other products that a configuration enables.
	Gateways     func(config.Config) []appapi.Gateway
	Ready        func() error
	IsEvacuating func() bool
	// IsHandingOver reports whether the node is closing for an in-place upgrade.
	IsHandingOver func() bool
}

// Server is a node's application API.
type Server struct {
	env      component.Env
	deps     Deps
	app      *appapi.Server
	failures appFailures
	uses     *keyuse.Tracker
	keys     []appapi.Key  // changes only during a reload
	arrivals atomic.Uint64 // connections from other machines
}

var (
	_ component.Stager          = (*Server)(nil)
	_ component.PeerListener    = (*Server)(nil)
	_ component.Reloader        = (*Server)(nil)
	_ component.TroubleReporter = (*Server)(nil)
	_ component.LinkDescriber   = (*Server)(nil)
)

// appService is the second part of the application API's NATS subjects, which have the form
// PREFIX.app.TENANT.METHOD.
const appService = "app"

// callsTimeout is how long calls may take to complete during a handover, while the clients are paused.
const callsTimeout = 250 * time.Millisecond

// New reads the API keys and the certificate. The server accepts no calls until it is started.
func New(env component.Env, deps Deps) (*Server, error) {
	sv, cfg := &Server{env: env, deps: deps, failures: newAppFailures(env.Conditions, env.Node)}, env.Config()
	sv.uses = keyuse.New(env.Node, deps.Fabric, sv.runningPeers)
	var err error
	if sv.keys, err = cfg.WithoutRevokedAPIKeys().Applications.ReadKeys(); err != nil {
		return nil, err
	}
	// The API may use up to half of each NATS queue. The other half is reserved for
	// clients.
	c := appapi.Config{
		MaxCalls:        cfg.Applications.MaxCalls,
		MaxPublications: max(cfg.NATS.PublishQueue/2, 1),
		MaxSends:        max(cfg.NATS.MaxRequests/2, 1),
		MaxPendingBytes: int(cfg.NATS.PublishQueueBytes / 2),
	}
	if cfg.Applications.TLSCertFile != "" {
		if c.TLS, err = certs.NewTLS("applications", cfg.Applications.TLSCertFile, cfg.Applications.TLSKeyFile, env.Log); err != nil {
			return nil, err
		}
		c.TLS.NextProtos = []string{"h2", "http/1.1"} // gRPC requires h2
	}
	sv.app = appapi.New(c, appapi.Deps{
		Broker:        deps.Broker,
		AdmitMessage:  deps.Usage.AdmitMessage,
		AdmitMessages: deps.Usage.AdmitMessages,
		Cluster:       deps.Cluster,
		States:        deps.States,
		Observer:      deps.Observer,
		Tenants:       deps.Credentials,
		IsLoading:     deps.IsLoading,
		IsCatchingUp:  env.IsCatchingUp,
		AwaitKeys:     deps.Fabric.Absence().AwaitCommand,
		RecordUse:     sv.uses.Record,
		Recorder:      env.Metrics,
		Logger:        env.Log,
		Ready:         deps.Ready,
		Evacuating:    deps.IsEvacuating,
		Report:        func(kind appapi.Failure, cause error) { sv.RecordFailure(time.Now(), kind, cause) },
	}, appapi.Access{})
	metrics.RegisterCalls(env.Registry, sv.app.Appends, sv.app.MemoryBytes)
	return sv, sv.Reload(cfg)
}

// Start serves the API over NATS and, if there is a listener, over HTTP and gRPC. The stop function
// waits for the calls in progress.
func (sv *Server) Start(ctx context.Context) (stop func(), err error) {
	silence, err := sv.serveNATS(ctx)
	if err != nil {
		return nil, err
	}
	sv.env.Life.Go(func() { sv.uses.Run(ctx) })
	if l := sv.deps.Listener; l != nil {
		sv.env.Log.Info("application API listening", "node", sv.env.Node, "app", l.Addr().String(), "keys", len(sv.keys))
		if socket, ok := l.(*net.TCPListener); ok && !sv.env.IsSimulated {
			l = countingListener{socket, &sv.arrivals}
		}
		sv.env.Life.Go(func() {
			if err := sv.app.Serve(l); err != nil {
				sv.env.Life.Fail(err)
			}
		})
	}
	return func() {
		silence()
		component.Close(sv.env.Log, "app", sv.finishCalls)
		sv.uses.Announce()
	}, nil
}

// ListenToPeers implements component.PeerListener.
func (sv *Server) ListenToPeers() (stop func(), err error) { return sv.uses.Listen() }

func (sv *Server) runningPeers() []string {
	view := sv.deps.Member.View()
	return slices.DeleteFunc(sv.deps.Member.Others(), func(id string) bool { return membership.HasGone(view.Node(id)) })
}

// serveNATS subscribes to the API's subjects. A node that is catching up subscribes later, because NATS
// would otherwise give it calls that other nodes can serve.
func (sv *Server) serveNATS(ctx context.Context) (stop func(), err error) {
	if !sv.env.IsCatchingUp() {
		return sv.deps.Fabric.ServeTraced(appService, sv.app.ServeNATS)
	}
	ctx, cancel := context.WithCancel(ctx)
	var serving sync.WaitGroup
	serving.Go(func() {
		if ticks.Await(ctx, 10*time.Millisecond, func() bool { return !sv.env.IsCatchingUp() }) != nil {
			return
		}
		silence, err := sv.deps.Fabric.ServeTraced(appService, sv.app.ServeNATS)
		if err != nil {
			sv.env.Life.Fail(err)
			return
		}
		<-ctx.Done()
		silence()
	})
	return func() {
		cancel()
		serving.Wait()
	}, nil
}

// API returns the server itself.
func (sv *Server) API() *appapi.Server { return sv.app }

func (sv *Server) finishCalls(ctx context.Context) error {
	if sv.deps.IsHandingOver() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, callsTimeout)
		defer cancel()
	}
	return sv.app.Close(ctx)
}

// Arrivals returns the number of connections that other machines have opened to the listener.
func (sv *Server) Arrivals() uint64 { return sv.arrivals.Load() }

// Stage implements component.Stager. It reads the API keys.
func (sv *Server) Stage(next config.Config) (component.Change, error) {
	keys, err := next.WithoutRevokedAPIKeys().Applications.ReadKeys()
	return component.Change{Commit: func() error {
		sv.keys = keys
		return nil
	}}, err
}

// Reload applies the staged API keys and the channel rules of c, after the protocols have changed.
func (sv *Server) Reload(c config.Config) error {
	access := appapi.Access{Keys: sv.keys, Gateways: sv.deps.Gateways(c.WithoutRevokedAPIKeys())}
	return sv.deps.Rules(c, func(rules []config.ChannelRule) error {
		access.Rules = rules
		sv.app.Reload(access)
		return nil
	})
}

// DescribeLinks implements component.LinkDescriber.
func (sv *Server) DescribeLinks(a *clusterv1.LinksAnswer) {
	if l := sv.deps.Listener; l != nil {
		a.Applications = l.Addr().String()
	}
	if troubles := sv.Troubles(time.Now()); len(troubles) > 0 {
		a.ApplicationsTrouble = troubles[0].GetWhat() // the console shows the other problems in its banner
	}
}

// countingListener counts the connections that come from other machines.
type countingListener struct {
	*net.TCPListener
	remote *atomic.Uint64
}

// Accept implements net.Listener.
func (l countingListener) Accept() (net.Conn, error) {
	conn, err := l.TCPListener.Accept()
	if err == nil && !conn.RemoteAddr().(*net.TCPAddr).IP.Equal(conn.LocalAddr().(*net.TCPAddr).IP) {
		l.remote.Add(1)
	}
	return conn, err
}
