package model

import (
	"context"
	"errors"
	"fmt"
	"time"

	"hawser/edge/node/config"
	"hawser/sim/event"
	"hawser/sim/fault"
	"hawser/sim/scenario"
)

// formTime is the timeout for forming the cluster. The same timeout applies to connecting
// all clients.
const formTime = time.Minute

// Run runs a scenario in virtual time on the caller's goroutine and adds the observed
// events to log. The same scenario, seed and configuration produce the same events on all
// machines with the same architecture. An error indicates that the run is inconclusive.
//
// Run uses only the settings in cfg that affect clients and sessions; see package runner.
func Run(ctx context.Context, s *scenario.Scenario, seed uint64, cfg config.Config, log *event.Log) error {
	return runScenario(ctx, s, seed, cfg, log, mutant{})
}

func runScenario(ctx context.Context, s *scenario.Scenario, seed uint64, cfg config.Config, log *event.Log, m mutant) error {
	w, err := newWorld(s, seed, cfg, log)
	if err != nil {
		return err
	}
	w.mutant = m
	return w.run(ctx, func() error { return fault.Drive(ctx, fault.NewSchedule(s, seed), w, sink{w}) })
}

// run executes the whole simulation. It forms the cluster, connects the clients, calls the
// "drive" callback to inject the faults, and then shuts everything down.
func (w *world) run(ctx context.Context, drive func() error) error {
	if err := w.formCluster(ctx); err != nil {
		return fmt.Errorf("model: the cluster failed to form: %w", err)
	}
	if err := w.connectClients(ctx); err != nil {
		return fmt.Errorf("model: some clients failed to connect: %w", err)
	}
	err := drive()
	w.end(ctx)
	return errors.Join(err, context.Cause(ctx))
}

// formCluster bootstraps the cluster and waits until all nodes are ready.
func (w *world) formCluster(ctx context.Context) error {
	w.group.bootstrap()
	for range max(w.scenario.Nodes, 1) {
		n := w.newMember()
		w.group.addVoter(n)
		if err := n.launch(); err != nil {
			return err
		}
	}
	return w.await(ctx, formTime, func() bool { return len(w.balancer.ready) == len(w.nodes) })
}

// connectClients connects all clients at a rate of 200 per second and then starts the
// applications.
func (w *world) connectClients(ctx context.Context) error {
	const apart = 5 * time.Millisecond
	for k := range w.scenario.Clients {
		crowd := &w.scenario.Clients[k]
		for range crowd.Count {
			c := w.newClient(crowd)
			w.scheduleAfter(apart*time.Duration(len(w.clients)), c.life, c.begin)
		}
	}
	err := w.await(ctx, formTime, func() bool {
		for _, c := range w.clients {
			if !c.isSettled() {
				return false
			}
		}
		return true
	})
	for i := range w.scenario.Apps {
		w.newApp(i).run()
	}
	for _, c := range w.clients {
		c.scheduleReplacement()
	}
	return err
}

// isSettled reports whether the client is connected and subscribed to all its channels.
func (c *client) isSettled() bool {
	for _, sub := range c.subs {
		if sub.source == nil {
			return c.crowd.Kind == "slow-reader" && c.state == connected
		}
	}
	return c.state == connected
}

// scheduleReplacement schedules the client to be closed after a random time and replaced
// with a new client.
func (c *client) scheduleReplacement() {
	if c.crowd.Session <= 0 {
		return
	}
	c.w.scheduleAfter(time.Duration(c.rng.ExpFloat64()*float64(c.crowd.Session)), c.life, func() {
		if c.state == closed {
			return // the run is shutting down
		}
		c.leave()
		next := c.w.newClient(c.crowd)
		next.begin()
		next.scheduleReplacement()
	})
}

// end stops the applications and clients, and then reports any resources that remain on the
// nodes.
func (w *world) end(ctx context.Context) {
	const calm = 2 * time.Second
	for _, a := range w.apps {
		a.end()
	}
	w.runUntil(ctx, w.now+calm)
	for _, c := range w.clients {
		c.leave()
	}
	w.runUntil(ctx, w.now+calm+w.cfg.Edge.CloseTimeout)
	// If a client disappeared without closing its socket, the server keeps the socket open
	// until the pong timeout expires.
	noticed := w.now + w.cfg.Edge.PingInterval + w.cfg.Edge.PongTimeout + calm
	for conns, _ := w.countRemaining(); conns > 0 && w.now < noticed && ctx.Err() == nil; conns, _ = w.countRemaining() {
		w.runUntil(ctx, min(w.now+calm, noticed))
	}
	for _, n := range w.nodes {
		if n.up {
			n.emitMetrics()
		}
	}
	conns, alive := w.countRemaining()
	w.emit(event.Event{Kind: event.Left, Text: "connections", N: int64(conns)})
	w.emit(event.Event{Kind: event.Left, Text: "connection actors", N: int64(alive)})
}

// countRemaining returns the number of connections and the number of connection actors that
// remain on running nodes.
func (w *world) countRemaining() (conns, alive int) {
	for _, n := range w.nodes {
		if n.up {
			stats := n.system.Stats()
			conns, alive = conns+stats.Conns, alive+stats.Actors
		}
	}
	return conns, alive
}
