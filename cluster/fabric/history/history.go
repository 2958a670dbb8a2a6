package history

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/streams"
	"hawser/cluster/tenants"
	"hawser/proto/names"
	"hawser/proto/support/conditions"
)

// History maintains the history streams and reads them over a dedicated NATS connection. If
// no channel can ever have a stream, the node uses a nil *History. The methods that are
// called in that case accept a nil receiver.
type History struct {
	// Immutable after Open.
	Link    *bus.Link
	Reader  *Reader
	cfg     Config
	node    Node
	retirer *Retirer
	indexer *indexer
	tables  *tables
	max     int64 // maximum number of pending reads (Config.PendingFetches)
	api     jetstream.JetStream

	table   atomic.Pointer[classTable] // replaced by SetClasses
	tenants tenantStreams

	Pending atomic.Int64 // number of pending reads
	// Number of reads rejected by the Config.PendingFetches limit; number of accepted page requests.
	Refused, Pages atomic.Uint64
	loops          sync.WaitGroup // tracks readLoop, indexLoop, tableLoop, tenantLoop and every streamLoop
}

// Config configures a History. See fabric.Config for the meaning of the fields.
type Config struct {
	Prefix, JetStreamDomain         string
	Classes                         Classes
	RecoveryMessages, RecoveryBytes int
	RecoveryLimits                  func() (messages, bytes int)
	FetchRate                       int
	PendingFetches                  int
	IsLeader                        func() bool // reports whether this node creates and updates streams
	Now                             func() time.Time
	Tenants                         *tenants.Registry // nil if there are never any tenants
	// IsVersioned is nil unless SetClasses may be called. It reports whether the cluster has ever
	// stored its settings, which requires that all nodes can change their classes at run time.
	IsVersioned func() bool
	IsEmbedded  bool // the servers are embedded, so they judge their replicas and report their losses
	Removable   bool // lets tests delete messages to simulate expiry
}

// Node holds the dependencies that the server provides to a History.
type Node struct {
	Log      *conditions.Log
	Outage   *bus.Outage
	Replicas func(*bus.Link) streams.ReplicaPolicy
	OnChange func(*Stream) // called when a stream's epoch changes; must not block
	// OnRouting is called when the result of HasTenants, HasForeignLayout or Stream.IsIndirect
	// has changed. It must not block.
	OnRouting func()
	// HasStalledRoute, if set, reports whether NATS may pass reads to a replica that cannot respond. It must not block.
	HasStalledRoute func() bool
	// OwnReplicas returns the replicas on this node's own server that republish on the given subject, by
	// stream name. It is nil unless NATS is embedded.
	OwnReplicas func(live string) map[string]Replica
	// OnElection is called when an embedded server announces that it leads a stream. It must not block.
	OnElection func(*Stream)
}

// New returns a History for cfg, or nil if history is disabled for all classes and cannot be enabled.
func New(cfg Config, f Node) *History {
	h := &History{max: int64(cfg.PendingFetches), cfg: cfg, node: f}
	h.tenants.registry = cmp.Or(cfg.Tenants, tenants.NewRegistry())
	h.tenants.open = map[tenantKey]*Stream{}
	h.tenants.kick = make(chan struct{}, 1)
	h.tenants.seen.Store(hasAny(h.tenants.registry.Current()))
	if cfg.IsVersioned == nil && !slices.ContainsFunc(cfg.Classes, Class.HasStream) {
		return nil
	}
	h.Link = &bus.Link{Name: "history", Log: f.Log, Outage: f.Outage, InOrder: true, OnConnect: h.handleConnect}
	h.Link.OnSlow = h.handleSlow
	h.Reader = newReader(cfg, h.Link)
	h.Reader.hasStalledRoute = f.HasStalledRoute
	h.Reader.isEmbedded, h.tables = f.OwnReplicas != nil, newTables(h)
	h.retirer, h.indexer = NewRetirer(cfg, func() Classes { return h.table.Load().classes }, f.Log), newIndexer(h)
	t := &classTable{cfg.Classes, make([]*Stream, len(cfg.Classes))}
	for i, class := range t.classes {
		if class.HasStream() {
			t.streams[i] = h.newSharedStream(t.classes, i)
		}
	}
	h.table.Store(t)
	return h
}

