package clients

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/proto/support/ticks"
	"hawser/sim/event"
	"hawser/sim/scenario"
)

// Balancer returns the address of a region's simulated load balancer. Clients dial a node directly
// only when the server asks them to move to that node. The name is local, because nodes that accept anonymous
// clients on loopback refuse the SDK's HTTP fallback under any other name.
func Balancer(region string) string { return strings.TrimPrefix(region+".front.localhost:80", ".") }

// Config connects the simulated clients and backends to a cluster. Fields are required unless noted.
type Config struct {
	Scenario *scenario.Scenario
	Seed     uint64
	// RecordEvent adds an event to the simulation's log, stamped with the current time.
	RecordEvent func(event.Event)
	// Dial opens a connection for the named client and returns the ID of the node that
	// accepted it.
	Dial func(ctx context.Context, client, address string) (conn net.Conn, node string, err error)
	// NATS opens a NATS connection in a region for the named backend. The connection must
	// survive restarts of the NATS server.
	NATS func(region, name string) (*nats.Conn, error)
	// Entrances returns the addresses at which the nodes accept publications from backends, and
	// HTTP carries the requests to them. Only scenarios with a confirming app need these fields.
	Entrances func() []Entrance
	HTTP      *http.Client

	partners       partners
	updatesStopped atomic.Bool // set by Users.StopUpdates
}

// These constants select independent sequences of random numbers, so that adding a client
// does not change unrelated random choices.
const (
	clientRandStream = iota + 1
	backoffRandStream
	appRandStream
	sessionRandStream
	updateRandStream
	answerRandStream
	freshRandStream
	confirmRandStream
)

func (c *Config) newRand(purpose, number int) *rand.Rand {
	return rand.New(rand.NewPCG(c.Seed, uint64(purpose)<<32+uint64(number)))
}

// Users holds the clients and backends of a simulation. Its methods must be called from a
// single goroutine.
type Users struct {
	cfg        *Config
	slots      []*slot
	apps       []*app
	answerers  []*answerer
	confirming []*confirmingApp
	stop       context.CancelFunc // stops replaceClients and the hostile clients; nil until they start
	running    sync.WaitGroup     // tracks replaceClients and hostile clients
}

// slot holds the client that currently has a given client number. If sessions have a
// limited lifetime, successive clients occupy the same slot.
type slot struct {
	number  int
	crowd   *scenario.ClientGroup
	updater *updater   // nil unless the slot's clients update state channels
	now     *sdkClient // current client, or nil if it is hostile; used by Connect, replaceClients and Close, in that order

	published int // counts across all of the slot's clients, so that publication IDs are unique; owned by the current client's publish goroutine
	fresh     int // the number of fresh channels so far; owned by the current client's subscribeFresh goroutine
}

func (p *slot) name() string { return fmt.Sprintf("c%d", p.number) }

// New returns a Users in which every client of the scenario has a number but is not yet
// connected.
func New(cfg *Config) *Users {
	u := &Users{cfg: cfg}
	for k := range cfg.Scenario.Clients {
		for i := range cfg.Scenario.Clients[k].Count {
			p := &slot{number: len(u.slots), crowd: &cfg.Scenario.Clients[k]}
			if p.crowd.Update > 0 && i < scenario.StateWriters {
				p.updater = &updater{random: cfg.newRand(updateRandStream, p.number), trails: make([]trail, p.crowd.State)}
			}
			u.slots = append(u.slots, p)
		}
	}
	return u
}

// Names returns the names of all clients, indexed by number.
func (u *Users) Names() []string {
	names := make([]string, len(u.slots))
	for i, p := range u.slots {
		names[i] = p.name()
	}
	return names
}

// Connect connects and subscribes all well-behaved clients, a few at a time. It then starts
// the hostile clients and begins replacing clients whose sessions have a limited lifetime.
// It returns an error if any client cannot connect. The caller must call Close even if
// Connect fails.
func (u *Users) Connect(ctx context.Context) error {
	const atATime = 32
	errs := make([]error, atATime)
	var group sync.WaitGroup
	for k := range atATime {
		group.Go(func() {
			for i := k; i < len(u.slots) && errs[k] == nil; i += atATime {
				if p := u.slots[i]; attacks[p.crowd.Kind] == nil {
					p.now, errs[k] = u.cfg.connect(ctx, p)
				}
			}
		})
	}
	group.Wait()
	if err := errors.Join(errs...); err != nil {
		return err
	}
	life, stop := context.WithCancel(context.WithoutCancel(ctx))
	u.stop = stop
	for _, p := range u.slots {
		switch {
		case p.now == nil:
			u.running.Go(u.cfg.newHostile(life, p).run)
		case p.crowd.Session > 0:
			u.running.Go(func() { u.replaceClients(life, p) })
		}
	}
	return nil
}

// leaveWithin is the timeout for closing a client at the end of its session.
const leaveWithin = 15 * time.Second

// replaceClients repeatedly closes the client in p after a random lifetime and connects a
// new client in its place.
func (u *Users) replaceClients(ctx context.Context, p *slot) {
	random := u.cfg.newRand(sessionRandStream, p.number)
	for ticks.Sleep(ctx, time.Duration(random.ExpFloat64()*float64(p.crowd.Session))) {
		leaving, cancel := context.WithTimeout(context.WithoutCancel(ctx), leaveWithin)
		_ = p.now.close(leaving) // the socket is closed even on error
		cancel()
		next, err := u.cfg.connect(ctx, p)
		if p.now = next; err != nil && ctx.Err() == nil {
			u.cfg.RecordEvent(event.Event{Kind: event.Note, Client: p.name(), Text: err.Error()})
		}
	}
}

// Publish starts the backends, which publish until Close is called.
func (u *Users) Publish() error {
	for i, a := range u.cfg.Scenario.Apps {
		if a.Confirm {
			u.confirming = append(u.confirming, u.cfg.startConfirmingApp(i, a))
		}
		for k := range u.cfg.Scenario.RegionNames() {
			started, err := u.cfg.startApp(i, k, a)
			if err != nil {
				return err
			}
			if started != nil {
				u.apps = append(u.apps, started)
			}
		}
		if a.Answers > 0 {
			answering, err := u.cfg.startAnswerer(i, a.Answers)
			if err != nil {
				return err
			}
			u.answerers = append(u.answerers, answering)
		}
	}
	return nil
}

// StopUpdates prevents clients and backends from starting further updates of state channels.
// It does not block, and it may be called from any goroutine.
func (u *Users) StopUpdates() { u.cfg.updatesStopped.Store(true) }

// Close stops the backends and then the clients, so that the clients can receive the final
// publications. Before it closes the clients, it records the final keys of the state
// channels. ctx limits the time spent closing clients.
func (u *Users) Close(ctx context.Context) error {
	for _, a := range u.apps {
		a.close()
	}
	for _, a := range u.confirming {
		a.close()
	}
	for _, a := range u.answerers {
		a.close()
	}
	if u.stop != nil {
		u.stop()
	}
	u.running.Wait()
	u.recordFinalKeys(ctx)
	errs := make([]error, len(u.slots))
	var group sync.WaitGroup
	for i, p := range u.slots {
		if p.now != nil {
			group.Go(func() { errs[i] = p.now.close(ctx) })
		}
	}
	group.Wait()
	return errors.Join(errs...)
}
