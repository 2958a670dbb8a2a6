package model

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"
	"time"

	"hawser/actors"
	"hawser/cluster/fabric"
	"hawser/edge/node"
	"hawser/edge/node/config"
	"hawser/proto/names"
	"hawser/sim/clients"
	"hawser/sim/event"
	"hawser/sim/fault"
	"hawser/sim/scenario"
)

// epoch is the virtual start time of every run.
var epoch = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// world is a simulated cluster with its clients and applications.
type world struct {
	loop

	// Immutable after newWorld.
	scenario     *scenario.Scenario
	seed         uint64
	cfg          config.Config
	actorsConfig actors.Config
	fabricConfig fabric.Config
	log          *event.Log
	network      *network
	frames       *frames
	mutant       mutant

	bus        *bus
	group      *raftGroup
	journal    *journal
	nodes      []*member // every node ever created
	balancer   *balancer
	first      *actors.System // the first actor system created; later systems share its registry
	clients    []*client
	linkFaults []*linkFault // active network faults
	apps       []*app
	tokens     []token
	streams    map[string]string // JetStream stream names by channel
	lastChange time.Duration     // time of the last connectivity change
	rest       func()            // suspends the running coroutine; nil outside a coroutine

	pongDelays map[string]time.Duration // extra ping delay of each node that runs the trial release; nil if no node runs that release
}

// mutant enables deliberate bugs that are used to test the checkers.
type mutant struct {
	lose       func(channel string, seq uint64) bool // drops a live publication before it reaches the actors
	forgetful  bool                                  // clients resubscribe without sending their history positions
	gullible   bool                                  // clients do not filter duplicates
	uncounted  bool                                  // nodes occasionally fail to count a closed connection
	silentLoss bool                                  // nodes do not report lost publications
}

func newWorld(s *scenario.Scenario, seed uint64, cfg config.Config, log *event.Log) (*world, error) {
	w := &world{scenario: s, seed: seed, log: log, frames: new(frames), streams: make(map[string]string)}
	w.ties = w.random(0)
	var err error
	if w.cfg, err = nodeConfig(s, cfg); err != nil {
		return nil, err
	}
	w.actorsConfig, w.fabricConfig = node.SimulatorConfigs(w.cfg)
	w.fabricConfig.NodeID = "n0"
	w.network = newNetwork(&w.loop, s, w.random(2))
	w.bus = newBus(w)
	w.group = newGroup(w)
	w.journal = &journal{w: w, open: make(map[string]*account)}
	w.balancer = &balancer{w: w, rng: w.random(3)}
	return w, nil
}

// random returns an independent random number generator for the given purpose, so that
// drawing extra numbers in one component does not affect other components.
func (w *world) random(purpose uint64) *rand.Rand { return rand.New(rand.NewPCG(w.seed, purpose)) }

// time returns the current virtual time.
func (w *world) time() time.Time { return epoch.Add(w.now) }

// clock provides virtual time to the actors.
type clock struct{ w *world }

// Now implements ports.Clock.
func (c clock) Now() time.Time { return c.w.time() }

// emit logs an event at the current virtual time.
func (w *world) emit(e event.Event) {
	e.At = max(w.now, 1)
	w.log.Add(e)
}

// sink receives events from other packages, timestamps them and adds them to the log.
type sink struct{ w *world }

// Add implements event.Sink.
func (s sink) Add(e event.Event) { s.w.emit(e) }

// nodeConfig returns the configuration shared by all nodes. It adds the channel rules and
// the scenario's settings to c. It also uses fixed values for the settings that would
// otherwise depend on the host machine.
func nodeConfig(s *scenario.Scenario, c config.Config) (config.Config, error) {
	if len(s.Set) > 0 {
		c.Auth.AllowAnonymous = true // otherwise validation requires a signing key
		var err error
		if c, err = config.Load(config.Sources{Base: c, Flags: s.Set}); err != nil {
			return c, fmt.Errorf("model: invalid \"set\" statement: %w", err)
		}
	}
	c.Channels = append(clients.Rules(s, c.Channels, 1), c.Channels...)
	c.Channels = slices.DeleteFunc(c.Channels, func(r config.ChannelRule) bool { return r.Class == config.State }) // the model has no state streams
	c.Node.ID = "n0"
	if c.Edge.Shards == 0 {
		c.Edge.Shards = 2
	}
	return c, nil
}

// streamOf returns the name of a channel's JetStream stream, or "" if the channel has no
// history.
func (w *world) streamOf(channel string) string {
	name, known := w.streams[channel]
	if !known {
		for _, class := range w.fabricConfig.Classes {
			if names.Match(class.Pattern, channel) {
				if class.IsHistory() {
					name = class.StreamName(w.fabricConfig.Prefix)
				}
				break
			}
		}
		w.streams[channel] = name
	}
	return name
}

// subjectOf returns the NATS subject for the given message kind and channel.
func (w *world) subjectOf(kind, tenant, channel string) string {
	return w.fabricConfig.Prefix + "." + kind + "." + tenant + "." + channel
}

// runUntil runs the event loop until the given time or until ctx is canceled.
func (w *world) runUntil(ctx context.Context, at time.Duration) {
	const look = 1024 // number of event loop iterations between checks of ctx
	for n := 0; w.step(at); n++ {
		if n%look == 0 && ctx.Err() != nil {
			return
		}
	}
}

var errTimeout = errors.New("model: operation timed out")

// pollInterval is how often a waiting operation checks its condition.
const pollInterval = 50 * time.Millisecond

// await runs the event loop until the "done" callback returns true or the timeout expires.
func (w *world) await(ctx context.Context, most time.Duration, done func() bool) error {
	for end := w.now + most; !done(); {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if w.now >= end {
			return errTimeout
		}
		if w.rest != nil {
			w.rest()
			continue
		}
		w.runUntil(ctx, w.now+pollInterval)
	}
	return nil
}

// coroutine is one of several operations that run concurrently in virtual time.
type coroutine struct {
	next func() (struct{}, bool) // resumes the operation until it next waits; returns false once the operation has finished
	rest func()                  // called by the operation to suspend itself
}

// eachConcurrently calls the "do" callback for every node that f targets. Each call runs as a
// coroutine, so a call that is waiting does not block the other calls.
func (w *world) eachConcurrently(ctx context.Context, f *fault.Fault, do func(n *member) error) error {
	var errs []error
	var errands []*coroutine
	for _, id := range f.Nodes {
		n := w.nodeByID(id)
		if n == nil {
			continue
		}
		e := new(coroutine)
		e.next, _ = iter.Pull(func(yield func(struct{}) bool) {
			e.rest = func() { yield(struct{}{}) }
			w.rest = e.rest
			errs = append(errs, do(n))
		})
		errands = append(errands, e)
	}
	for {
		errands = slices.DeleteFunc(errands, func(e *coroutine) bool {
			w.rest = e.rest
			_, waits := e.next()
			w.rest = nil
			return !waits
		})
		if len(errands) == 0 {
			return errors.Join(errs...)
		}
		w.runUntil(ctx, w.now+pollInterval)
	}
}

// nodeByID returns the node with the given ID, or nil.
func (w *world) nodeByID(id string) *member {
	if i := slices.IndexFunc(w.nodes, func(n *member) bool { return n.id == id }); i >= 0 {
		return w.nodes[i]
	}
	return nil
}
