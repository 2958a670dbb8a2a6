package client

import (
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"slices"

	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/wakeup"

	"hawser/edge/client/replica"
)

// Status is the progress of a key that is built by appending text.
type Status string

// The statuses of a streamed key.
const (
	StatusStreaming Status = "streaming"
	StatusDone      Status = "done"
	StatusCancelled Status = "cancelled"
)

// Entry is the value of one key of a state channel. Later changes to the key do not affect it.
type Entry struct {
	Status  Status // empty unless the key was created by appending text
	Session string // the session that owns an ephemeral key; otherwise empty
	User    string // the user of that session; empty for an anonymous client
	Failed  bool   // the status is StatusCancelled because the writer failed, and not because someone stopped it
	Version uint64 // increases with each change of the key; see Check

	value replica.Entry
}

func entryOf(e replica.Entry) Entry {
	return Entry{Status(e.Status), e.Session, e.User, e.Failed, e.Version, e}
}

// Data returns the value as JSON.
func (e Entry) Data() []byte { return e.value.JSON() }

// Decode unmarshals the value into v, using json.Unmarshal.
func (e Entry) Decode(v any) error {
	if err := json.Unmarshal(e.Data(), v); err != nil {
		return fmt.Errorf("client: entry: %w", err)
	}
	return nil
}

// Text returns the value if it is a string, and "" otherwise. The text of a streamed key is
// returned without being copied.
func (e Entry) Text() string {
	if e.value.Status != "" {
		return e.value.Value
	}
	var text string
	_ = e.Decode(&text) // any other value leaves the text empty
	return text
}

// Change describes how a state differs from the state after the previous Change.
type Change struct {
	Entries  map[string]Entry // the current entries of the keys that were written
	Deleted  []string         // the keys that were deleted, sorted by name
	Position Position         // the position of the state that includes this change
}

// SharedState is the client's copy of a state channel. It always shows a state that the channel
// really had, and it keeps its keys while the client is disconnected and after the subscription
// has ended. Its methods are safe for concurrent use.
//
// Updates do not modify the copy directly. They arrive through the subscription, like the updates
// of other clients, which may be before or after the call returns.
type SharedState struct {
	sub *Subscription // never changes

	// Guarded by Client.mu.
	replica   replica.Replica
	feed      *replica.Feed // the feed of sub.source
	loaded    bool          // the first state message has arrived
	unoffered bool          // the backend created the subscription, and Config.AcceptState has yet to be called
	behind    bool          // delivery was interrupted, and the feed has not caught up yet
	oversized int           // see dropOversizedStates
	readers   []*changeReader
}

// changeReader collects the changes for one loop over Changes.
type changeReader struct {
	wake chan struct{} // capacity 1; never closed
	// The map is guarded by Client.mu. It holds the keys that have changed since the last Change,
	// and whether each key existed then. A key that has come and gone is removed, so the map is
	// never larger than the previous and the current state together.
	existed map[string]bool
}

// Channel returns the name of the channel.
func (s *SharedState) Channel() string { return s.sub.channel }

// Get returns the entry of a key and reports whether the key exists.
func (s *SharedState) Get(key string) (Entry, bool) {
	s.sub.client.mu.Lock()
	defer s.sub.client.mu.Unlock()
	e, ok := s.replica.Get(key)
	return entryOf(e), ok
}

// Snapshot returns a copy of all entries and their position, which can be passed to UpdateIf.
func (s *SharedState) Snapshot() (map[string]Entry, Position) {
	s.sub.client.mu.Lock()
	defer s.sub.client.mu.Unlock()
	return s.snapshot()
}

// Current reports whether the state is following the channel. It is false from an interruption
// until the state has caught up, and after the subscription has ended.
func (s *SharedState) Current() bool {
	s.sub.client.mu.Lock()
	defer s.sub.client.mu.Unlock()
	return !s.sub.ended && s.sub.source != nil && !s.behind
}

