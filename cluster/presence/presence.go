package presence

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"hawser/cluster/ring"
	clientv1 "hawser/proto/client/v1"
	clusterv1 "hawser/proto/cluster/v1"
	pausev1 "hawser/proto/support/pause/v1"
	"hawser/proto/support/wakeup"
)

// Gossip carries messages between nodes. It is implemented by fabric.Fabric. Tell must not
// block. Listeners are called sequentially and must not block either.
type Gossip interface {
	Tell(subject string, data []byte) error
	Listen(
		subject, queue string,
		fn func(subject string, data []byte, reply func(data []byte)),
	) (stop func(), err error)
	Connected() bool
}

// A Sink receives the presence events for this node's clients. The Sink's methods and the
// callbacks passed to Service.Members are called in order on a single goroutine. They may
// block.
type Sink interface {
	// PresenceChanged reports the members that have joined a watched channel, left it or
	// changed their data.
	PresenceChanged(tenant, channel string, joined, left, updated []*clientv1.Member)
	// UsersChanged reports the users whose first session has joined a watched channel or whose
	// last session has left it. It is called only after a call to Service.Users for the channel.
	UsersChanged(tenant, channel string, joined, left []*clientv1.Member)
	// Evict ends a session because its user has exceeded the session limit.
	Evict(tenant, session string)
}

// Deps holds the dependencies of a Service. All fields except Logger, Inherited and Links are required.
type Deps struct {
	Gossip Gossip
	// View returns this node's current view of the ring. It must not return nil.
	View func() *ring.View
	// Self returns the cluster ID and this node's incarnation. The cluster ID is "" until
	// the node has joined a cluster. The incarnation may increase over time.
	Self func() (cluster string, incarnation uint64)
	Sink Sink
	Now  func() time.Time
	// Logger receives log output. If it is nil, the output is discarded.
	Logger *slog.Logger
	// Inherited, if set, is the state that the node's previous process exported. See
	// Service.Resume.
	Inherited *pausev1.Presence
	// Links connects the node to other regions. If it is nil, the members of shared channels are not
	// exchanged with other regions. See Config.Shared.
	Links Links
}

// A Service implements presence on one node. It reports the node's sessions to the nodes
// that own the corresponding member lists. It also maintains the lists that this node owns
// and keeps copies of the lists that this node's clients watch. Its methods are safe for
// concurrent use. Only Close blocks.
type Service struct {
	// Immutable after Open.
	config  Config // read Grace and MaxSessionsPerUser from the limits field
	deps    Deps
	log     *slog.Logger
	in      chan inbound  // messages from other nodes; never closed
	kick    chan struct{} // signals pending work; capacity 1, never closed
	suspend chan bool     // passes calls to Suspend and Resume to the loop; never closed
	stops   []func()      // stop functions of the Gossip listeners
	cancel  context.CancelFunc
	done    chan struct{} // closed when loop exits

	openedAt    time.Time
	fromRegions chan regionMessage // unbuffered, never closed
	newRequest  chan struct{}      // signals an element of newRequests; capacity 1, never closed
	newWatch    chan struct{}      // signals a watch that has not been sent; capacity 1, never closed

	dropped            atomic.Uint64 // messages dropped because the incoming queue was full
	repairs, evictions atomic.Uint64 // counters for Stats.Repairs and Stats.Evictions
	watchTimeouts      atomic.Uint64 // counter for Stats.WatchTimeouts
	waiting            atomic.Int64  // number of pending Members requests, including those in newRequests

	limits  atomic.Pointer[limits] // replaced by SetLimits
	recheck atomic.Bool            // see RecheckTenants

	// Owned by loop.
	registry  *registry
	view      *ring.View
	connected bool
	suspended bool // the Sink must not be called
	requests  map[uint64]*membersRequest
	next      uint64             // ID of the most recent request
	regions   map[string]*region // by name
	polls     polls

	mu           sync.Mutex
	local        *local            // guarded by mu
	mirror       *mirror           // guarded by mu
	newRequests  []*membersRequest // requests that the loop has not picked up yet; guarded by mu
	endedTenants map[string]bool   // calls to EndGrace that the loop has not applied yet; guarded by mu
	inherited    inheritance       // guarded by mu
	sizes        Stats             // guarded by mu
	regionStats  []RegionStats     // guarded by mu
	closed       bool              // guarded by mu

	addedWatches int // number of watches since the last call to flushWatches; guarded by mu
}

