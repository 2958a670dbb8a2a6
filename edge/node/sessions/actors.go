package sessions

import (
	"context"
	crand "crypto/rand"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"hawser/actors"
	"hawser/cluster/membership"
	"hawser/edge/node/component"
	"hawser/edge/node/config"
	"hawser/edge/observe/rtt"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/ticks"
)

// Deps holds the dependencies of Actors.
type Deps struct {
	Rules component.RuleFeed
	// Ports holds the interfaces that other components implement. Open adds the encoders, the clock,
	// the sources of randomness, the logger and the recorders.
	Ports    actors.Deps
	Watchdog *Watchdog
	// IsHandingOver reports whether the node is closing for an in-place upgrade. Export is then
	// called instead of closing the actor system.
	IsHandingOver func() bool
	Export        func() error
}

// Actors owns the actor system and drives its timers.
type Actors struct {
	env        component.Env
	deps       Deps
	system     *actors.System
	roundTrips *rtt.Meter
	ticksHeld  atomic.Bool
}

var (
	_ component.Runner            = (*Actors)(nil)
	_ component.Stager            = (*Actors)(nil)
	_ component.Closer            = (*Actors)(nil)
	_ component.HeartbeatReporter = (*Actors)(nil)
	_ component.LinkDescriber     = (*Actors)(nil)
)

// Open creates the actor system.
func Open(env component.Env, deps Deps) (a *Actors, err error) {
	a = &Actors{env: env, deps: deps, roundTrips: rtt.New()}
	cfg, p := env.Config(), deps.Ports
	p.Encoder, p.Framer = encoderOf(cfg), encoderOf(cfg)
	p.RTT, p.Recorder, p.Logger = a.roundTrips, env.Metrics, env.Conditions.Slog()
	p.Clock, p.Random, p.Jitter = wallClock{}, crand.Reader, rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64()))
	p.Lateness = env.Lateness
	p.After = func(d time.Duration, f func()) { time.AfterFunc(d, f) }
	a.system, err = actors.NewSystem(ActorsConfig(cfg), p)
	if err != nil {
		return nil, err
	}
	return a, deps.Rules(cfg, a.applyRules())
}

// applyRules returns a function that replaces the channel rules. Its first call belongs to the start or
// to a reload. Later calls follow a change of the tenants, and end the subscriptions that are no longer allowed.
func (a *Actors) applyRules() func([]config.ChannelRule) error {
	isFirst := true
	return func(rules []config.ChannelRule) error {
		before := a.system.Rules()
		err := a.system.SetRules(rules)
		if err == nil && !isFirst {
			a.system.ReviewSubscriptions(before)
		}
		isFirst = false
		return err
	}
}

// System returns the actor system.
func (a *Actors) System() *actors.System { return a.system }

// RoundTrips returns the round-trip times of the clients.
func (a *Actors) RoundTrips() []rtt.Group { return a.roundTrips.Groups() }

// HoldTicks stops the timers of all connections until release is called. Clients would otherwise
// time out while their pongs are not being read.
func (a *Actors) HoldTicks() (release func()) {
	a.ticksHeld.Store(true)
	return func() { a.ticksHeld.Store(false) }
}

// Run drives the actor system's timers and resets the watchdog until ctx is done.
func (a *Actors) Run(ctx context.Context) {
	ticker := ticks.New(ActorsConfig(a.env.Config()).TickInterval())
	defer ticker.Stop()
	for {
		a.deps.Watchdog.recordTick(time.Now())
		select {
		case <-ctx.Done():
			a.deps.Watchdog.disarm()
			return
		case <-ticker.C:
			if !a.ticksHeld.Load() {
				a.system.Tick()
			}
		}
	}
}

// Stage implements component.Stager. The components that decide logins are opened before the actors, so
// their changes are committed after this one, while the logins are held.
func (a *Actors) Stage(next config.Config) (component.Change, error) {
	c, finish := ActorsConfig(next), func() {}
	isNewVersion := next.Version != a.env.Config().Version
	commit := func() error {
		release, before := a.system.HoldLogins(), a.system.Rules()
		finish = func() { // after the protocols have closed the connections that they no longer serve
			if !isNewVersion { // otherwise the broker does this when it has switched the channels' storage
				a.system.ReviewSubscriptions(before)
			}
			release()
		}
		a.system.SetLimits(c)
		return a.deps.Rules(next, a.applyRules())
	}
	return component.Change{Commit: commit, Discard: func() { finish() }}, c.Validate()
}

// ReportHeartbeat implements component.HeartbeatReporter.
func (a *Actors) ReportHeartbeat(h *membership.HeartbeatStats) {
	stats := a.system.Stats()
	h.Sessions, h.Connections = stats.Sessions, stats.Conns
	h.RoundTrips, h.Opened = a.roundTrips.Report()
}

// DescribeLinks implements component.LinkDescriber.
func (a *Actors) DescribeLinks(links *clusterv1.LinksAnswer) {
	links.Connections, links.Protocols = uint64(a.system.Conns()), map[string]uint64{}
	for name, conns := range a.system.Stats().Protocols.All {
		if conns > 0 {
			links.Protocols[name] = uint64(conns)
		}
	}
}

// Close closes the actor system. During a handover, it exports the system instead. NATS and
// presence are closed by then, so the export includes the last messages that they have delivered.
func (a *Actors) Close(ctx context.Context) error {
	if a.deps.IsHandingOver() {
		return a.deps.Export()
	}
	return a.system.Close(ctx)
}

type wallClock struct{}

// Now returns the current time.
func (wallClock) Now() time.Time { return time.Now() }
