package drain

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"hawser/actors"
	"hawser/cluster/admin"
	"hawser/cluster/admin/api"
	"hawser/cluster/membership"
	"hawser/edge/node/component"
	"hawser/edge/node/config"
	"hawser/edge/sessions/place"
	"hawser/edge/transport"
	"hawser/proto/cause"
	"hawser/proto/support/ticks"
	"hawser/proto/support/wakeup"
)

// Deps holds the dependencies of a Drainer.
type Deps struct {
	Member *membership.Member
	Placer *place.Placer
	System *actors.System
	Edge   *transport.Server
	// IsSupervised is true if a supervisor restarts the process whenever it exits.
	IsSupervised bool
}

// Drainer empties a node before it stops.
type Drainer struct {
	env      component.Env
	deps     Deps
	restarts chan struct{} // capacity 1; never closed
}

var _ component.AdminExtender = (*Drainer)(nil)

// New returns a Drainer.
func New(env component.Env, deps Deps) *Drainer {
	return &Drainer{env: env, deps: deps, restarts: make(chan struct{}, 1)}
}

// Restarts returns a channel that receives a value when an operator has requested a restart.
func (d *Drainer) Restarts() <-chan struct{} { return d.restarts }

// ExtendAdmin implements component.AdminExtender.
func (d *Drainer) ExtendAdmin(deps *admin.Deps) { deps.Restart = d.restart }

// restart implements admin.Deps.Restart.
func (d *Drainer) restart(dry bool) error {
	if !d.deps.IsSupervised {
		return api.Errorf(api.ReasonRefused,
			"cannot restart %s: it is not running under systemd and node.supervised is off, "+
				"so nothing would start it again; restart it manually", d.env.Node)
	}
	if !dry {
		wakeup.Send(d.restarts)
	}
	return nil
}

// ErrAllStop is the cancellation cause for a node's context when all nodes of a cluster stop
// together, as they do in "hawser dev". In that case, the node does not announce its
// departure or move its sessions, because the other nodes are stopping too.
var ErrAllStop = errors.New("node: all nodes in the cluster are stopping")

// Drain removes all connections from the node. The "why" argument is the reason for
// stopping. /readyz fails as soon as the drain begins, so that load balancers stop sending
// clients.
//
// In a cluster, the sessions move to other nodes, and the SDKs hide the move from the
// application. If no other node can take the sessions, Drain closes the connections at the
// configured rate with cause.Shutdown. Each client is given a different reconnect delay.
func (d *Drainer) Drain(why error) {
	cfg := d.env.Config().Node
	d.env.Life.MarkDraining()
	d.deps.Edge.Stop()
	ctx, cancel := context.WithTimeoutCause(d.env.Life.Killed(), cfg.DrainTimeout,
		errors.New("node.drain_timeout expired"))
	defer cancel()
	level := slog.LevelInfo
	if errors.Is(why, ErrAllStop) {
		d.deps.Member.Abandon()
		d.env.Conditions.Close() // from here on, do not log warnings when other nodes stop
		if d.deps.System.Conns() == 0 {
			level = slog.LevelDebug
		}
	}
	d.env.Log.Log(ctx, level, "draining",
		"node", cfg.ID, "connections", d.deps.System.Conns(), "timeout", cfg.DrainTimeout.String())
	err := why
	if !errors.Is(why, ErrAllStop) {
		err = d.leaveRing(ctx, cfg)
	}
	if err == nil {
		err = d.awaitMoved(ctx)
	} else {
		conns := d.deps.System.Snapshot()
		if len(conns) > 0 {
			d.env.Log.Info("cannot move sessions to another node; closing connections and asking clients to reconnect after a delay",
				"node", cfg.ID, "reason", err)
		}
		deadline, _ := ctx.Deadline()
		cfg.DrainTimeout = time.Until(deadline) // the part of the timeout that remains after waiting for a leader
		kickPaced(ctx, conns, Rate(len(conns), cfg))
		err = d.awaitEmpty(ctx)
	}
	if err != nil {
		d.env.Log.Warn("drain did not complete", "node", cfg.ID, "connections", d.deps.System.Conns(), "err", err)
	} else {
		d.env.Log.Log(ctx, level, "drained", "node", cfg.ID)
	}
	d.finishWrites(ctx)
	d.deps.Member.StopHeartbeats()
	if !errors.Is(why, ErrAllStop) && !d.deps.Placer.Alone() {
		d.deps.Member.Leave(d.env.Life.Killed())
	}
}

