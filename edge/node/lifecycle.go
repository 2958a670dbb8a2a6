package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"hawser/cluster/membership"
	"hawser/cluster/peer"
	"hawser/edge/node/config"
	"hawser/edge/observe/host"
	"hawser/edge/observe/metrics"
	"hawser/proto/names"
	handoverv1 "hawser/proto/support/handover/v1"
	"hawser/proto/support/ticks"
)

// Run starts the node and serves clients until ctx is done. It then drains and closes the
// node and returns nil. Run returns an error if startup or a required component fails. It
// also returns an error when an operator removes, restarts or upgrades the node.
func (n *Node) Run(ctx context.Context) (err error) {
	cfg := n.currentConfig()
	defer func() {
		if ctx.Err() != nil && (errors.Is(err, context.Canceled) || errors.Is(err, context.Cause(ctx))) {
			err = nil // being stopped during startup is not a failure
		}
	}()
	defer n.kill(nil)
	n.conditions.Hold(startHold)
	defer n.conditions.Close()
	defer n.web.CloseIdleConnections()

	inherited, err := n.inheritState(cfg)
	if err != nil {
		return err
	}
	defer n.prepareRollback(&err)
	l, err := n.host.listenAll(cfg, inherited.GetListeners())
	if err != nil {
		return err
	}
	defer l.close()

	s := &startup{cfg: cfg, listeners: l, inherited: inherited, collectors: prometheus.NewRegistry(),
		addrs: Addrs{Edge: l.edge.Addr().String(), Admin: l.admin.Addr().String()}}
	s.metrics = metrics.New(s.collectors)
	err = runWithParts(n.buildParts(ctx, s), func() error { return n.serve(ctx, s) })
	if errors.Is(err, ErrHandover) {
		return n.finishHandover(ctx.Err() != nil)
	}
	return err
}

// startup holds the values that are passed between the steps of a node's startup.
type startup struct {
	cfg        config.Config
	listeners  listeners
	inherited  *handoverv1.Process // nil unless the process has been upgraded
	addrs      Addrs
	collectors *prometheus.Registry
	metrics    *metrics.Metrics

	membership  membership.Config         // set by loadStanding
	standing    *membership.StartupStatus // set by loadStanding
	inbox       *receiver                 // set by openFabric
	unsubscribe func()                    // ends the NATS subscriptions that subscribeToPeers created
}

// A part is one step of the node's startup, together with the step that undoes it.
type part struct {
	open  func() error
	close func() // undoes the step; called only if the open function succeeded, and may be nil

	// closeLate delays closing this component until all components without this flag have
	// been closed.
	closeLate bool
}

// buildParts returns the node's components in the order in which they are opened. Each
// component may depend on earlier ones.
//
// Components are closed in reverse order, so the presence service and the journal can still
// use NATS while they shut down. As an exception, the NATS layer (package fabric) must
// close before the actor system, or it would deliver messages to stopped shards. The
// closeLate flag is therefore set on the actor system and on the components that must
// outlive it.
func (n *Node) buildParts(ctx context.Context, s *startup) []part {
	cfg, m := s.cfg, s.metrics
	return []part{
		{open: withNilError(func() { n.openKeeper(s) })},
		{open: withNilError(func() { n.openMonitors(s) })},
		{
			open:      func() error { return n.openAuth(ctx, cfg, m) },
			close:     func() { n.verifier.Close() },
			closeLate: true,
		},
		{open: func() error { return n.openPusher(cfg) }},
		{open: func() error { return n.createRegions(s) }, close: n.closeRegions},
		{open: func() error { return n.loadStanding(ctx, s) }},
		{
			open:  func() error { return n.openFabric(ctx, s) },
			close: func() { n.closePart("fabric", n.fabric.Close) },
		},
		{
			open:      func() error { return n.openMember(ctx, s) },
			close:     func() { n.closePart("cluster", n.member.Close) },
			closeLate: true,
		},
		{open: withNilError(n.openTenants), close: func() { n.tenantFeed.Close() }, closeLate: true},
		{
			open:  func() error { return n.openPresence(cfg, s.inbox) },
			close: func() { n.closePart("presence", n.presence.Close) },
		},
		{open: func() error { return n.openFilters(s) }, close: func() { n.filters.Close() }, closeLate: true},
		{
			open: func() error { return n.openSystem(cfg, m) },
			close: func() {
				n.closeRoutes()
				n.closeHooks()
				n.closePart("actors", n.closeActors)
			},
			closeLate: true,
		},
		{open: withNilError(func() { s.inbox.system.Store(n.system) })},
		{open: func() error { return n.openJournal(cfg) }, close: n.closeJournal},
		{open: withNilError(func() { n.openProbe(cfg, s.listeners.edge, m) }), close: n.closeProbe},
		{open: func() error { return n.openWebhooks(cfg) }, close: n.closeWebhooks},
		{open: func() error { return n.openEdge(cfg, m) }}, // Node.serve closes the transport server
		{open: withNilError(func() { n.openDiagnosis(&s.listeners, s.collectors, m) })},
		{
			open: func() (err error) {
				s.unsubscribe, err = n.subscribeToPeers()
				return err
			},
			close: func() { s.unsubscribe() },
		},
		{open: withNilError(func() { n.openResourceMonitors(s) })}, // heartbeats read these monitors
		{open: withNilError(func() { n.openOutlook(cfg) })},
		{open: n.openControl, close: func() { n.closePart("control", n.control.Close) }},
		{open: withNilError(func() {
			n.natsGroup = membership.NewNATSGroup(n.member, n.streamReplicas)
			n.spreader = n.newSpreader()
		})},
		{open: func() error { return n.openBackups(cfg) }, close: n.closeBackups},
		{open: func() error { return n.openAdmin(ctx, cfg, s.addrs.Admin) }, close: n.closeAdmin},
		{open: withNilError(func() { n.registerGauges(s.collectors, cfg) })},
	}
}

