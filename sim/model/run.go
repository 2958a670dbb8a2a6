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

// formTime is how long the cluster may take to form, and all clients to connect.
const formTime = time.Minute

// Run runs a scenario in virtual time, on the caller's goroutine alone, and adds
// log what was seen: the same for the same scenario, seed and configuration, on
// every machine of an architecture. Of cfg it takes what clients and sessions feel:
// edge, auth.resume_window, channels, nats.interest_linger, cluster.placement,
// cluster.move_within and the limits of a drain. An error says that the run is
// void: it is no verdict.
func Run(ctx context.Context, s *scenario.Scenario, seed uint64, cfg config.Config, log *event.Log) error {
	return play(ctx, s, seed, cfg, log, mutant{})
}

func play(ctx context.Context, s *scenario.Scenario, seed uint64, cfg config.Config, log *event.Log, m mutant) error {
	w, err := newWorld(s, seed, cfg, log)
	if err != nil {
		return err
	}
	w.mutant = m
	return w.run(ctx, func() error { return fault.Drive(ctx, fault.NewSchedule(s, seed), w, sink{w}) })
}

// run forms the cluster, has drive break it, and ends all.
func (w *world) run(ctx context.Context, drive func() error) error {
	if err := w.form(ctx); err != nil {
		return fmt.Errorf("model: the cluster did not form: %w", err)
	}
	if err := w.gather(ctx); err != nil {
		return fmt.Errorf("model: not all clients came: %w", err)
	}
	err := drive()
	w.end(ctx)
	return errors.Join(err, context.Cause(ctx))
}

// form founds the cluster and waits until all nodes are ready.
func (w *world) form(ctx context.Context) error {
	w.group.found()
	for range max(w.scenario.Nodes, 1) {
		n := w.newMember()
		w.group.enlist(n)
		if err := n.launch(); err != nil {
			return err
		}
	}
	return w.await(ctx, formTime, func() bool { return len(w.front.ready) == len(w.nodes) })
}

// gather connects all clients, some hundred a second, and starts the
// applications.
func (w *world) gather(ctx context.Context) error {
	const apart = 5 * time.Millisecond
	for k := range w.scenario.Clients {
		crowd := &w.scenario.Clients[k]
		for range crowd.Count {
			c := w.newClient(crowd)
			w.after(apart*time.Duration(len(w.clients)), c.life, c.begin)
		}
	}
	err := w.await(ctx, formTime, func() bool {
		for _, c := range w.clients {
			if !c.settled() {
				return false
			}
		}
		return true
	})
	for i := range w.scenario.Apps {
		w.newApp(i).run()
	}
	for _, c := range w.clients {
		c.age()
	}
	return err
}

// settled reports whether a client has all that it came for.
func (c *client) settled() bool {
	for _, sub := range c.subs {
		if sub.source == nil {
			return c.crowd.Kind == "slow-reader" && c.state == connected
		}
	}
	return c.state == connected
}

// age has the client leave for good one day, and another one come.
func (c *client) age() {
	if c.crowd.Session <= 0 {
		return
	}
	c.w.after(time.Duration(c.rng.ExpFloat64()*float64(c.crowd.Session)), c.life, func() {
		if c.state == closed {
			return // all have left
		}
		c.leave()
		next := c.w.newClient(c.crowd)
		next.begin()
		next.age()
	})
}

// end stops all, the applications and clients first, and adds what is left.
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
	// A socket whose client vanished without a word lasts until its pong is due.
	noticed := w.now + w.cfg.Edge.PingInterval + w.cfg.Edge.PongTimeout + calm
	for conns, _ := w.left(); conns > 0 && w.now < noticed && ctx.Err() == nil; conns, _ = w.left() {
		w.runUntil(ctx, min(w.now+calm, noticed))
	}
	for _, n := range w.nodes {
		if n.up {
			n.tellFigures()
		}
	}
	conns, alive := w.left()
	w.tell(event.Event{Kind: event.Left, Text: "connections", N: int64(conns)})
	w.tell(event.Event{Kind: event.Left, Text: "actors of connections", N: int64(alive)})
}

// left counts the connections, and the actors of connections, of nodes that live.
func (w *world) left() (conns, alive int) {
	for _, n := range w.nodes {
		if n.up {
			stats := n.system.Stats()
			conns, alive = conns+stats.Conns, alive+stats.Actors
		}
	}
	return conns, alive
}
