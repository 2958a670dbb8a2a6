package history

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/streams"
)

// The streams of state channels are created, checked and retired like history streams.
// Package state reads and writes them.

const (
	// minStateBytes leaves room for a snapshot of the largest state in the last quarter of a
	// stream, which is reserved for deletions and snapshots.
	minStateBytes = 8 << 20
	minLease      = 100 * time.Millisecond
	// stateChannelBytes is the share of Class.MaxBytes that allows one more channel. It is about
	// the memory that NATS needs for a channel.
	stateChannelBytes = 1 << 10
)

func (c Class) validateState() error {
	switch {
	case c.MaxAge() < streams.MinMaxAge:
		return fmt.Errorf(".StateAge %v: must be at least %v", c.MaxAge(), streams.MinMaxAge)
	case c.MaxBytes() < minStateBytes:
		return fmt.Errorf(".StateBytes %d: must be at least %d", c.MaxBytes(), minStateBytes)
	case c.StateLease < minLease:
		return fmt.Errorf(".StateLease %v: must be at least %v", c.StateLease, minLease)
	}
	return nil
}

// contents returns the word with which log messages describe the stream of a class.
func (c Class) contents() string {
	if c.IsState() {
		return "state"
	}
	return "history"
}

func stateRoot(prefix string) string { return "_" + prefix + ".state." }

// StateSubjects returns the prefixes of the subjects on which a state stream stores and
// republishes records. The tenant and the channel follow.
func (s *Stream) StateSubjects() (stored, live string) {
	token := s.Class().streamToken()
	if s.own != nil {
		token = s.own.id
	} else if s.shared != nil {
		token = "refused"
	}
	return s.intake, "_" + s.prefix + ".changed." + token + "."
}

// applyState is like Class.applyTo, but for a state stream. NATS must never remove a message
// by itself, because it could remove a snapshot and keep the changes that follow it.
func (s *Stream) applyState(have jetstream.StreamConfig) jetstream.StreamConfig {
	stored, live := s.StateSubjects()
	want := have
	want.Subjects = []string{stored + ">"}
	want.RePublish = &jetstream.RePublish{Source: stored + ">", Destination: live + ">"}
	want.Retention, want.Discard = jetstream.LimitsPolicy, jetstream.DiscardNew
	want.MaxMsgs, want.MaxMsgsPerSubject, want.MaxAge = -1, -1, 0
	s.mu.Lock()
	fits := s.verified && s.bytesUsed() <= 1
	s.mu.Unlock()
	if limit := s.limit.Load(); fits || have.MaxBytes == 0 || have.MaxBytes > 0 && have.MaxBytes < limit {
		want.MaxBytes = limit // NATS would enforce a lower limit by removing the oldest messages
	}
	want.Storage = jetstream.FileStorage
	if s.Class().IsInMemory() {
		want.Storage = jetstream.MemoryStorage
	}
	want.AllowDirect, want.AllowRollup, want.AllowMsgTTL = true, true, true // release 0.7.0 gives its purges a TTL
	want.DenyDelete = true                                                  // DenyPurge would forbid rollups
	return want
}

// StateStreams returns the shared streams of all classes with state.
func (h *History) StateStreams() []*Stream {
	if h == nil {
		return nil
	}
	return slices.DeleteFunc(h.All(), func(s *Stream) bool { return !s.Class().IsState() })
}

// FindState returns the shared stream of a state channel's class, or nil for any other channel.
func (h *History) FindState(channel string) *Stream {
	if h == nil {
		return nil
	}
	t := h.table.Load()
	if i := t.classes.Index(channel); i >= 0 && t.classes[i].IsState() {
		return t.streams[i]
	}
	return nil
}

// WaitForEpoch returns the stream's epoch. It waits for a check if the epoch is not verified
// or the caller asks for a fresh result. It fails immediately while the stream is failing.
func (s *Stream) WaitForEpoch(ctx context.Context, fresh bool) (string, error) {
	s.mu.Lock()
	epoch, verified, problem := s.epoch, s.verified, s.problem
	if s.refusal != nil {
		problem = s.refusal
	}
	s.mu.Unlock()
	if problem != nil || verified && !fresh {
		return epoch, problem
	}
	checked := make(chan *status.Error, 1)
	s.AfterCheck(func(_ CheckResult, err *status.Error) { checked <- err })
	select {
	case err := <-checked:
		epoch, _ = s.Current()
		return epoch, status.OrNil(err)
	case <-ctx.Done():
		return "", context.Cause(ctx)
	}
}

// stateWrites counts the bytes that this node adds to a state stream or a tenant's stream,
// because a burst of writes could use up the stream's reserve before the next check.
type stateWrites struct {
	begun, ended int64
	checked      int64 // the value of ended when the last successful check started
	triggered    int64 // the value of ended when EndWrite last triggered a check
}

// BeginWrite records that the node is sending n bytes to the stream.
func (s *Stream) BeginWrite(n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.writes.begun += int64(n)
}

// EndWrite ends a write that BeginWrite has recorded. A state stream is checked again whenever
// the node has added a small part of its capacity.
func (s *Stream) EndWrite(n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	w := &s.writes
	if w.ended += int64(n); s.Class().IsState() && w.ended-w.triggered >= s.limit.Load()/64 && s.problem == nil {
		w.triggered = w.ended
		s.wake()
	}
}

func (s *Stream) endedWrites() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.writes.ended
}

// BytesUsed returns the share of its bytes that a state stream may have used, including this
// node's writes since the last check. Above 1, there is room only for deletions and snapshots.
func (s *Stream) BytesUsed() float64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.bytesUsed()
}

// bytesUsed implements BytesUsed. The caller must hold mu.
func (s *Stream) bytesUsed() float64 {
	return float64(int64(s.info.Bytes)+s.writes.begun-s.writes.checked) / float64(s.softLimit())
}

func (s *Stream) softLimit() int64        { return s.capacity() / 4 * 3 }
func (s *Stream) maxStateChannels() int64 { return s.limit.Load() / stateChannelBytes }

// ChannelsUsed returns the share of its channels that a state stream had used at the last
// check. At 1, there is no room for another channel.
func (s *Stream) ChannelsUsed() float64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.channelsUsed()
}

// channelsUsed implements ChannelsUsed. The caller must hold mu.
func (s *Stream) channelsUsed() float64 {
	return float64(s.info.NumSubjects-min(s.info.NumSubjects, s.floors.Load())) / float64(s.maxStateChannels())
}

// StateUsage returns the share of its bytes or its channels, whichever is higher, that a
// state stream had used at the last check. At 1, the stream refuses to grow.
func (s *Stream) StateUsage() float64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return max(float64(s.info.Bytes)/float64(s.softLimit()), s.channelsUsed())
}