// minFinishTime lets a hook with the default timeout respond even if the drain has used up its time.
const minFinishTime = 3 * time.Second

// finishWrites waits for the last writes of the closed connections, for the rest of the drain's time.
func (d *Drainer) finishWrites(drain context.Context) {
	deadline, _ := drain.Deadline()
	ctx, cancel := context.WithTimeout(d.env.Life.Killed(), max(time.Until(deadline), minFinishTime))
	defer cancel()
	if writing, _ := AwaitWrites(ctx, d.deps.System); writing > 0 {
		d.env.Log.Warn("stopping before the backend has finished the last writes of some clients",
			"node", d.env.Node, "connections", writing)
	}
}

// AwaitWrites waits until the writes in progress have finished or ctx is done. It returns the last results
// of actors.WriteWatch.Poll.
func AwaitWrites(ctx context.Context, system *actors.System) (writing, deciding int) {
	watch := system.WatchWrites()
	for {
		writing, deciding = watch.Poll(context.WithoutCancel(ctx))
		if writing == 0 || !ticks.Sleep(ctx, PollInterval) {
			return writing, deciding
		}
	}
}

// leaveRing requests that this node be removed from the placement ring, which causes its
// sessions to move to other nodes. It returns an error if there is no other node or if the
// cluster has no leader.
func (d *Drainer) leaveRing(ctx context.Context, cfg config.Node) error {
	if d.deps.Placer.Alone() {
		return errors.New("there is no other node")
	}
	var wait time.Duration // a node without clients does not wait for a leader
	if d.deps.System.Conns()+d.deps.Edge.Tunnels() > 0 {
		wait = electionWait(d.env.Config().Cluster.LeaderTimeout, cfg.DrainTimeout)
	}
	return d.deps.Member.StartDrain(ctx, cfg.DrainRate, wait)
}

// electionWait returns how long a stopping node waits for a leader before it closes its
// connections. Voters can take up to 2*leaderTimeout to detect that the leader is gone, and
// each election round can take just as long. The result allows for two rounds but is capped
// at half of the drain timeout.
func electionWait(leaderTimeout, drainTimeout time.Duration) time.Duration {
	return min(max(6*leaderTimeout, 3*time.Second), drainTimeout/2)
}

// awaitMoved waits until all sessions have moved and all relayed clients have reconnected
// directly to their home nodes. If ctx is done first, awaitMoved closes the remaining
// connections.
func (d *Drainer) awaitMoved(ctx context.Context) error {
	err := ticks.Await(ctx, PollInterval, func() bool { return d.deps.System.Conns()+d.deps.Edge.Tunnels() == 0 })
	if err != nil {
		d.kickAll()
	}
	return err
}

// kickAll closes every open connection. It is safe to call repeatedly.
func (d *Drainer) kickAll() {
	for _, c := range d.deps.System.Snapshot() {
		c.Kick(cause.Shutdown, actors.DefaultRetryAfter)
	}
}

// awaitEmpty closes the remaining connections, including any that were accepted while the
// listener was closing, and waits until they are gone.
func (d *Drainer) awaitEmpty(ctx context.Context) error {
	return ticks.Await(ctx, PollInterval, func() bool {
		d.kickAll()
		return d.deps.System.Conns() == 0
	})
}
