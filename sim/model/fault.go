package model

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"hawser/cluster/ring"
	"hawser/proto/cause"
	"hawser/sim/event"
	"hawser/sim/fault"
)

var _ fault.World = (*world)(nil)

// Now implements fault.World.
func (w *world) Now() time.Duration { return w.now }

// SleepUntil implements fault.World.
func (w *world) SleepUntil(ctx context.Context, at time.Duration) { w.runUntil(ctx, at) }

// Nodes implements fault.World.
func (w *world) Nodes() (ids []string, up []bool) {
	for _, n := range w.nodes {
		ids, up = append(ids, n.id), append(up, n.up)
	}
	return ids, up
}

// Leader implements fault.World.
func (w *world) Leader() string {
	if w.group.leader == nil {
		return ""
	}
	return w.group.leader.id
}

// Clients implements fault.World.
func (w *world) Clients() int { return len(w.clients) }

// verbHandler holds the functions that inject and revert one type of fault.
type verbHandler struct {
	begin, end func(w *world, ctx context.Context, f *fault.Fault) error
}

// verbHandlers maps each scenario verb that simulator tier S0 supports to its
// implementation.
var verbHandlers = map[string]verbHandler{
	"crash":        {(*world).crash, (*world).revive},
	"pause":        {(*world).pauseNodes, (*world).resumeNodes},
	"cut":          {(*world).cut, (*world).endLinkFault},
	"slow-link":    {(*world).slow, (*world).endLinkFault},
	"lossy":        {(*world).addLoss, (*world).endLinkFault},
	"throttle":     {(*world).throttle, (*world).endLinkFault},
	"drop-clients": {(*world).dropClients, nil},
	"nats-stop":    {(*world).stopNATS, (*world).startNATS},
	"nats-loss":    {(*world).beginNATSLoss, (*world).endNATSLoss},
	"slow-pongs":   {(*world).delayPongs, (*world).restorePongs},
	"purge-stream": {(*world).purge, nil},
	"drain":        {(*world).drain, (*world).undrain},
	"restart":      {(*world).restart, nil},
	"join":         {(*world).joinNodes, nil},
	"leave":        {(*world).leaveNodes, nil},
	"weight":       {(*world).weigh, nil},
	"rebalance":    {(*world).rebalance, nil},
}

// Begin implements fault.World.
func (w *world) Begin(ctx context.Context, f *fault.Fault) error {
	d, known := verbHandlers[f.Verb]
	if !known {
		return fmt.Errorf("model: tier S0 does not support %q", f.Verb)
	}
	return d.begin(w, ctx, f)
}

// End implements fault.World.
func (w *world) End(ctx context.Context, f *fault.Fault) error {
	if d := verbHandlers[f.Verb]; d.end != nil {
		return d.end(w, ctx, f)
	}
	return nil
}

// forEachTarget calls the "do" callback for every node that f targets.
func (w *world) forEachTarget(f *fault.Fault, do func(n *member) error) error {
	var all []error
	for _, id := range f.Nodes {
		if n := w.nodeByID(id); n != nil {
			all = append(all, do(n))
		}
	}
	return errors.Join(all...)
}

func (w *world) crash(_ context.Context, f *fault.Fault) error {
	return w.forEachTarget(f, func(n *member) error {
		if !n.up {
			return nil
		}
		n.poweredOff = f.Value("power") > 0
		w.emit(event.Event{Kind: event.NodeCrashed, Node: n.id})
		n.end()
		if f.Word("disk") == "empty" {
			n.view = ring.NewView(nil)
		}
		return nil
	})
}

func (w *world) revive(_ context.Context, f *fault.Fault) error {
	return w.forEachTarget(f, func(n *member) error {
		if n.up || n.gone {
			return nil
		}
		return n.launch()
	})
}

func (w *world) pauseNodes(_ context.Context, f *fault.Fault) error {
	return w.forEachTarget(f, func(n *member) error {
		if n.pauses++; n.up && !n.life.paused {
			w.emit(event.Event{Kind: event.NodePaused, Node: n.id})
			w.pause(n.life)
			w.connectivityChanged()
		}
		return nil
	})
}

func (w *world) resumeNodes(_ context.Context, f *fault.Fault) error {
	return w.forEachTarget(f, func(n *member) error {
		if n.pauses--; n.up && n.life.paused && n.pauses == 0 {
			w.emit(event.Event{Kind: event.NodeResumed, Node: n.id})
			w.resume(n.life)
			w.connectivityChanged()
		}
		return nil
	})
}

func (w *world) cut(_ context.Context, f *fault.Fault) error {
	w.beginLinkFault(f, func(one *netPath, sign int) { one.cuts += sign })
	return nil
}

func (w *world) slow(_ context.Context, f *fault.Fault) error {
	w.beginLinkFault(f, func(one *netPath, sign int) {
		one.late += time.Duration(sign) * f.Duration("latency")
		one.lateBy += time.Duration(sign) * f.Duration("jitter")
	})
	return nil
}

func (w *world) addLoss(_ context.Context, f *fault.Fault) error {
	w.beginLinkFault(f, func(one *netPath, sign int) {
		if one.loss += float64(sign) * f.Value("loss"); one.loss < 1e-9 {
			one.loss = 0
		}
	})
	return nil
}

// throttle limits the bandwidth from nodes to clients. The model does not track the size of
// other traffic.
func (w *world) throttle(_ context.Context, f *fault.Fault) error {
	rate := f.Value("rate")
	w.beginLinkFault(f, func(one *netPath, sign int) {
		switch i := slices.Index(one.rates, rate); {
		case rate == 0:
			one.cuts += sign
		case sign > 0:
			one.rates = append(one.rates, rate)
		case i >= 0:
			one.rates = slices.Delete(one.rates, i, i+1)
		}
	})
	return nil
}

// dropClients breaks the connections of the targeted clients. Both ends detect the failure
// immediately, unless the fault specifies how=silent.
func (w *world) dropClients(_ context.Context, f *fault.Fault) error {
	for _, i := range f.Clients {
		c := w.clients[i]
		for _, s := range []*socket{c.current, c.move.next} {
			if s == nil || s.link.over {
				continue
			}
			if f.Word("how") == "silent" {
				s.up.hole, s.down.hole = true, true
				continue
			}
			w.scheduleAfter(0, s.far, func() { s.handleClosed(cause.PeerLost) })
			c.handleReset(s)
		}
	}
	return nil
}

func (w *world) stopNATS(context.Context, *fault.Fault) error {
	w.bus.stop()
	w.connectivityChanged()
	return nil
}

func (w *world) startNATS(context.Context, *fault.Fault) error {
	w.bus.start()
	return nil
}

func (w *world) beginNATSLoss(_ context.Context, f *fault.Fault) error {
	return w.forEachTarget(f, func(n *member) error {
		n.loss += f.Value("loss")
		return nil
	})
}

func (w *world) endNATSLoss(_ context.Context, f *fault.Fault) error {
	return w.forEachTarget(f, func(n *member) error {
		if n.loss -= f.Value("loss"); n.loss < 1e-9 {
			n.loss = 0
		}
		return nil
	})
}

// purge either empties or recreates the JetStream streams, depending on the fault's seed.
func (w *world) purge(_ context.Context, f *fault.Fault) error {
	for _, s := range w.bus.streams {
		if f.Seed%2 == 0 {
			s.purge()
		} else {
			s.begin(w.time())
		}
	}
	return nil
}
