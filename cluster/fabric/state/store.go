package state

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/streams"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/conditions"
	"hawser/proto/support/fair"
	"hawser/proto/support/memlimit"
)

const (
	maxReceived = 16384 // live messages that can wait for receiveLoop
	maxWorkers  = 128   // per stream, so that a stream without a leader does not delay others
)

// Config holds the settings and dependencies of a Store.
type Config struct {
	History         *history.History // maintains the streams
	JetStreamDomain string
	Embedded        bool // the NATS servers run inside the nodes, so there are no leaf nodes
	Limits          Limits
	IsLeader        func() bool // reports whether this node reclaims abandoned channels
	// OnChange receives the changes of watched channels, one at a time for each channel. It
	// may block, and it may call the Store.
	OnChange func(tenant string, change *clientv1.State)
	// OnTenantLimit, if set, is called when an update is refused because of its tenant's limit.
	OnTenantLimit func(tenant string)
	// MayReconnect, if set, reports whether a broken connection can be expected to return soon. Requests
	// then wait for it.
	MayReconnect func() bool
	// CheckRoute, if set, returns an error if the updates of a channel must be refused. It must not block.
	CheckRoute func(channel string) error
	// Hold is nil unless the classes can change. While IsChanging is true for a channel, its updates
	// are passed to Hold, which calls resume once. Neither function may block.
	Hold       func(tenant string, bytes int, resume func(*status.Error))
	IsChanging func(channel string) bool
	// IsPaused reports whether a stream uses too much disk space to accept data, and OnPaused is
	// called for each update that is refused as a result. Neither may block.
	IsPaused func(stream string) bool
	OnPaused func(tenant string)
	Log      *conditions.Log
	Outage   *bus.Outage
}

// A Store holds the state channels of a node. Its methods are safe for concurrent use. A
// node that cannot have state channels has a nil *Store, which reports every channel as unknown.
type Store struct {
	// Immutable after New.
	cfg      Config
	Link     *bus.Link
	api      string         // subject prefix of the JetStream API
	writer   uint64         // identifies this process in records and claims
	received chan *nats.Msg // never closed
	ctx      context.Context
	cancel   context.CancelFunc

	loops   sync.WaitGroup
	numbers atomic.Uint64 // the last number of a record or a claim
	count   counters
	drop    atomic.Pointer[func(*nats.Msg) bool] // lets tests lose live messages and responses

	mu         sync.Mutex
	closed     bool
	groups     map[*history.Stream]*group
	channels   map[channelID]*channel
	bySubject  map[string]*channel // by live subject
	inboxBytes int
	memory     quota
	waiting    quota
	bySession  fair.Counter[string] // waiting bytes
	checkEvery time.Duration        // differs from the constant only in tests
}

type channelID struct{ tenant, name string }

// A group consists of the channels of one stream.
type group struct {
	// Immutable after newGroup.
	stream       *history.Stream
	stored, live string // subject prefixes

	// Guarded by Store.mu.
	runnable []*channel
	workers  int
}

// New returns a Store, or nil if no class can have state channels. Open Store.Link and then call
// Run.
func New(cfg Config) *Store {
	all := cfg.History.StateStreams()
	mayGainStreams := cfg.Hold != nil && cfg.History != nil
	if len(all) == 0 && !mayGainStreams {
		return nil
	}
	s := &Store{
		cfg:        cfg,
		api:        streams.APIPrefix(cfg.JetStreamDomain),
		writer:     rand.Uint64() | 1,
		groups:     map[*history.Stream]*group{},
		received:   make(chan *nats.Msg, maxReceived),
		channels:   map[channelID]*channel{},
		bySubject:  map[string]*channel{},
		memory:     newQuota(cfg.Limits.MemoryBytes),
		waiting:    newQuota(cfg.Limits.WaitingBytes),
		checkEvery: checkEvery,
	}
	s.ctx, s.cancel = context.WithCancel(context.Background()) // Close ends the lifetime of the Store
	s.Link = &bus.Link{
		Name:      "state",
		Log:       cfg.Log,
		Outage:    cfg.Outage,
		InOrder:   true,
		OnConnect: s.Recheck,
		OnSlow:    s.handleSlow,
	}
	for _, stream := range all {
		s.groups[stream] = newGroup(stream)
	}
	return s
}

// Run starts the goroutines.
func (s *Store) Run() {
	if s == nil {
		return
	}
	s.loops.Go(s.receiveLoop)
	s.loops.Go(func() { s.sweepLoop(s.cfg.History.StateStreams) })
	s.loops.Go(func() { s.sweepLoop(s.cfg.History.TenantStreams) })
}

// Close fails the waiting requests with code 503 and waits for the goroutines.
func (s *Store) Close() {
	if s == nil {
		return
	}
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	s.cancel()
	s.loops.Wait()
	s.mu.Lock()
	channels := s.channels
	s.channels, s.bySubject = nil, nil
	s.mu.Unlock()
	for _, c := range channels {
		c.timer.Stop()
		c.collect()
		c.failRequests(func(*request) bool { return true }, status.ErrStopping)
	}
}

