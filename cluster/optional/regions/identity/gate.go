package identity

import (
	"context"
	"fmt"
	"net"
	"sync"
	"time"

	"hawser/cluster/regions"
	"hawser/cluster/tenants"
	"hawser/proto/support/ticks"
)

const (
	// maxHold is how long a region's messages and streams wait for its registrations. The two ends
	// of a link fetch them at about the same time, so the wait is normally below one round trip.
	maxHold  = 3 * time.Second
	holdPoll = 5 * time.Millisecond
)

// gate is a view of the links on which a region is down until Service.Check can judge its tenants.
// Components therefore treat that time as part of the outage that precedes it.
type gate struct {
	regions.Links
	service *Service

	mu       sync.Mutex // held while the watchers run
	watchers map[*func(regions.Peer)]bool
}

func (g *gate) isOpen(region string) bool {
	p := g.service.peer(region)
	return p != nil && p.list.Load().knowledge != tenants.Unheard && g.service.deps.Tenants.Current().Known()
}

// convert doubles the generation, so that it can increase when the gate opens.
func (g *gate) convert(p regions.Peer) regions.Peer {
	switch p.Generation *= 2; {
	case p.Up && g.isOpen(p.Region):
		p.Generation++
	case p.Up:
		p.Up, p.Nodes, p.Cause = false, nil, "the regions have not compared their tenants yet"
		if err := g.service.peer(p.Region).checkRelease(); err != nil {
			p.Cause = err.Error()
		}
	}
	return p
}

// Peer implements regions.Links.
func (g *gate) Peer(region string) regions.Peer { return g.convert(g.Links.Peer(region)) }

// Peers implements regions.Links.
func (g *gate) Peers() (all []regions.Peer) {
	for _, p := range g.Links.Peers() {
		all = append(all, g.convert(p))
	}
	return all
}

// Watch implements regions.Links.
func (g *gate) Watch(changed func(regions.Peer)) (stop func()) {
	g.mu.Lock()
	g.watchers[&changed] = true
	g.mu.Unlock()
	unwatch := g.Links.Watch(func(p regions.Peer) {
		g.mu.Lock()
		defer g.mu.Unlock()
		changed(g.convert(p))
	})
	return func() {
		unwatch()
		g.mu.Lock()
		defer g.mu.Unlock()
		delete(g.watchers, &changed)
	}
}

// notify tells the watchers that the gate has opened or closed for a region.
func (g *gate) notify(region string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if p := g.Peer(region); p.Linked {
		for watcher := range g.watchers {
			(*watcher)(p)
		}
	}
}

// checkOpen leaves it to the links to report a region that is not linked.
func (g *gate) checkOpen(region string) error {
	if g.isOpen(region) || !g.Links.Peer(region).Linked {
		return nil
	}
	return fmt.Errorf("region %s: %w", region, regions.ErrDown)
}

// Tell implements regions.Links.
func (g *gate) Tell(to regions.Address, subject string, data []byte) error {
	if err := g.checkOpen(to.Region); err != nil {
		return err
	}
	return g.Links.Tell(to, subject, data)
}

// Ask implements regions.Links.
func (g *gate) Ask(ctx context.Context, to regions.Address, subject string, data []byte) ([]byte, error) {
	if err := g.checkOpen(to.Region); err != nil {
		return nil, err
	}
	return g.Links.Ask(ctx, to, subject, data)
}

// Dial implements regions.Links.
func (g *gate) Dial(ctx context.Context, to regions.Address, service string) (net.Conn, error) {
	if err := g.checkOpen(to.Region); err != nil {
		return nil, err
	}
	return g.Links.Dial(ctx, to, service)
}

// Listen implements regions.Links. Only the first messages of a region wait, because they delay those
// of the other regions.
func (g *gate) Listen(subject string, handle func(regions.Message)) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	expired := map[string]bool{} // by region; owned by the handler
	unlisten := g.Links.Listen(subject, func(m regions.Message) {
		region := m.From.Region
		if g.isOpen(region) || !expired[region] && g.awaitOpen(ctx, region) {
			delete(expired, region)
			handle(m)
		} else {
			expired[region] = true
		}
	})
	return func() {
		cancel()
		unlisten()
	}
}

// Accept implements regions.Links.
func (g *gate) Accept(service string, handle func(regions.Address, net.Conn)) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	unaccept := g.Links.Accept(service, func(from regions.Address, stream net.Conn) {
		if g.isOpen(from.Region) || g.awaitOpen(ctx, from.Region) {
			handle(from, stream)
		}
	})
	return func() {
		cancel()
		unaccept()
	}
}

func (g *gate) awaitOpen(ctx context.Context, region string) bool {
	ctx, cancel := context.WithTimeout(ctx, maxHold)
	defer cancel()
	return ticks.Await(ctx, holdPoll, func() bool { return g.isOpen(region) }) == nil
}
