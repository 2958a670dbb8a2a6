package replica

import (
	"errors"
	"maps"
	"slices"
	"strings"

	clientv1 "hawser/proto/client/v1"
)

// Replica is a copy of a state channel. The zero value is empty and has no position. A
// Replica and its feeds are not safe for concurrent use.
type Replica struct {
	keys        table
	loaded      bool // a snapshot has been applied, so the position is valid
	incarnation string
	seq         uint64
	newest      int // number of the newest feed
	leading     int // number of the newest feed that has delivered a complete message
}

// Feed receives the state messages of one subscription on one connection.
type Feed struct {
	replica     *Replica
	number      int
	incarnation string
	parts       []*clientv1.State // the parts of an incomplete message
	synced      bool
	retired     bool
}

// Change identifies a key that a message has written or deleted.
type Change struct {
	Key     string
	Existed bool // the key existed before the message
}

// ErrNoSnapshot means that the server sent changes to a state that the replica does not have.
var ErrNoSnapshot = errors.New("received changes without a snapshot of their epoch")

// Subscribe returns the feed for a new subscription and the position to subscribe from,
// which is nil if the replica has not received a snapshot yet.
func (r *Replica) Subscribe() (*Feed, *clientv1.Position) {
	r.newest++
	return &Feed{replica: r, number: r.newest}, r.Position()
}

// Position returns the position of the entries, or nil before the first snapshot.
func (r *Replica) Position() *clientv1.Position {
	if !r.loaded {
		return nil
	}
	return &clientv1.Position{Incarnation: r.incarnation, Seq: r.seq}
}

// Get returns the entry of a key and reports whether the key exists.
func (r *Replica) Get(key string) (Entry, bool) {
	e, ok := r.keys.entries[key]
	return e, ok
}

// Entries returns all entries. The caller must not modify the map, which is valid until the
// next call to Receive.
func (r *Replica) Entries() map[string]Entry { return r.keys.entries }

// Synced reports whether the feed has delivered a complete message, which brings the replica
// up to date.
func (f *Feed) Synced() bool { return f.synced }

// DiscardParts discards the parts of an incomplete message. Call it if the server pushes a
// "subscribed" message for the feed's channel.
func (f *Feed) DiscardParts() { f.parts = nil }

// Receive applies a message, or stores it if more parts follow. It returns the keys that have
// changed, sorted by name. An error means that the server has violated the protocol. The
// replica must then be discarded.
func (f *Feed) Receive(part *clientv1.State) ([]Change, error) {
	r := f.replica
	if f.retired || f.number < r.leading {
		f.parts = nil
		return nil, nil
	}
	if f.parts = append(f.parts, part); part.More {
		return nil, nil
	}
	parts := f.parts
	f.parts = nil
	snapshot := parts[0].Snapshot
	if snapshot || parts[0].Incarnation != "" {
		f.incarnation = parts[0].Incarnation
	}
	sameEpoch := r.loaded && f.incarnation == r.incarnation
	switch {
	case !snapshot && !sameEpoch:
		return nil, ErrNoSnapshot
	case snapshot && f.number < r.newest && r.loaded && (!sameEpoch || part.Seq < r.seq):
		// The newer subscription may continue from the position that this snapshot would
		// undo. That subscription gets its own snapshot if the position is no longer valid.
		f.retired = true
		return nil, nil
	}
	f.synced, r.leading = true, f.number
	if !snapshot && part.Seq <= r.seq {
		return nil, nil // the previous connection has delivered these changes
	}
	r.loaded, r.incarnation, r.seq = true, f.incarnation, part.Seq
	if snapshot {
		return r.replace(parts)
	}
	return r.update(parts)
}

// update applies the operations of a message that is not a snapshot.
func (r *Replica) update(parts []*clientv1.State) ([]Change, error) {
	existed := make(map[string]bool)
	for _, part := range parts {
		for _, op := range part.Ops {
			if _, seen := existed[op.Key]; !seen {
				_, existed[op.Key] = r.Get(op.Key)
			}
			if err := r.keys.apply(op, r.seq); err != nil {
				return nil, err
			}
		}
	}
	var changes []Change
	for _, key := range slices.Sorted(maps.Keys(existed)) {
		if _, exists := r.Get(key); exists || existed[key] {
			changes = append(changes, Change{key, existed[key]})
		}
	}
	return changes, nil
}

// replace applies a snapshot. Keys whose entries differ at most in their versions are not reported.
func (r *Replica) replace(parts []*clientv1.State) ([]Change, error) {
	var next table
	for _, part := range parts {
		for _, op := range part.Ops {
			if err := next.apply(op, r.seq); err != nil {
				return nil, err
			}
		}
	}
	var changes []Change
	for key := range r.keys.entries {
		if _, kept := next.entries[key]; !kept {
			changes = append(changes, Change{key, true})
		}
	}
	for key, e := range next.entries {
		old, existed := r.Get(key)
		if old.Version = e.Version; !existed || old != e {
			changes = append(changes, Change{key, existed})
		}
	}
	slices.SortFunc(changes, func(a, b Change) int { return strings.Compare(a.Key, b.Key) })
	r.keys = next
	return changes, nil
}
