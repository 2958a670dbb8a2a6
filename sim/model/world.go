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

// epoch is when every run begins.
var epoch = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// world is a cluster with all its users.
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

	bus      *bus
	group    *group
	journal  *journal
	nodes    []*member // all there ever were
	front    *front
	first    *actors.System // that was made; the others share its registry
	clients  []*client
	strains  []*strain // of links, under way
	apps     []*app
	tokens   []token
	streams  map[string]string // names of streams by channel
	troubled time.Duration     // the last change of which hosts reach each other
	rest     func()            // has the errand that goes on now wait; nil: there is none

	pongDelays map[string]time.Duration // by node that runs the canary release; nil: none does
}

// mutant breaks rules, for tests of the checkers.
type mutant struct {
	lose       func(channel string, seq uint64) bool // a live publication, on its way to the actors
	forgetful  bool                                  // clients subscribe again without their positions
	gullible   bool                                  // clients take every publication, known or not
	uncounted  bool                                  // nodes forget to count a close now and then
	silentLoss bool                                  // nodes do not say what they lost
}

func newWorld(s *scenario.Scenario, seed uint64, cfg config.Config, log *event.Log) (*world, error) {
	w := &world{scenario: s, seed: seed, log: log, frames: new(frames), streams: make(map[string]string)}
	w.ties = w.random(0)
	var err error
	if w.cfg, err = settled(s, cfg); err != nil {
		return nil, err
	}
	w.actorsConfig, w.fabricConfig = node.Rooms(w.cfg)
	w.fabricConfig.NodeID = "n0"
	w.network = newNetwork(&w.loop, s.Links, w.random(2))
	w.bus = newBus(w)
	w.group = newGroup(w)
	w.journal = &journal{w: w, open: make(map[string]*account)}
	w.front = &front{w: w, rng: w.random(3)}
	return w, nil
}

// random is a source of numbers with a purpose, so that a change of one does not
// change the others.
func (w *world) random(purpose uint64) *rand.Rand { return rand.New(rand.NewPCG(w.seed, purpose)) }

// time is the moment as the rules see it.
func (w *world) time() time.Time { return epoch.Add(w.now) }

// clock is a node's actors.Clock.
type clock struct{ w *world }

// Now implements actors.Clock.
func (c clock) Now() time.Time { return c.w.time() }

// tell adds an event at the present moment.
func (w *world) tell(e event.Event) {
	e.At = max(w.now, 1)
	w.log.Add(e)
}

// sink stamps the events of others.
type sink struct{ w *world }

// Add implements event.Sink.
func (s sink) Add(e event.Event) { s.w.tell(e) }

// settled is the configuration that all nodes have: the user's, with the
// channels of the scenario's crowds, and without what depends on this machine.
func settled(s *scenario.Scenario, c config.Config) (config.Config, error) {
	if len(s.Set) > 0 {
		c.Auth.AllowAnonymous = true // else it wants a key
		var err error
		if c, err = config.Load(config.Sources{Base: c, Flags: s.Set}); err != nil {
			return c, fmt.Errorf("model: set: %w", err)
		}
	}
	c.Channels = append(clients.Rules(s, c.Channels, 1), c.Channels...)
	c.Node.ID = "n0"
	if c.Edge.Shards == 0 {
		c.Edge.Shards = 2
	}
	return c, nil
}

// streamOf is the name of a channel's stream; "": it has no history.
func (w *world) streamOf(channel string) string {
	name, known := w.streams[channel]
	if !known {
		for _, class := range w.fabricConfig.Classes {
			if names.Match(class.Pattern, channel) {
				if class.History {
					name = class.StreamName(w.fabricConfig.Prefix)
				}
				break
			}
		}
		w.streams[channel] = name
	}
	return name
}

// subjectOf is the subject of a channel for a purpose.
func (w *world) subjectOf(kind, tenant, channel string) string {
	return w.fabricConfig.Prefix + "." + kind + "." + tenant + "." + channel
}

// runUntil runs until it is at, or ctx ends.
func (w *world) runUntil(ctx context.Context, at time.Duration) {
	const look = 1024 // turns between two looks at ctx
	for n := 0; w.step(at); n++ {
		if n%look == 0 && ctx.Err() != nil {
			return
		}
	}
}

var errImpatient = errors.New("model: it takes too long")

// look is how often a waiting turn checks whether its time is over.
const look = 50 * time.Millisecond

// await runs until done, or for most.
func (w *world) await(ctx context.Context, most time.Duration, done func() bool) error {
	for end := w.now + most; !done(); {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if w.now >= end {
			return errImpatient
		}
		if w.rest != nil {
			w.rest()
			continue
		}
		w.runUntil(ctx, w.now+look)
	}
	return nil
}

// errand is one of several pieces of work that go on at the same time.
type errand struct {
	next func() (struct{}, bool) // goes on until it has to wait; false: it is done
	rest func()                  // waits, in it
}

// atOnce does something to each node of a fault at the same time: while one is
// waited for, the others go on.
func (w *world) atOnce(ctx context.Context, f *fault.Fault, do func(n *member) error) error {
	var errs []error
	var errands []*errand
	for _, id := range f.Nodes {
		n := w.named(id)
		if n == nil {
			continue
		}
		e := new(errand)
		e.next, _ = iter.Pull(func(yield func(struct{}) bool) {
			e.rest = func() { yield(struct{}{}) }
			w.rest = e.rest
			errs = append(errs, do(n))
		})
		errands = append(errands, e)
	}
	for {
		errands = slices.DeleteFunc(errands, func(e *errand) bool {
			w.rest = e.rest
			_, waits := e.next()
			w.rest = nil
			return !waits
		})
		if len(errands) == 0 {
			return errors.Join(errs...)
		}
		w.runUntil(ctx, w.now+look)
	}
}

// named finds a node.
func (w *world) named(id string) *member {
	if i := slices.IndexFunc(w.nodes, func(n *member) bool { return n.id == id }); i >= 0 {
		return w.nodes[i]
	}
	return nil
}
