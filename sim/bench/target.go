package bench

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"time"

	"hawser/sim/bench/server"
)

// target is a server under load.
type target struct {
	// Immutable after open.
	name  string
	url   *url.URL
	addr  netip.AddrPort
	nats  string // empty: publish over a WebSocket
	meter server.Meter
	child *server.Process // nil when the server ran already

	// Owned by run.
	source int // of the next swarm, see swarm.source
}

// openTargets starts or finds what is to be measured: hawser first. The caller
// closes them, also after an error.
func openTargets(ctx context.Context, o options, launch server.Launcher) (targets []*target, err error) {
	own, err := openHawser(ctx, o, launch)
	if err != nil {
		return nil, err
	}
	targets = append(targets, own)
	if o.other == "" {
		return targets, nil
	}
	c, err := server.StartBare(ctx, launch, o.other)
	if err != nil {
		return targets, err
	}
	other, err := childTarget(ctx, c)
	if err != nil {
		c.Stop()
		return targets, err
	}
	return append(targets, other), nil
}

func openHawser(ctx context.Context, o options, launch server.Launcher) (*target, error) {
	if o.spawn {
		c, err := server.StartHawser(ctx, launch)
		if err != nil {
			return nil, err
		}
		t, err := childTarget(ctx, c)
		if err != nil {
			c.Stop()
			return nil, err
		}
		if o.nats == "" {
			t.nats = "" // publish as a client does, as on a bare server
		}
		return t, nil
	}
	u, addr, err := resolve(ctx, o.url, o.own)
	if err != nil {
		return nil, err
	}
	return &target{name: "hawser", url: u, addr: addr, nats: o.nats, meter: server.NewMeter(o.admin, o.pid)}, nil
}

// childTarget is a server of ours. Its CPU is read from /metrics as well: the
// same way for all.
func childTarget(ctx context.Context, c *server.Process) (*target, error) {
	u, addr, err := resolve(ctx, "ws://"+c.Addrs.Edge+"/ws/demo", false)
	if err != nil {
		return nil, err
	}
	return &target{name: c.Name, url: u, addr: addr, nats: c.Addrs.NATS, child: c, meter: server.NewMeter("http://"+c.Addrs.Admin, 0)}, nil
}

// close ends a server of ours.
func (t *target) close() {
	if t.child != nil {
		t.child.Stop()
	}
}

func (t *target) swarmConfig(o options) swarmConfig {
	// Each swarm dials from addresses of its own, where there are several: the
	// ports of the one before are in TIME_WAIT for a minute.
	source := t.source
	t.source += sources(o.conns)
	return swarmConfig{url: t.url, addr: t.addr, token: o.token, codec: o.codec(), engine: o.engine, window: o.window, source: source}
}

func (t *target) publisher(ctx context.Context, o options, channel string) (publisher, error) {
	if t.nats != "" {
		return dialNATS(t.nats, o.prefix, t.url, channel)
	}
	return dialSocket(ctx, t.swarmConfig(o), channel)
}

// metered measures what the server uses while do runs. Without a meter it
// reports so by known.
func (t *target) metered(ctx context.Context, do func() error) (before, after server.Usage, known bool, err error) {
	before, err = t.meter.Read(ctx)
	known = !errors.Is(err, server.ErrNoMeter)
	if err != nil && known {
		return before, after, known, err
	}
	if err := do(); err != nil {
		return before, after, known, err
	}
	if !known {
		return before, after, false, nil
	}
	after, err = t.meter.Read(ctx)
	return before, after, true, err
}

// addCPU adds the server's CPU for each of n things, in unit.
func (r *Run) addCPU(before, after server.Usage, known bool, unit time.Duration, name string, n int) {
	if known && n > 0 {
		r.add(name, float64(after.CPU-before.CPU)/float64(unit)/float64(n))
	}
}

// noteMeter says how far the server's own figures go.
func noteMeter(t *target) string {
	switch _, none := t.meter.(server.NoMeter); {
	case none:
		return fmt.Sprintf("no CPU and memory of %s: give --admin http://host:port or --pid", t.name)
	case t.child == nil:
		return fmt.Sprintf("%s was not started by this command: what it did before and for others is in its CPU and memory", t.name)
	}
	return ""
}
