package clients

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/proto/support/ticks"
	"hawser/sim/event"
	"hawser/sim/scenario"
)

// Balancer is the address that clients connect to. Any other address that a
// client dials is a node's own, to which a move sent it.
const Balancer = "front.sim:80"

// Config connects the users to a cluster. All fields are required.
type Config struct {
	Scenario *scenario.Scenario
	Seed     uint64
	// Tell adds an event at the present moment.
	Tell func(event.Event)
	// Dial connects the client of that name, and returns the node it reached.
	Dial func(ctx context.Context, client, address string) (conn net.Conn, node string, err error)
	// NATS connects the application of that name. The connection outlives servers.
	NATS func(name string) (*nats.Conn, error)
}

// The purposes of random numbers. Each has its own, so that one more client does
// not change which nodes are hit.
const (
	clientDice = iota + 1
	backoffDice
	appDice
	sessionDice
)

func (c *Config) dice(purpose, number int) *rand.Rand {
	return rand.New(rand.NewPCG(c.Seed, uint64(purpose)<<32+uint64(number)))
}

// Users are the clients and applications of a run. Its methods are called from
// one goroutine.
type Users struct {
	cfg     *Config
	places  []*place
	apps    []*app
	stop    context.CancelFunc // ends replaceClients and hostile clients; nil before they began
	running sync.WaitGroup     // replaceClients and hostile clients
}

// place is one number in a crowd.
type place struct {
	number int
	crowd  *scenario.Crowd
	now    *sdkClient // owned by Connect, replaceClients and Close in turn; nil for a hostile one
}

func (p *place) name() string { return fmt.Sprintf("c%d", p.number) }

// New numbers the clients of all crowds. None is connected yet.
func New(cfg Config) *Users {
	u := &Users{cfg: &cfg}
	for k := range cfg.Scenario.Clients {
		for range cfg.Scenario.Clients[k].Count {
			u.places = append(u.places, &place{number: len(u.places), crowd: &cfg.Scenario.Clients[k]})
		}
	}
	return u
}

// Names are those of all clients, by number.
func (u *Users) Names() []string {
	names := make([]string, len(u.places))
	for i, p := range u.places {
		names[i] = p.name()
	}
	return names
}

// Connect connects and subscribes all clients, some at a time, and then starts
// the hostile ones and the replacement of those that do not stay. An error says
// that a client could not connect; Close is to be called all the same.
func (u *Users) Connect(ctx context.Context) error {
	const atATime = 32
	errs := make([]error, atATime)
	var group sync.WaitGroup
	for k := range atATime {
		group.Go(func() {
			for i := k; i < len(u.places) && errs[k] == nil; i += atATime {
				if p := u.places[i]; attacks[p.crowd.Kind] == nil {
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
	for _, p := range u.places {
		switch {
		case p.now == nil:
			u.running.Go(u.cfg.hostile(life, p).run)
		case p.crowd.Session > 0:
			u.running.Go(func() { u.replaceClients(life, p) })
		}
	}
	return nil
}

// leaveWithin bounds the goodbye of a client whose session is over.
const leaveWithin = 15 * time.Second

// replaceClients ends the client of a place after a while and connects another
// one, again and again.
func (u *Users) replaceClients(ctx context.Context, p *place) {
	random := u.cfg.dice(sessionDice, p.number)
	for ticks.Sleep(ctx, time.Duration(random.ExpFloat64()*float64(p.crowd.Session))) {
		leaving, cancel := context.WithTimeout(context.WithoutCancel(ctx), leaveWithin)
		_ = p.now.close(leaving) // its socket is cut in any case
		cancel()
		next, err := u.cfg.connect(ctx, p)
		if p.now = next; err != nil && ctx.Err() == nil {
			u.cfg.Tell(event.Event{Kind: event.Note, Client: p.name(), Text: err.Error()})
		}
	}
}

// Publish connects the applications, which publish until Close.
func (u *Users) Publish() error {
	for i, a := range u.cfg.Scenario.Apps {
		started, err := u.cfg.startApp(i, a)
		if err != nil {
			return err
		}
		if started != nil {
			u.apps = append(u.apps, started)
		}
	}
	return nil
}

// Close ends all users, the applications first, so that clients still get the
// last publications. ctx bounds the clients' goodbyes.
func (u *Users) Close(ctx context.Context) error {
	for _, a := range u.apps {
		a.close()
	}
	if u.stop != nil {
		u.stop()
	}
	u.running.Wait()
	errs := make([]error, len(u.places))
	var group sync.WaitGroup
	for i, p := range u.places {
		if p.now != nil {
			group.Go(func() { errs[i] = p.now.close(ctx) })
		}
	}
	group.Wait()
	return errors.Join(errs...)
}