func (h *History) newSharedStream(classes Classes, i int) *Stream {
	s := newStream(classes, i, h.cfg.Prefix, h.node.Log)
	h.attach(s)
	s.registry = h.cfg.Tenants
	s.hasTenants, s.onSeparated = h.HasTenants, func() { h.noticeTenants(); h.node.OnRouting() }
	s.onRouting = h.node.OnRouting
	s.forRemoved, s.forUnknown = newRefusingStream(s, status.ErrTenantRemoved), newRefusingStream(s, status.ErrUnusable)
	return s
}

func (h *History) startStream(ctx context.Context, s *Stream) {
	ctx, s.stop = context.WithCancel(ctx)
	h.loops.Go(func() { s.streamLoop(ctx) })
}

// stopStream ends the maintenance of a stream, and makes all further operations on it fail.
func (h *History) stopStream(s *Stream, why *status.Error) {
	s.mu.Lock()
	s.refusal, s.closed = why, true
	s.mu.Unlock()
	s.stop()
	h.Reader.Do(func() { h.Reader.forget(s) })
}

// attach gives a new stream its dependencies.
func (h *History) attach(s *Stream) {
	s.onChange, s.beforeCheck, s.now = h.node.OnChange, h.indexer.follow, h.Reader.Now
	if h.cfg.IsVersioned != nil {
		s.isVersioned = h.cfg.IsVersioned
	}
	k := &s.keeper
	k.IsLeader, k.Replicas = h.cfg.IsLeader, h.node.Replicas(h.Link)
	k.API = func() jetstream.JetStream { return h.api }
	k.Check = func() error { return streams.CheckVersion(h.Link.Connection) }
	k.FreeSubjects = func(ctx context.Context) error { return h.retirer.retireStreams(ctx, h.api) }
	k.Inquiry = h.newInquiry()
	if want := k.Want; h.cfg.Removable {
		k.Want = func(have jetstream.StreamConfig) jetstream.StreamConfig {
			c := want(have)
			c.DenyDelete, c.DenyPurge = false, false
			return c
		}
	}
}

// newInquiry returns nil unless NATS is embedded.
func (h *History) newInquiry() *streams.Inquiry {
	if !h.cfg.IsEmbedded {
		return nil
	}
	return &streams.Inquiry{Prefix: h.cfg.Prefix, Log: h.node.Log, IsReader: true}
}

// ReadSubject returns the subject on which the replicas of a stream receive a streams.Query.
func (h *History) ReadSubject(s *Stream) string { return h.Reader.subjectOf(s, s.Name) }

// allWithTenants returns the shared streams, followed by the result of TenantStreams.
func (h *History) allWithTenants() []*Stream { return append(h.All(), h.TenantStreams()...) }

// All returns the shared streams of all classes with history or state.
func (h *History) All() []*Stream {
	if h == nil {
		return nil
	}
	var all []*Stream
	for _, s := range h.table.Load().streams {
		if s != nil {
			all = append(all, s)
		}
	}
	return all
}

// Find returns the shared stream of a channel's class, or nil if history is disabled for the
// channel. See Of for the stream of a particular tenant.
func (h *History) Find(channel string) *Stream {
	if h == nil {
		return nil
	}
	t := h.table.Load()
	for i, class := range t.classes {
		if !names.Match(class.Pattern, channel) {
			continue
		}
		if class.IsState() {
			return nil
		}
		return t.streams[i]
	}
	return nil
}

// Open creates the JetStream client and subscribes to the responses to stream reads. The
// NATS connection must already be open.
func (h *History) Open() (err error) {
	if h == nil {
		return nil
	}
	if h.api, err = streams.NewJetStream(h.Link.Connection, h.cfg.JetStreamDomain); err != nil {
		return fmt.Errorf("history: %w", err)
	}
	return errors.Join(h.Reader.open(), h.watchElections(), h.watchPowerLosses())
}

