package broadcast

import (
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"hawser/cluster/fabric/live"
	"hawser/cluster/regions"
	clientv1 "hawser/proto/client/v1"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/wakeup"
)

const (
	serviceName = "broadcast.numbered"
	// retention is how long a publication may wait in a queue. It covers a break of a minute and the
	// time that the link needs to reconnect.
	retention = 75 * time.Second
	// forgetTime is how long an outlet is kept for a node that is unreachable although its region is up.
	// The links do not report whether such a node has left its cluster.
	forgetTime = 10 * time.Minute
	// sweepInterval is how often publications and outlets expire. Until the first sweep, a link that is not
	// up yet does not count as an interruption, unless the subscribers were inherited from a previous
	// process (see Resume).
	sweepInterval = 5 * time.Second
	// reachTime is how long a new process keeps its publications for the other nodes of a region after
	// it has reached the first one.
	reachTime = 15 * time.Second
	// mismatchTime is how long a region is reported as having different channel rules after the
	// last sign of a difference.
	mismatchTime = time.Minute
)

// Deps holds the dependencies of a Service. All fields are required.
type Deps struct {
	Links regions.Links
	// Deliver passes publications to this node's subscribers. See live.Delivery.DeliverImports.
	Deliver func([]live.Import) (rejected int)
	// Lost reports that publications will never arrive. It must not block. See live.Delivery.ReportImportLoss.
	Lost func(tenant, channel string)
	// Admits reports whether a tenant's publications may cross a link. It must not block.
	Admits func(tenant string) bool
	// CheckTenant returns an error unless a region has the same tenant as this region. It must not block.
	CheckTenant func(region, tenant string) error
	// Changed is called when an interruption starts or ends. See Service.Interrupted.
	Changed func()
	// IsNotifying reports whether some subscribers have yet to be told of a change. It must not block.
	IsNotifying func() bool
}

// Service sends this node's publications to other regions, and receives theirs. Its methods are
// safe for concurrent use.
type Service struct {
	// Immutable after New.
	deps     Deps
	process  uint64        // see BroadcastBatch.Process
	began    time.Time     // the origin of uptimeMs
	changed  chan struct{} // signals a loss or a change of the peers; capacity 1, never closed
	stopping chan struct{} // closed by Close

	// Set by Resume and Open.
	isResumed bool
	openedAt  time.Time
	stop      func()
	loops     sync.WaitGroup

	streams       atomic.Int64 // number of goroutines that read a stream
	isInterrupted atomic.Bool  // written by Resume and followLoop

	mu          sync.Mutex
	outlets     map[regions.Address]*outlet
	cursors     map[sender]*cursor
	lastNumber  uint64               // of the latest batch of any outlet
	early       *queue               // the publications since the process started; nil after sweep has dropped them
	reachedAt   map[string]time.Time // when each region got its first outlet; nil if "early" is nil
	sentAt      time.Time            // time of the latest publication, or zero
	needsLinks  bool                 // a link that has never been up counts as an interruption
	closing     bool
	unreachable map[string]bool      // the linked regions that are down or outdated
	lostAt      time.Time            // time of the latest loss, or zero if its interruption has ended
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
	// or the recipient was unreachable for too long, counted once for each recipient node.
	Dropped uint64 `metric:"hawser_region_broadcast_dropped_total"`
	// Number of publications without history that this node received from a linked region.
	Received uint64 `metric:"hawser_region_broadcast_received_total"`
	// Number of publications from a linked region that this node discarded because they were invalid, their channel is
	// not shared here, or their tenant is suspended or removed.
	Rejected uint64 `metric:"hawser_region_broadcast_rejected_total"`
	// Number of times that this node may have missed publications without history from a linked region. Subscribers
	// are notified.
	Losses uint64 `metric:"hawser_region_broadcast_losses_total"`
	// Number of times that a linked region reported publications without history that will never reach this node,
	// counted once for each channel. Subscribers are told of a gap or disconnected.
	Gaps uint64 `metric:"hawser_region_broadcast_gaps_total"`
}

// New returns a Service that queues publications until Open is called.
func New(d Deps) *Service {
	return &Service{
		deps:        d,
		process:     rand.Uint64(),
		began:       time.Now(),
		changed:     make(chan struct{}, 1),
		stopping:    make(chan struct{}),
		outlets:     map[regions.Address]*outlet{},
		cursors:     map[sender]*cursor{},
		early:       new(queue),
		reachedAt:   map[string]time.Time{},
		unreachable: map[string]bool{},
		mismatchAt:  map[string]time.Time{},
		stats:       map[string]*Stats{},
	}
}

// Open starts the goroutines. The caller must call Close.
func (s *Service) Open() {
	ctx, cancel := context.WithCancel(context.Background())
	s.openedAt = time.Now()
	stopAccepting := s.deps.Links.Accept(serviceName, s.receive)
	stopWatching := s.deps.Links.Watch(func(regions.Peer) { wakeup.Send(s.changed) })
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
		wakeup.Send(o.pending)
	}
	for _, o := range outlets {
		select {
		case <-o.done:
		case <-ctx.Done():
		}
	}
	s.stop()
}