// Has reports whether a channel is a state channel.
func (s *Store) Has(channel string) bool { return s != nil && s.cfg.History.FindState(channel) != nil }

// Recheck syncs every copy, because live messages may have been lost. It does not block.
func (s *Store) Recheck() { s.RecheckStream(nil) }

// RecheckStream is like Recheck, but for the channels of one stream, unless that is nil.
func (s *Store) RecheckStream(stream *history.Stream) {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range s.channels {
		if stream == nil || c.group.stream == stream {
			c.suspect = true
			s.schedule(c)
		}
	}
}

// handleSlow is called when nats.go starts to drop the messages of a subscription.
func (s *Store) handleSlow(sub *nats.Subscription) {
	s.count.dropped.Add(1)
	s.mu.Lock()
	defer s.mu.Unlock()
	if c := s.bySubject[sub.Subject]; c != nil {
		c.suspect = true
		s.schedule(c)
	}
}

func (s *Store) receiveLoop() {
	for {
		select {
		case <-s.ctx.Done():
			return
		case m := <-s.received:
			if !s.isDropped(m) {
				s.receive(m)
			}
		}
	}
}

func (s *Store) isDropped(m *nats.Msg) bool {
	drop := s.drop.Load()
	return drop != nil && (*drop)(m)
}

func (s *Store) receive(m *nats.Msg) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := s.bySubject[m.Subject]
	if c == nil {
		return
	}
	if size := len(m.Data) + requestBytes; s.inboxBytes+size > memlimit.StateInbox.Bytes() {
		s.count.dropped.Add(1)
		c.suspect = true
	} else {
		s.inboxBytes += size
		c.inbox, c.inboxBytes = append(c.inbox, m), c.inboxBytes+size
	}
	s.schedule(c)
}

// findOrAdd returns a channel, which it creates if the given share of the memory has room. The
// caller must hold mu and must schedule the channel.
func (s *Store) findOrAdd(stream *history.Stream, tenant, name string, share float64) (*channel, error) {
	if s.closed {
		return nil, status.ErrStopping
	}
	id := channelID{tenant, name}
	if c := s.channels[id]; c != nil {
		return c, nil
	}
	rest, bad := bus.ChannelSubject("", tenant, name)
	if bad != nil {
		return nil, bad
	}
	if !s.memory.hasRoom(tenant, channelBytes, share) {
		s.count.refusedMemory.Add(1)
		return nil, errMemoryFull
	}
	g := s.groupOf(stream)
	c := &channel{
		store:       s,
		group:       g,
		channelID:   id,
		subject:     g.stored + rest,
		live:        g.live + rest,
		memoryBytes: channelBytes,
		stale:       true,
		checkEvery:  s.checkEvery,
	}
	c.timer = time.AfterFunc(checkEvery, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.schedule(c)
	})
	s.memory.Add(channelBytes, tenant)
	s.channels[id], s.bySubject[c.live] = c, c
	return c, nil
}

// schedule makes sure that a worker does a step for c that starts after this call. The
// caller must hold mu.
func (s *Store) schedule(c *channel) {
	c.dirty = true
	if c.scheduled || c.removed || s.closed {
		return
	}
	g := c.group
	c.scheduled, g.runnable = true, append(g.runnable, c)
	if g.workers < maxWorkers {
		g.workers++
		s.loops.Go(func() { s.workLoop(g) })
	}
}

// workLoop serves the runnable channels of a group in turn, until none is left.
func (s *Store) workLoop(g *group) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for len(g.runnable) > 0 && !s.closed {
		c := g.runnable[0]
		g.runnable[0], g.runnable = nil, g.runnable[1:]
		s.mu.Unlock()
		c.step()
		s.mu.Lock()
		c.scheduled = c.dirty && !c.removed
		if c.scheduled {
			g.runnable = append(g.runnable, c)
		}
	}
	g.workers--
}

// Errors that clients and backends receive.
var (
	errNotState    = &status.Error{Code: status.CodeBadName, Message: "the channel is not a state channel"}
	errUnavailable = status.Unavailable("the channel's state is temporarily unavailable")
	errUnknown     = status.Unavailable("the update was not acknowledged in time; it may or may not have been stored")
	errMemoryFull  = status.Unavailable("this node has reached its memory limit for state channels")
	errWaitingFull = status.Unavailable("too many requests for state channels are waiting on this node")
	errStorageFull = status.Unavailable(
		"the storage for state channels is full; delete keys or increase state_bytes in the channel rule",
	)
	errClientsFull = status.Unavailable("the storage that clients can use for state channels is full; " +
		"clients can only delete keys and end streaming keys")
	errSessionFull = &status.Error{
		Code:      429,
		Message:   "too many updates of this session are waiting to be stored",
		Temporary: true,
	}
)