// withNilError adapts a step that cannot fail to the signature of part.open.
func withNilError(open func()) func() error {
	return func() error {
		open()
		return nil
	}
}

// runWithParts opens the node's components in order and then calls the run callback. It
// stops at the first error. It always closes the components that it has opened, even after
// a panic.
func runWithParts(parts []part, run func() error) error {
	opened := 0
	defer func() { closeParts(parts[:opened]) }()
	for _, p := range parts {
		if err := p.open(); err != nil {
			return err
		}
		opened++
	}
	return run()
}

// closeParts closes the node's components in reverse order. Components that are marked
// closeLate are closed in a second pass.
func closeParts(parts []part) {
	for _, late := range []bool{false, true} {
		for _, p := range slices.Backward(parts) {
			if p.close != nil && p.closeLate == late {
				p.close()
			}
		}
	}
}

// closeTimeout limits the time that each component may take to shut down.
const closeTimeout = membership.CloseTimeout

// closePart shuts down one component by calling the given function with a timeout. It logs
// an error instead of returning it, because shutdown must continue regardless.
func (n *Node) closePart(name string, close func(context.Context) error) {
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	if err := close(ctx); err != nil {
		n.log.Error("component did not shut down cleanly", "part", name, "err", err)
	}
}

// serve starts the background loops and the servers, and blocks until the node has to stop.
// Unless a component has failed or the node is being upgraded, serve drains the node before returning.
func (n *Node) serve(ctx context.Context, s *startup) error {
	cfg, l := s.cfg, s.listeners
	n.addrs = s.addrs
	n.addrs.NATS, n.addrs.Peer = n.fabric.URL(), n.member.Port.Addr()
	if l.app != nil {
		n.addrs.App = l.app.Addr().String()
	}
	admin := n.adminServer(cfg, s.collectors)

	defer n.loops.Wait()
	running, stopRunning := context.WithCancel(context.Background())
	defer stopRunning()
	serving, stopServing := context.WithCancel(ctx)
	defer stopServing()
	n.startLoops(running, serving, s)
	defer n.startHomes()()
	removed := make(chan error, 1)
	n.loops.Go(func() { removed <- n.member.AwaitRemoval(running) })

	if s.inherited != nil {
		n.resumeBroadcast()
		if err := n.adoptConns(ctx, s.inherited); err != nil {
			return err
		}
	}

	defer n.startBroadcast()()
	n.loops.Go(func() { n.usage.Run(running) })
	n.loops.Go(func() { n.failed <- n.edge.Serve(l.edge) })
	if l.http3 != nil {
		n.loops.Go(func() {
			if err := n.edge.ServeHTTP3(l.http3); err != nil {
				n.failed <- err
			}
		})
	}
	n.loops.Go(func() { _ = n.edge.ServeRelay(n.member.Port.Layer(peer.Relay)) }) // returns when n.edge is closed
	n.loops.Go(func() { n.failed <- serveAdmin(admin, l.admin, cfg, n.log) })
	defer admin.Close()
	if l.balancer != nil {
		n.overview.balancer = n.serveBalancers(running, cfg, l)
		defer n.overview.balancer.Close()
	}
	defer n.closePart("edge", n.edge.Close)
	stopApp, err := n.serveApp(cfg, l.app, s.metrics)
	if err != nil {
		return err
	}
	defer stopApp()
	metrics.RegisterAppends(s.collectors, n.app.Appends)

	close(n.started)
	n.log.Info("serving", "node", cfg.Node.ID, "version", n.version, "edge", n.addrs.Edge, "admin", n.addrs.Admin, "nats", names.RedactURLs(n.addrs.NATS))
	return n.awaitStop(ctx, s, removed)
}