// Send queues a publication for all nodes of the linked regions. The names of the tenant and the channel
// must be valid. Send does not block or retain p.
func (s *Service) Send(tenant string, p *clientv1.Publication) {
	if !s.deps.Admits(tenant) {
		return
	}
	data, err := proto.Marshal(p)
	if err != nil { // a backend's header is not valid UTF-8
		data = nil // the queues record a loss
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sentAt = time.Now()
	item := queued{&clusterv1.BroadcastPublication{Tenant: tenant, Publication: data, SentMs: s.uptimeMs()}, p.Channel}
	if s.early != nil {
		s.early.add(item)
	}
	for _, o := range s.outlets {
		if s.deps.CheckTenant(o.to.Region, tenant) == nil {
			o.queue.add(item)
			o.countDrops()
			wakeup.Send(o.pending)
		}
	}
}

// ReportLoss tells all recipients that publications may have been lost before they reached Send.
// This causes an interruption there, but no gap.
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
		wakeup.Send(o.pending)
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
		s.locked(func() { n = len(s.outlets) + int(s.streams.Load()) })
	}
	return n
}

// followLoop starts and stops the outlets, expires publications, and starts and ends interruptions.
func (s *Service) followLoop(ctx context.Context) {
	sweeps := time.NewTicker(sweepInterval)
	defer sweeps.Stop()
	expiry := time.NewTimer(noticeTime)
	defer expiry.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-sweeps.C:
			s.sweep()
		case <-expiry.C:
		case <-s.changed:
		}
		peers := s.deps.Links.Peers()
		s.locked(func() { s.applyPeers(ctx, peers) })
		if hasLoss := s.updateInterruption(); hasLoss {
			expiry.Reset(noticeTime / 4)
		}
	}
}

// sweep drops the publications that have expired, and the early publications once no region needs them.
func (s *Service) sweep() {
	peers := s.deps.Links.Peers()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.needsLinks = true
	oldestMs := s.uptimeMs() - retention.Milliseconds()
	for _, o := range s.outlets {
		o.queue.expire(oldestMs)
	}
	if slices.ContainsFunc(peers, func(p regions.Peer) bool { return s.needsEarly(p.Region) }) {
		s.early.expire(oldestMs)
	} else {
		s.early, s.reachedAt = nil, nil
	}
}

// applyPeers starts and stops outlets. The caller holds s.mu.
func (s *Service) applyPeers(ctx context.Context, peers []regions.Peer) {
	linked, up, reachable := map[string]bool{}, map[string]bool{}, map[regions.Address]bool{}
	wasUnreachable := s.unreachable
	s.unreachable = map[string]bool{}
	for _, p := range peers {
		if p.Up && wasUnreachable[p.Region] {
			s.lostAt = time.Now() // the interruption continues while the region's nodes open their streams
		}
		linked[p.Region], up[p.Region] = true, p.Up
		s.statsOf(p.Region)
		canWait := !s.needsLinks && s.isAwaited(p.Region)
		if !p.Up && !canWait {
			s.unreachable[p.Region] = true
		}
		for _, node := range p.Nodes {
			to := regions.Address{Region: p.Region, Node: node}
			reachable[to] = true
			if s.outlets[to] == nil && !s.closing {
				s.startOutlet(ctx, to)
			}
		}
	}
	for to, o := range s.outlets {
		if o.isOutdated && reachable[to] {
			s.unreachable[to.Region] = true
		}
		isAbsent := up[to.Region] && !reachable[to]
		switch {
		case linked[to.Region] && !isAbsent:
			o.absentSince = time.Time{}
			o.countDrops()
		case linked[to.Region] && o.absentSince.IsZero():
			o.absentSince = time.Now()
		case !linked[to.Region] || time.Since(o.absentSince) >= forgetTime:
			o.cancel()
			delete(s.outlets, to)
		}
	}
	maps.DeleteFunc(s.stats, func(region string, _ *Stats) bool { return !linked[region] })
	maps.DeleteFunc(s.mismatchAt, func(region string, _ time.Time) bool { return !linked[region] })
}

// isAwaited reports whether a new process is keeping its publications for a region that it has not
// reached yet. The caller holds s.mu.
func (s *Service) isAwaited(region string) bool {
	return s.early != nil && s.reachedAt[region].IsZero()
}

// needsEarly reports whether a new outlet to a region starts with the early publications. The caller holds s.mu.
func (s *Service) needsEarly(region string) bool {
	if s.isAwaited(region) {
		return true
	}
	return s.early != nil && time.Since(s.reachedAt[region]) < reachTime
}

func (s *Service) uptimeMs() int64 { return time.Since(s.began).Milliseconds() }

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
