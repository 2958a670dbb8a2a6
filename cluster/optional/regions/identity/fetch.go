package identity

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"hawser/cluster/regions"
	"hawser/cluster/tenants"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/conditions"
	"hawser/proto/support/wakeup"
)

const (
	// pollInterval bounds the age of a copy if the announcement of a change was lost.
	pollInterval = 5 * time.Second
	retryDelay   = 250 * time.Millisecond
	// askTimeout allows for the largest list, about 1 MB, on a link of 2 Mbit/s.
	askTimeout = 10 * time.Second
	maxWaiters = 256
)

// peer holds what this node knows about the tenants of one linked region.
type peer struct {
	// Immutable after followPeers has started the peer.
	service *Service
	region  string
	stop    context.CancelFunc
	pending chan struct{} // capacity 1; signals fetchLoop

	list        atomic.Pointer[remoteList] // never nil; replaced only by fetchLoop
	differences atomic.Pointer[differences]
	unlinked    atomic.Bool
	fetchErrors atomic.Uint64

	turn int // selects the node to ask; owned by fetchLoop

	mu      sync.Mutex
	changed string   // the node that has last announced a change
	waiters []func() // called after the next fetch
}

func newPeer(s *Service, region string) *peer {
	p := &peer{service: s, region: region, pending: make(chan struct{}, 1)}
	p.list.Store(new(remoteList))
	p.differences.Store(new(differences))
	return p
}

// lookUp returns the registration of a name. It accepts a nil peer.
func (p *peer) lookUp(region, name string) tenants.Remote {
	if p == nil {
		return tenants.Remote{Region: region}
	}
	l := p.list.Load()
	return tenants.Remote{Region: region, Knowledge: l.knowledge, Registration: l.byName[name]}
}

// checkRelease returns an error if the region is refused because of its release. It accepts a nil peer.
func (p *peer) checkRelease() error {
	if p == nil || !p.list.Load().isOutdated {
		return nil
	}
	return fmt.Errorf("nothing is shared with region %s, because its release is too old; "+
		"upgrade every node of that region", p.region)
}

// request schedules a fetch, preferably from the given node. If done is not nil, it is called when
// that fetch has succeeded or failed.
func (p *peer) request(node string, done func()) {
	p.mu.Lock()
	if node != "" {
		p.changed = node
	}
	if done != nil && len(p.waiters) < maxWaiters {
		p.waiters, done = append(p.waiters, done), nil
	}
	p.mu.Unlock()
	wakeup.Send(p.pending)
	if done != nil {
		done()
	}
}

func (p *peer) fetchLoop(ctx context.Context) {
	s := p.service
	differing := s.deps.Log.New(conditions.Kind{
		Began: "a linked region has different tenants",
		Over:  "a linked region has the same tenants again",
		Grace: conditions.DefaultGrace,
	},
		"region", p.region)
	defer differing.Report(nil)
	refused := s.deps.Log.New(conditions.Kind{Began: "a linked region is refused"}, "region", p.region)
	defer refused.Report(nil)
	timer := time.NewTimer(pollInterval)
	defer timer.Stop()
	for wasOpen := false; ; {
		select {
		case <-ctx.Done():
			return
		case <-p.pending:
		case <-timer.C:
		}
		p.mu.Lock()
		node, waiters := p.changed, p.waiters
		p.changed, p.waiters = "", nil
		p.mu.Unlock()

		before := p.list.Load()
		after, err := p.fetch(ctx, before, node)
		timer.Reset(pollInterval)
		if err != nil && ctx.Err() == nil {
			p.fetchErrors.Add(1)
			timer.Reset(retryDelay)
		}
		p.list.Store(after)
		differing.Report(p.compare().err)
		refused.Report(p.checkRelease())
		if after.knowledge != before.knowledge || !bytes.Equal(after.header.GetDigest(), before.header.GetDigest()) {
			s.deps.Changed()
		}
		if isOpen := s.gate.isOpen(p.region); isOpen != wasOpen {
			wasOpen = isOpen
			s.gate.notify(p.region)
		}
		for _, done := range waiters {
			done()
		}
	}
}

// fetch asks the region's reachable nodes until one of them responds. It returns "have" if none does.
// The nodes take turns, so that a node that lags behind its cluster cannot keep the copy outdated.
func (p *peer) fetch(ctx context.Context, have *remoteList, first string) (_ *remoteList, failure error) {
	nodes := p.service.deps.Links.Peer(p.region).Nodes
	if len(nodes) == 0 {
		return have, nil
	}
	p.turn++
	if slices.Contains(nodes, first) {
		p.turn = slices.Index(nodes, first)
	}
	for i := range nodes {
		switch next, err := p.ask(ctx, nodes[(p.turn+i)%len(nodes)], have); {
		case err == nil:
			return next, nil
		case !errors.Is(err, regions.ErrNoListener):
			failure = err
		}
	}
	if failure != nil || have.isOutdated {
		return have, failure
	}
	return &remoteList{isOutdated: true}, nil
}

func (p *peer) ask(ctx context.Context, node string, have *remoteList) (*remoteList, error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	data, err := proto.Marshal(&clusterv1.RegistrationsAsk{Known: have.header})
	if err == nil {
		data, err = p.service.deps.Links.Ask(ctx, regions.Address{Region: p.region, Node: node}, listSubject, data)
	}
	if err != nil {
		return nil, err
	}
	return have.next(data)
}

func (s *Service) handleChanged(m regions.Message) {
	var done func()
	if m.Reply != nil {
		done = func() { m.Reply(nil) }
	}
	if p := s.peer(m.From.Region); p != nil {
		p.request(m.From.Node, done)
	} else if done != nil {
		done() // the peer fetches when it starts
	}
}

// Refresh fetches the registrations of the reachable regions, and waits for them until ctx is done.
func (s *Service) Refresh(ctx context.Context) {
	peers := s.sortedPeers()
	fetched := make(chan struct{}, len(peers))
	for _, p := range peers {
		p.request("", func() { fetched <- struct{}{} })
	}
	for range peers {
		select {
		case <-fetched:
		case <-ctx.Done():
			return
		}
	}
}

// Announce waits until the reachable nodes of the linked regions have fetched this node's
// registrations, or until ctx is done.
func (s *Service) Announce(ctx context.Context) {
	var asking sync.WaitGroup
	defer asking.Wait()
	for _, link := range s.deps.Links.Peers() {
		for _, node := range link.Nodes {
			asking.Go(func() {
				// The node also polls.
				_, _ = s.deps.Links.Ask(ctx, regions.Address{Region: link.Region, Node: node}, changedSubject, nil)
			})
		}
	}
}