// An inbound is a message from another node.
type inbound struct {
	subject int
	data    []byte
}

// Indexes into the subjects array. The array holds the suffixes that follow "node.<id>" in
// the subjects that a node listens on.
const (
	onClaims = iota
	onRoll
	onGet
	onGetCurrent
	onGetCount
	onPoll
	onConfirmation
)

var subjects = [...]string{
	onClaims:       ".claims",
	onRoll:         ".roll",
	onGet:          ".rollget",
	onGetCurrent:   ".rollcurrent",
	onGetCount:     ".rollcount",
	onPoll:         ".rollpoll",
	onConfirmation: ".rollpolled",
}

// maxInbound is the maximum number of queued messages from other nodes. Further messages
// are dropped and counted. The checksum in the next message reveals that a message is
// missing and triggers a resend.
const maxInbound = 4096

// Open starts a Service, which runs until Close is called. It fails if the configuration is
// invalid, a dependency is missing, or Gossip.Listen fails.
func Open(c Config, d Deps) (*Service, error) {
	if err := c.Validate(); err != nil {
		return nil, err
	}
	if d.Gossip == nil || d.View == nil || d.Self == nil || d.Sink == nil || d.Now == nil {
		return nil, errors.New("presence: Gossip, View, Self, Sink and Now are required")
	}
	if d.Logger == nil {
		d.Logger = slog.New(slog.DiscardHandler)
	}
	view := d.View()
	ch := newOwnership(c.NodeID, view)
	s := &Service{
		config:      c,
		deps:        d,
		log:         d.Logger,
		in:          make(chan inbound, maxInbound),
		kick:        make(chan struct{}, 1),
		suspend:     make(chan bool),
		done:        make(chan struct{}),
		registry:    newRegistry(c, ch, d.Now()),
		view:        view,
		connected:   true,
		requests:    map[uint64]*membersRequest{},
		mirror:      newMirror(c, ch),
		openedAt:    d.Now(),
		fromRegions: make(chan regionMessage),
		regions:     map[string]*region{},
		newRequest:  make(chan struct{}, 1),
		newWatch:    make(chan struct{}, 1),
	}
	s.local = newLocal(c, ch, s.mirror.checksumOf)
	s.limits.Store(&limits{c.Grace, c.MaxSessionsPerUser, c.MaxSessionsPerUser > 0})
	if d.Inherited != nil {
		s.inherit(d.Inherited)
	}
	for subject, suffix := range subjects {
		stop, err := d.Gossip.Listen("node."+c.NodeID+suffix, "", func(_ string, data []byte, _ func([]byte)) {
			s.enqueue(inbound{subject, data})
		})
		if err != nil {
			s.unlisten()
			return nil, fmt.Errorf("presence: %w", err)
		}
		s.stops = append(s.stops, stop)
	}
	// Close cancels this context.
	ctx, cancel := context.WithCancel(context.Background())
	s.cancel = cancel
	if d.Links != nil {
		s.stops = append(s.stops, sync.OnceFunc(s.listenToRegions(ctx)))
	}
	go s.loop(ctx) // Close waits for this goroutine
	return s, nil
}

// Close sends the pending changes, fails the pending requests, and waits for the service to
// stop. It may be called more than once.
func (s *Service) Close(ctx context.Context) error {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	s.unlisten()
	s.cancel()
	select {
	case <-s.done:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("presence: close: still waiting for a shard to accept an event: %w", context.Cause(ctx))
	}
}

func (s *Service) unlisten() {
	for _, stop := range s.stops {
		stop()
	}
}

// Enter records that a connection of the given session has subscribed to a channel. If
// channel is empty, Enter counts the session toward its user's session limit instead. The
// generation number distinguishes the connections of a session.
//
// The claims parameter contains the user's public claims as a JSON object, or nil if there
// are none. The data parameter contains the member data as JSON. Calling Enter again with the
// same generation updates the claims and, unless data is nil, the data. Frequent updates are
// coalesced.
func (s *Service) Enter(tenant, channel, session, user string, claims, data []byte, generation uint64) {
	s.enter(tenant, channel, session, user, claims, data, false, generation)
}

