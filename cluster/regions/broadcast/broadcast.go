package broadcast

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"hawser/cluster/fabric"
	"hawser/cluster/regions"
	clientv1 "hawser/proto/client/v1"
	clusterv1 "hawser/proto/cluster/v1"
)

const (
	serviceName = "broadcast"
	// startupTime is how long a new process keeps its publications for the nodes that it has not
	// reached yet. During that time, a link that is not up yet does not count as an interruption,
	// unless the subscribers were inherited from a previous process (see Resume).
	startupTime = 5 * time.Second
	// maxEarlyTime is how long a new process keeps its publications while it has reached no node of a
	// linked region. That region may first have to learn this node's address and commit it to Raft.
	maxEarlyTime = 3 * startupTime
	// mismatchTime is how long a region is reported as having different channel rules after the
	// last sign of a difference.
	mismatchTime = time.Minute
)

// Deps holds the dependencies of a Service. All fields are required.
type Deps struct {
	Links regions.Links
	// Deliver passes publications to this node's subscribers. See fabric.Fabric.DeliverImports.
	Deliver func([]fabric.Import) (rejected int)
	// Admits reports whether a tenant's publications may cross a link. It must not block.
	Admits func(tenant string) bool
	// CheckTenant returns an error unless a region has the same tenant as this region. It must not block.
	CheckTenant func(region, tenant string) error
	// Changed is called when an interruption starts or ends for any tenant. See Service.Interrupted.
	Changed func()
	// IsNotifying reports whether some subscribers have yet to be told of a change. It must not block.
	IsNotifying func() bool
}

// Service sends this node's publications to other regions, and receives theirs. Its methods are
// safe for concurrent use.
type Service struct {
	// Immutable after New.
	deps     Deps
	changed  chan struct{} // signals a loss or a change of the peers; capacity 1, never closed
	stopping chan struct{} // closed by Close

	// Set by Open.
	stop  func()
	loops sync.WaitGroup

	streams      atomic.Int64                 // number of incoming streams
	interruption atomic.Pointer[interruption] // never nil; replaced by followLoop

	mu          sync.Mutex
	outlets     map[regions.Address]*outlet
	early       *queue                   // the publications since the process started; nil after endStartup has dropped them
	served      map[regions.Address]bool // the nodes whose outlets got a copy of "early"; nil if "early" is nil
	hasSent     bool                     // Send has queued a publication
	needsLinks  bool                     // a link that has never been up counts as an interruption
	closing     bool
	unreachable map[string]bool      // the linked regions that are down
	lostAt      map[string]time.Time // time of the latest loss, by tenant or under allTenants
	mismatchAt  map[string]time.Time // by linked region; see Mismatched
	stats       map[string]*Stats    // by linked region
}

// Stats holds the counters of one link.
type Stats struct {
	Region string `label:"region"`
	// Size of this node's longest queue of publications without history for a node of a linked region, in bytes.
	QueuedBytes int `metric:"hawser_region_broadcast_queued_bytes"`
	// Number of publications without history that this node sent to a linked region, counted once for each recipient
	// node.
	Sent uint64 `metric:"hawser_region_broadcast_sent_total"`
	// Number of publications without history that this node did not send to a linked region because a queue was full
	// or the recipient was unreachable.
	Dropped uint64 `metric:"hawser_region_broadcast_dropped_total"`
	// Number of publications without history that this node received from a linked region.
	Received uint64 `metric:"hawser_region_broadcast_received_total"`
	// Number of publications from a linked region that this node discarded because they were invalid, their channel is
	// not shared here, or their tenant is suspended or removed.
	Rejected uint64 `metric:"hawser_region_broadcast_rejected_total"`
	// Number of times that this node may have missed publications without history from a linked region. Subscribers
	// are notified.
	Losses uint64 `metric:"hawser_region_broadcast_losses_total"`
}

// New returns a Service that queues publications until Open is called.
func New(d Deps) *Service {
	s := &Service{deps: d, unreachable: map[string]bool{}, changed: make(chan struct{}, 1), stopping: make(chan struct{}), outlets: map[regions.Address]*outlet{},
		early: new(queue), served: map[regions.Address]bool{}, lostAt: map[string]time.Time{}, mismatchAt: map[string]time.Time{}, stats: map[string]*Stats{}}
	s.interruption.Store(&interruption{})
	return s
}

// Open starts the goroutines. The caller must call Close.
func (s *Service) Open() {
	ctx, cancel := context.WithCancel(context.Background())
	stopAccepting := s.deps.Links.Accept(serviceName, s.receiveLoop)
	stopWatching := s.deps.Links.Watch(func(regions.Peer) { signal(s.changed) })
	s.loops.Go(func() { s.followLoop(ctx) })
	s.stop = func() {
		stopWatching()
		cancel()
		stopAccepting()
		s.loops.Wait()
	}
}

// Close waits until the other regions have received the queued publications or ctx is done. It
// then stops the goroutines. It must be called before the links are closed, because the recipients
// would otherwise report a loss.
func (s *Service) Close(ctx context.Context) {
	var outlets []*outlet
	s.locked(func() { s.closing, outlets = true, slices.Collect(maps.Values(s.outlets)) })
	close(s.stopping)
	for _, o := range outlets {
		select {
		case <-o.done:
		case <-ctx.Done():
		}
	}
	s.stop()
}