// awaitStop blocks until the node has to stop, and then drains it or hands it over.
func (n *Node) awaitStop(ctx context.Context, s *startup, removed <-chan error) error {
	for !s.inherited.GetStop() && ctx.Err() == nil {
		select {
		case err := <-n.failed:
			return fmt.Errorf("node: stopping after a fatal error: %w", err)
		case err := <-removed:
			err = fmt.Errorf("node %s: %w", s.cfg.Node.ID, err)
			n.drain(err)
			return err
		case <-n.restarts:
			n.drain(ErrRestart)
			n.conditions.Close()
			return ErrRestart
		case r := <-n.upgrades.requests:
			if n.handOver(ctx, s.listeners, r) {
				n.conditions.Close()
				return ErrHandover
			}
		case <-ctx.Done():
		}
	}
	n.drain(cmp.Or(context.Cause(ctx), context.Canceled))
	n.conditions.Close() // do not warn about the effects of the shutdown itself
	return nil
}

// startLoops starts the node's background loops. Most loops use the "running" context,
// which lasts until the drain has finished. The others use the "serving" context, which is
// canceled as soon as Run's context is done.
func (n *Node) startLoops(running, serving context.Context, s *startup) {
	start := func(ctx context.Context, loops ...func(context.Context)) {
		for _, loop := range loops {
			n.loops.Go(func() { loop(ctx) })
		}
	}
	n.loops.Go(func() { n.tickLoop(running, actorsConfig(s.cfg).TickInterval()) })
	if n.host.isReal() {
		start(running, host.TrimMemory, n.goroutines.Run, n.diagnosis.rejections.Run)
		start(serving, n.diagnosis.ports.Run)
	}
	start(running, n.member.FollowRing, n.tenantFeed.Run, n.mover.Run, n.guide.Run, n.newPoolMover().Run, n.degradeLoop, n.lossLoop, n.standAsideLoop, n.evacuator.Run, n.catchUpLoop)
	n.loops.Go(func() { n.overview.traffic.Run(running, n.totalsReader(s.metrics.Totals)) })
	start(running, n.certificates.Run, n.disks.Run)
	start(serving, n.member.Enter, n.startLoop)
	n.loops.Go(func() { n.access.Run(running, n.registry) })
	n.system.ObserveSubscribers(n.pusherCounts.Changed)
	start(running, n.registry.Run, n.overview.tracer.Run, n.pusherCounts.Run)
	if j := n.journal(); j != nil {
		n.loops.Go(func() { n.member.SealJournal(running, j) })
		start(running, n.reregisterLoop)
		n.loops.Go(func() { n.watchLosses(running, j) })
		n.loops.Go(func() { n.countDisconnects(running, j) })
	}
	if n.webhooks != nil {
		start(running, n.webhooks.Run)
	}
	if n.anomalies != nil {
		start(running, n.anomalies.Run)
	}
	if n.forecasts != nil {
		start(running, n.forecasts.Run)
	}
	if n.telemetry != nil {
		start(running, n.telemetry.Run)
	}
	start(running, n.natsGroup.Run, n.spreadReplicas, n.history.Run)
	if n.keeper != nil {
		start(running, n.keeper.Run)
	}
	n.startACME(running, s.listeners)
	n.startRolloutGate(running)
	n.startRegions(running)
	if n.tickets != nil {
		start(running, n.tickets.Run)
	}
}

// tickLoop drives the actor system's timers and resets the watchdog until ctx is done.
func (n *Node) tickLoop(ctx context.Context, every time.Duration) {
	ticker := ticks.New(every)
	defer ticker.Stop()
	for {
		n.watchdog.recordTick(time.Now())
		select {
		case <-ctx.Done():
			n.watchdog.disarm()
			return
		case <-ticker.C:
			if !n.upgrades.adopting.Load() { // otherwise clients would time out because their pongs are not being read
				n.system.Tick()
			}
		}
	}
}