// EnterUnsigned is like Enter for a client that chooses its own member data. Members with such data
// are reported with the Unsigned field set.
func (s *Service) EnterUnsigned(tenant, channel, session, user string, claims, data []byte, generation uint64) {
	s.enter(tenant, channel, session, user, claims, data, true, generation)
}

func (s *Service) enter(tenant, channel, session, user string, claims, data []byte, unsigned bool, generation uint64) {
	k, counts := keyOf(tenant, channel, user, s.limits.Load().sessions > 0)
	if !counts {
		return
	}
	now := s.deps.Now()
	s.updateLocal(func() {
		delete(s.inherited.claims, connection{entry{k, session}, generation})
		if data == nil {
			data = s.local.dataOf(entry{k, session}, generation)
		}
		s.local.addClaim(entry{k, session}, identityOf(user, claims, data, unsigned), generation, now)
		if r := s.mirror.channels[k]; r != nil {
			r.lastEntered = session
		}
	})
}

// Leave reverses a call to Enter. It does nothing if there was no such call. The forGood
// parameter is true if the session left deliberately. Otherwise the session remains a
// member for Config.Grace, during which it may reconnect to any node.
func (s *Service) Leave(tenant, channel, session, user string, generation uint64, forGood bool) {
	k, counts := keyOf(tenant, channel, user, s.limits.Load().hasCounted)
	if !counts {
		return
	}
	state := clusterv1.ClaimState_CLAIM_STATE_LOST
	if forGood {
		state = clusterv1.ClaimState_CLAIM_STATE_LEFT
	}
	s.updateLocal(func() { s.local.removeClaim(entry{k, session}, generation, state) })
}

// keyOf returns the key of a channel's member list or a user's session list. For a user's
// list, the second result is false if there is no session limit or the client is anonymous.
func keyOf(tenant, channel, user string, isLimited bool) (k key, counts bool) {
	if channel != "" {
		return key{tenant: tenant, channel: channel}, true
	}
	return key{tenant: tenant, user: user}, user != "" && isLimited
}

// updateLocal runs f with the mutex held and then wakes the loop to send the resulting
// changes.
func (s *Service) updateLocal(f func()) {
	s.mu.Lock()
	f()
	s.mu.Unlock()
	s.wake()
}

func (s *Service) wake() { wakeup.Send(s.kick) }

// enqueue queues a message from another node.
func (s *Service) enqueue(m inbound) {
	select {
	case s.in <- m:
	default:
		s.dropped.Add(1)
	}
}

// Stats is a snapshot of a Service's sizes and counters.
type Stats struct {
	// Number of presence entries for this node's sessions. Each subscription to a presence-enabled channel adds one
	// entry. If a per-user session limit applies, each session also adds one.
	Claims int `metric:"hawser_presence_claims"`
	// Number of channels whose join and leave events are delivered to clients on this node.
	Watched int `metric:"hawser_presence_watched_channels"`
	// Number of channel member lists and user session lists that this node maintains for the cluster.
	Rolls int `metric:"hawser_presence_rolls"`
	// Number of entries in the presence lists that this node maintains for the cluster.
	Members int `metric:"hawser_presence_members"`
	// Number of presence queries waiting for a response.
	Waiting int `metric:"hawser_presence_waiting_questions"`
	// Number of presence messages from other nodes dropped because the queue was full.
	Dropped uint64 `metric:"hawser_presence_dropped_total"`
	// Number of times that this node detected missing presence updates and requested the full state.
	Repairs uint64 `metric:"hawser_presence_repairs_total"`
	// Number of sessions closed on this node because their user opened newer sessions and exceeded the per-user
	// session limit.
	Evictions uint64 `metric:"hawser_presence_evictions_total"`
	Settling  bool   // true while waiting for other nodes to report their sessions after a ring change

	// Number of times that subscriptions began without a response from the node that tracks the channel's presence.
	WatchTimeouts uint64 `metric:"hawser_presence_watch_timeouts_total"`
}

// Stats returns the current statistics. It may be called at any time.
func (s *Service) Stats() Stats {
	s.mu.Lock()
	defer s.mu.Unlock()
	st := s.sizes
	st.Claims, st.Watched, st.Dropped = len(s.local.held), len(s.local.watched), s.dropped.Load()
	st.Waiting = int(s.waiting.Load())
	st.Repairs, st.Evictions, st.WatchTimeouts = s.repairs.Load(), s.evictions.Load(), s.watchTimeouts.Load()
	return st
}