// Send queues a publication for all reachable nodes of the linked regions. It does not block or
// retain p.
func (s *Service) Send(tenant string, p *clientv1.Publication) {
	if !s.deps.Admits(tenant) {
		return
	}
	data, err := proto.Marshal(p) // fails if a backend's header is not valid UTF-8
	item := &clusterv1.BroadcastPublication{Tenant: tenant, Publication: data}
	add := func(q *queue) bool {
		if err != nil {
			q.recordDrop(tenant)
		}
		return err == nil && q.add(item)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hasSent = true
	if s.early != nil {
		add(s.early)
	}
	for _, o := range s.outlets {
		if s.deps.CheckTenant(o.to.Region, tenant) != nil {
			continue
		}
		if !add(&o.queue) {
			o.stats.Dropped++
		}
		signal(o.pending)
	}
	for region := range s.unreachable {
		if !s.isAwaited(region) {
			s.stats[region].Dropped++
		}
	}
}

// ReportLoss tells all recipients that publications were lost before they reached Send.
func (s *Service) ReportLoss() {
	if len(s.deps.Links.Peers()) == 0 {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.early != nil {
		s.early.missed = true
	}
	for _, o := range s.outlets {
		o.queue.missed = true
		signal(o.pending)
	}
}

// Stats returns the counters of each link, sorted by region.
func (s *Service) Stats() (all []Stats) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, region := range slices.Sorted(maps.Keys(s.stats)) {
		st := *s.stats[region]
		for to, o := range s.outlets {
			if to.Region == region {
				st.QueuedBytes = max(st.QueuedBytes, o.queue.Used())
			}
		}
		all = append(all, st)
	}
	return all
}

// Mismatched returns the sorted names of the regions whose channel rules appear to differ from this
// region's. Such a region has recently sent a publication on a channel that is not shared here, or
// has accepted no publications because none of its rules sets "shared" without a home. The result
// is nil if s is nil.
func (s *Service) Mismatched() (names []string) {
	if s == nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, region := range slices.Sorted(maps.Keys(s.mismatchAt)) {
		if time.Since(s.mismatchAt[region]) < mismatchTime {
			names = append(names, region)
		}
	}
	return names
}

// Goroutines returns the number of goroutines that serve the nodes of the linked regions. It
// returns 0 if s is nil.
func (s *Service) Goroutines() (n int) {
	if s != nil {
		s.locked(func() { n = 2*len(s.outlets) + int(s.streams.Load()) })
	}
	return n
}

// followLoop keeps one outlet for each reachable node, and starts and ends interruptions.
func (s *Service) followLoop(ctx context.Context) {
	began, startup := time.Now(), time.NewTimer(startupTime)
	defer startup.Stop()
	expiry := time.NewTimer(noticeTime)
	defer expiry.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-startup.C:
			if !s.endStartup(time.Since(began)) {
				startup.Reset(startupTime)
			}
		case <-expiry.C:
		case <-s.changed:
		}
		peers := s.deps.Links.Peers()
		s.locked(func() { s.applyPeers(ctx, peers) })
		if hasLosses := s.updateInterruption(); hasLosses {
			expiry.Reset(noticeTime / 4)
		}
	}
}

// endStartup drops the early publications unless a region may still need them, and reports whether it did.
func (s *Service) endStartup(age time.Duration) bool {
	peers := s.deps.Links.Peers()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.needsLinks = true
	if age < maxEarlyTime && slices.ContainsFunc(peers, func(p regions.Peer) bool { return s.isAwaited(p.Region) }) {
		return false
	}
	for _, p := range peers {
		if s.isAwaited(p.Region) {
			s.statsOf(p.Region).Dropped += uint64(s.early.Len())
		}
	}
	s.early, s.served = nil, nil
	return true
}

// applyPeers starts and stops outlets. The caller holds s.mu.
func (s *Service) applyPeers(ctx context.Context, peers []regions.Peer) {
	linked, reachable := map[string]bool{}, map[regions.Address]bool{}
	wasUnreachable := s.unreachable
	s.unreachable = map[string]bool{}
	for _, p := range peers {
		if p.Up && wasUnreachable[p.Region] {
			s.lostAt[allTenants] = time.Now() // the interruption continues while the region's nodes open their streams
		}
		linked[p.Region] = true
		s.statsOf(p.Region)
		if !p.Up && (s.needsLinks || !s.isAwaited(p.Region)) {
			s.unreachable[p.Region] = true
		}
		for _, node := range p.Nodes {
			to := regions.Address{Region: p.Region, Node: node}
			if reachable[to] = true; s.outlets[to] == nil && !s.closing {
				s.startOutlet(ctx, to)
			}
		}
	}
	for to, o := range s.outlets {
		if !reachable[to] {
			o.cancel()
			o.discard()
			delete(s.outlets, to)
		}
	}
	maps.DeleteFunc(s.stats, func(region string, _ *Stats) bool { return !linked[region] })
	maps.DeleteFunc(s.mismatchAt, func(region string, _ time.Time) bool { return !linked[region] })
}

// isAwaited reports whether a new process is keeping its publications for a region that it has not
// reached yet. The caller holds s.mu.
func (s *Service) isAwaited(region string) bool {
	for to := range s.served {
		if to.Region == region {
			return false
		}
	}
	return s.early != nil
}

// statsOf returns the counters of a region. The caller holds s.mu.
func (s *Service) statsOf(region string) *Stats {
	if s.stats[region] == nil {
		s.stats[region] = &Stats{Region: region}
	}
	return s.stats[region]
}

func (s *Service) locked(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