// Run starts the goroutines, which run until ctx is canceled.
func (h *History) Run(ctx context.Context) {
	if h == nil {
		return
	}
	h.tenants.mu.Lock()
	h.tenants.ctx = ctx
	h.tenants.mu.Unlock()
	h.loops.Go(func() { h.Reader.readLoop(ctx) })
	h.loops.Go(func() { h.indexer.indexLoop(ctx) })
	if h.Reader.IsEmbedded() {
		h.loops.Go(func() { h.tables.tableLoop(ctx) })
	}
	for _, s := range h.All() {
		h.startStream(ctx, s)
	}
}

// handleSlow is called when the NATS connection has dropped messages. The reader retries incomplete responses,
// and the indexer reads the live messages that it has missed.
func (h *History) handleSlow(s *nats.Subscription) {
	if s != nil && s.Subject == h.indexer.liveSubject() {
		h.indexer.dropped.Add(1)
	}
	if s != nil && strings.HasPrefix(s.Subject, h.Reader.tableRoot) {
		h.tables.dropped.Add(1)
	}
}

// handleConnect is called when the NATS connection is established or restored.
func (h *History) handleConnect() {
	h.Reader.handleConnect()
	for _, s := range h.allWithTenants() {
		s.invalidate()
	}
}

// StreamState describes a history stream for display to operators.
type StreamState struct {
	Pattern  string
	Tenant   string // empty for a shared stream
	State    bool   // true if the stream stores state channels
	Stream   string // name of the JetStream stream
	Epoch    string // the stream's epoch; empty until the first successful check
	Messages uint64 // message count at the last check, which is normally at most 30s old
	Bytes    uint64
	FirstSeq uint64
	LastSeq  uint64
	Replicas streams.ReplicaSet
	Err      error // why the stream is unusable, or nil
}

// States returns the state of each shared stream in class order, followed by the state of each
// stream in TenantStreams. The isUp function is used to detect servers that have gone down since
// the last check.
func (h *History) States(isUp func(server string) (up, known bool)) (all []StreamState) {
	if h == nil {
		return nil
	}
	for _, s := range h.allWithTenants() {
		state := s.Report()
		if s.isBeingCreated(state) {
			continue
		}
		found, age := state.Replicas, s.timeSinceCheck()
		state.Replicas = found.WithLiveness(isUp)
		if state.Err == nil && (state.Replicas.IsWorse(found, age) || age >= streams.BrokenCheck && found.HasReturned(isUp)) {
			s.wake()
		}
		all = append(all, state)
	}
	return all
}

// isBeingCreated reports whether s is a tenant's stream that does not exist yet.
func (s *Stream) isBeingCreated(state StreamState) bool {
	if s.own == nil || state.Epoch != "" {
		return false
	}
	return state.Err == status.ErrNoStream || s.isFailingBriefly()
}

// Ready returns nil if every shared stream was usable when it was last checked.
func (h *History) Ready() error {
	if h == nil {
		return nil
	}
	for _, s := range h.All() {
		if r := s.Report(); r.Err != nil {
			return r.Err
		}
	}
	return nil
}

// Stop waits for the goroutines to exit. The context passed to Run must have been canceled.
func (h *History) Stop() {
	if h == nil {
		return
	}
	h.tenants.mu.Lock() // waits for a caller that is starting a loop
	h.tenants.ctx = nil
	h.tenants.mu.Unlock()
	h.loops.Wait()
}

// Invalidate forces a check of every stream before its next use.
func (h *History) Invalidate() {
	if h == nil {
		return
	}
	for _, s := range h.allWithTenants() {
		s.invalidate()
	}
}

// Verified reports whether every stream has been checked successfully since it was last
// invalidated.
func (h *History) Verified() bool {
	if h == nil {
		return true
	}
	return !slices.ContainsFunc(h.All(), func(s *Stream) bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		return !s.verified
	})
}

// Wake schedules an immediate check of every stream.
func (h *History) Wake() {
	if h == nil {
		return
	}
	for _, s := range h.allWithTenants() {
		s.wake()
	}
	h.indexer.requestReview()
}