// Changes returns an iterator over the changes to the state. The first Change contains all
// keys, even if there are none. Any number of loops may run at the same time.
//
// A slow loop does not delay the client or other loops. The changes that arrive while its body
// runs are merged into the next Change, so the loop may not see every intermediate value.
//
// The iterator stops when ctx or the subscription ends. It then yields the error with a zero
// Change, unless the subscription was ended by Unsubscribe.
//
//	for change, err := range state.Changes(ctx) { … }
func (s *SharedState) Changes(ctx context.Context) iter.Seq2[Change, error] {
	return func(yield func(Change, error) bool) {
		r, first := s.addReader()
		defer s.removeReader(r)
		if !yield(first, nil) {
			return
		}
		for ended, done := false, s.Done(); !ended; {
			select {
			case <-r.wake:
			case <-done:
				ended = true
			case <-ctx.Done():
				yield(Change{}, context.Cause(ctx))
				return
			}
			if change, ok := s.takeChange(r); ok && !yield(change, nil) {
				return
			}
		}
		if err := s.Err(); err != nil {
			yield(Change{}, err)
		}
	}
}

// Update calls [Client.Update] for the state's channel.
func (s *SharedState) Update(ctx context.Context, ops ...Operation) (Position, error) {
	return s.sub.client.Update(ctx, s.sub.channel, ops...)
}

// UpdateIf calls [Client.UpdateIf] for the state's channel.
func (s *SharedState) UpdateIf(ctx context.Context, at Position, ops ...Operation) (Position, error) {
	return s.sub.client.UpdateIf(ctx, s.sub.channel, at, ops...)
}

// Cancel cancels a streamed key, which keeps its text. The writer's next append fails. A client
// that may not publish can cancel only the keys that were created as cancellable.
func (s *SharedState) Cancel(ctx context.Context, key string) error {
	_, err := s.Update(ctx, Cancel(key))
	return err
}

// SetMemberData is like [Subscription.SetMemberData].
func (s *SharedState) SetMemberData(data []byte) error { return s.sub.SetMemberData(data) }

// Done is like [Subscription.Done].
func (s *SharedState) Done() <-chan struct{} { return s.sub.Done() }

// Err is like [Subscription.Err].
func (s *SharedState) Err() error { return s.sub.Err() }

// Unsubscribe is like [Subscription.Unsubscribe]. The server then deletes the session's
// ephemeral keys.
func (s *SharedState) Unsubscribe(ctx context.Context) error { return s.sub.Unsubscribe(ctx) }

// snapshot implements Snapshot. The caller must hold Client.mu.
func (s *SharedState) snapshot() (map[string]Entry, Position) {
	entries := make(map[string]Entry, len(s.replica.Entries()))
	for key, e := range s.replica.Entries() {
		entries[key] = entryOf(e)
	}
	return entries, *positionOf(s.replica.Position())
}

// addReader returns a new reader and the state from which it starts.
func (s *SharedState) addReader() (*changeReader, Change) {
	s.sub.client.mu.Lock()
	defer s.sub.client.mu.Unlock()
	r := &changeReader{wake: make(chan struct{}, 1), existed: make(map[string]bool)}
	s.readers = append(s.readers, r)
	entries, at := s.snapshot()
	return r, Change{Entries: entries, Position: at}
}

func (s *SharedState) removeReader(r *changeReader) {
	s.sub.client.mu.Lock()
	defer s.sub.client.mu.Unlock()
	s.readers = slices.DeleteFunc(s.readers, func(other *changeReader) bool { return other == r })
}

// takeChange returns the changes that r has collected, or false if there are none.
func (s *SharedState) takeChange(r *changeReader) (Change, bool) {
	s.sub.client.mu.Lock()
	defer s.sub.client.mu.Unlock()
	if len(r.existed) == 0 {
		return Change{}, false
	}
	change := Change{Entries: make(map[string]Entry, len(r.existed)), Position: *positionOf(s.replica.Position())}
	for key := range r.existed {
		if e, ok := s.replica.Get(key); ok {
			change.Entries[key] = entryOf(e)
		} else {
			change.Deleted = append(change.Deleted, key)
		}
	}
	slices.Sort(change.Deleted)
	r.existed = make(map[string]bool)
	return change, true
}

// receive applies a state message and notifies the readers. The caller must hold Client.mu.
func (s *SharedState) receive(m *clientv1.State) error {
	changes, err := s.feed.Receive(m)
	if err != nil {
		return err
	}
	if s.feed.Synced() {
		s.loaded, s.behind, s.oversized = true, false, 0
	}
	for _, r := range s.readers {
		for _, change := range changes {
			existed, pending := r.existed[change.Key]
			if !pending {
				existed = change.Existed
			}
			if _, exists := s.replica.Get(change.Key); exists || existed {
				r.existed[change.Key] = existed
			} else {
				delete(r.existed, change.Key)
			}
		}
		wakeup.Send(r.wake)
	}
	return nil
}
