package history

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/streams"
	"hawser/proto/names"
	"hawser/proto/support/conditions"
)

// History has the streams of the channels with history, and reads them over a link of
// its own. A node without such channels has none: its methods take a nil *History.
type History struct {
	// Immutable after Open.
	classes Classes
	streams []*Stream // of the classes, in their order; nil for one without history
	Link    *bus.Link
	Reader  *Reader
	domain  string
	max     int64 // Config.PendingFetches
	api     jetstream.JetStream

	Pending        atomic.Int64   // fetches that have no answer yet
	Refused, Pages atomic.Uint64  // fetches over max, and pages that were accepted
	loops          sync.WaitGroup // readLoop, streamLoops
}

// Config tunes the history of a node: see fabric.Config.
type Config struct {
	Prefix, JetStreamDomain         string
	Classes                         Classes
	RecoveryMessages, RecoveryBytes int
	FetchRate                       int
	PendingFetches                  int
	Leads                           func() bool // this node makes and changes streams
	Now                             func() time.Time
	Removable                       bool // tests remove messages, as age does
}

// Node is what history uses of its node.
type Node struct {
	Log      *conditions.Log
	Outage   *bus.Outage
	Replicas func(*bus.Link) streams.Replicas
	OnChange func(*Stream) // a stream is another one than it was; must not block
}

// New returns nil when no class has history.
func New(cfg Config, f Node) *History {
	h := &History{classes: cfg.Classes, max: int64(cfg.PendingFetches), domain: cfg.JetStreamDomain}
	h.streams = make([]*Stream, len(h.classes))
	for i, class := range h.classes {
		if class.History {
			h.streams[i] = newStream(class, cfg.Prefix, f.Log)
		}
	}
	if len(h.All()) == 0 {
		return nil
	}
	h.Link = &bus.Link{Name: "history", Log: f.Log, Outage: f.Outage, InOrder: true, OnConnect: h.reconnected}
	h.Link.OnSlow = func(*nats.Subscription) {} // the answer is broken, and read again
	h.Reader = newReader(cfg, h.Link)
	retirer := NewRetirer(cfg, f.Log)
	for _, s := range h.All() {
		s.onChange, s.now = f.OnChange, h.Reader.Now
		k := &s.keeper
		k.Leads, k.Replicas = cfg.Leads, f.Replicas(h.Link)
		k.API = func() jetstream.JetStream { return h.api }
		k.Check = func() error { return streams.CheckVersion(h.Link.Connection) }
		k.Free = func(ctx context.Context) error { return retirer.retire(ctx, h.api) }
		if want := k.Want; cfg.Removable {
			k.Want = func(have jetstream.StreamConfig) jetstream.StreamConfig {
				c := want(have)
				c.DenyDelete, c.DenyPurge = false, false
				return c
			}
		}
	}
	return h
}

// All are the streams of the classes with history.
func (h *History) All() []*Stream {
	var all []*Stream
	for _, s := range h.streams {
		if s != nil {
			all = append(all, s)
		}
	}
	return all
}

// Find is the stream of a channel; nil: it has no history.
func (h *History) Find(channel string) *Stream {
	if h == nil {
		return nil
	}
	for i, class := range h.classes {
		if names.Match(class.Pattern, channel) {
			return h.streams[i]
		}
	}
	return nil
}

// Open makes the fixed subscriptions, once the links are there.
func (h *History) Open() (err error) {
	if h == nil {
		return nil
	}
	if h.api, err = streams.NewJetStream(h.Link.Connection, h.domain); err != nil {
		return fmt.Errorf("history: %w", err)
	}
	return h.Reader.open()
}

// Run starts the goroutines.
func (h *History) Run(ctx context.Context) {
	if h == nil {
		return
	}
	h.loops.Go(func() { h.Reader.readLoop(ctx) })
	for _, s := range h.All() {
		h.loops.Go(func() { s.streamLoop(ctx) })
	}
}

// reconnected is called when the link is up, again or for the first time.
func (h *History) reconnected() {
	h.Reader.reconnected()
	for _, s := range h.All() {
		s.doubt()
	}
}

// StreamState is the state of a class with history, for operators.
type StreamState struct {
	Pattern  string
	Stream   string // its name in NATS
	Epoch    string // as in positions; empty: never seen
	Messages uint64 // when it was last looked at, at most 30s ago
	Bytes    uint64
	FirstSeq uint64
	LastSeq  uint64
	Copies   streams.Copies
	Err      error // why history of these channels waits; nil: it works
}

// States returns the state of each class with history, in their order. isUp knows
// servers that have gone since.
func (h *History) States(isUp func(server string) (up, known bool)) (all []StreamState) {
	if h == nil {
		return nil
	}
	for _, s := range h.All() {
		state := s.Report()
		found, age := state.Copies, s.age()
		if state.Copies = found.SeenBy(isUp); state.Err == nil && state.Copies.IsWorse(found, age) {
			s.wake()
		}
		all = append(all, state)
	}
	return all
}

// Ready is nil when every stream was usable at the last look.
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

// Stop joins the loops, whose ctx has ended.
func (h *History) Stop() {
	if h == nil {
		return
	}
	h.loops.Wait()
}

// Doubt has all streams looked at before they are used again.
func (h *History) Doubt() {
	if h == nil {
		return
	}
	for _, s := range h.All() {
		s.doubt()
	}
}

// Verified reports whether each stream has been seen since it was doubted.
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

// Wake has each stream looked at now.
func (h *History) Wake() {
	if h == nil {
		return
	}
	for _, s := range h.All() {
		s.wake()
	}
}
