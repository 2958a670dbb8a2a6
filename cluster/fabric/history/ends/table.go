package ends

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"slices"

	"hawser/cluster/fabric/history/index"
)

// A Key identifies a channel. It begins with the 32 bits that digests list. The rest is a cryptographic hash,
// so that nobody can choose a name that takes the position of another channel.
type Key struct {
	short uint32
	rest  [12]byte
}

// KeyOf returns the key of the channel that is stored under the subject.
func KeyOf(subject string) Key {
	sum := sha256.Sum256([]byte(subject))
	return Key{uint32(index.KeyOf(subject)), [12]byte(sum[:12])}
}

// An End identifies a message. The zero value stands for no message.
type End struct {
	Seq   uint64
	Nanos int64 // the server's timestamp, in nanoseconds since 1970
}

// A Store holds the messages of a replica. It removes only its oldest messages, and those that
// a later message of the same subject displaces.
type Store interface {
	// Bounds returns the first and the last sequence number, and the timestamp of the last one.
	Bounds() (first, last uint64, lastNanos int64)
	// DroppedUntil returns the timestamp of the newest message that the limit on bytes or on age may have removed recently.
	DroppedUntil() (nanos int64)
	// Limit returns the number of messages that the store keeps for each subject.
	Limit() int
	// Scan visits the messages from a sequence number on, until visit returns false. The subject is valid
	// only during the call.
	Scan(from uint64, visit func(subject string, seq uint64, nanos int64, bytes int) bool) error
}

// Limits of one call to CatchUp, which reads about one block.
const (
	stepMessages = 32 << 10
	stepBytes    = 8 << 20
)

// minGarbage is the number of obsolete entries below which a table is not worth compacting.
const minGarbage = 1024

// ErrRewound means that the store has lost messages that the table has read. The table must be replaced.
var ErrRewound = errors.New("the replica has lost its latest messages")

// A Table lists the last message of each channel, and the sequence numbers of the earlier ones. It is not safe for concurrent use.
type Table struct {
	store Store

	entries []entry        // in the order of the stream; at most twice as many as channels, plus minGarbage
	head    int            // the store has removed the messages of entries[:head]
	places  map[Key]uint32 // the index of each channel's entry

	first   uint64 // the store's first sequence number when its last one was goal
	floor   uint64 // no message after this number has been removed, unless a later one of its channel has displaced it
	through uint64 // every message up to this number has been read or removed
	goal    uint64 // the table is not current before it has read this far
	newest  End    // the last message that has been read
}

type entry struct {
	key Key // zero if the channel has a later entry
	End
	earlier *earlier // nil if the table knows no earlier message of the channel
}

// NewTable returns a table that has read nothing.
func NewTable(store Store) *Table { return &Table{store: store, places: map[Key]uint32{}} }

// Channels returns the number of channels that have a message.
func (t *Table) Channels() int { return len(t.places) }

// Through returns the sequence number up to which the table has read its store.
func (t *Table) Through() uint64 { return t.through }

// CatchUp reads a limited number of new messages. The caller repeats it until the table is current.
func (t *Table) CatchUp() (isCurrent bool, err error) {
	first, last, lastNanos := t.store.Bounds()
	if last < t.through || first < t.first {
		return false, ErrRewound
	}
	t.first, t.goal = first, last // a later first number could be due to a message beyond the goal
	if (End{last, lastNanos}) != t.newest {
		if err := t.read(); err != nil {
			return false, err
		}
	}
	isCurrent = t.through >= t.goal
	t.trim(isCurrent)
	return isCurrent, nil
}

// read begins with the newest known message, whose timestamp reveals a reused sequence number.
func (t *Table) read() error {
	var messages, size int
	var hasHole, isRewound, isStopped bool
	unread, since, limit := t.through+1, t.newest.Nanos, t.store.Limit()
	err := t.store.Scan(max(t.newest.Seq, 1), func(subject string, seq uint64, nanos int64, bytes int) bool {
		if seq <= t.through {
			isRewound = End{seq, nanos} != t.newest
			return !isRewound
		}
		hasHole = hasHole || seq > t.through+1
		t.add(KeyOf(subject), End{seq, nanos}, limit)
		messages, size = messages+1, size+bytes
		isStopped = seq >= t.goal || messages == stepMessages || size >= stepBytes
		return !isStopped
	})
	if isRewound {
		return ErrRewound
	}
	if err == nil && !isStopped && t.through < t.goal {
		t.through, hasHole = t.goal, true
	}
	if hasHole {
		// A missing message may have been displaced, so its channel's entry is wrong until the successor is read.
		t.first, t.goal, _ = t.store.Bounds()
		if t.first > unread && since <= t.store.DroppedUntil() {
			t.floor = t.first - 1
		}
	}
	return err
}

func (t *Table) add(key Key, end End, limit int) {
	next := entry{key: key, End: end}
	if i, known := t.places[key]; known {
		previous := &t.entries[i]
		next.earlier = previous.earlier.with(previous.Seq, end.Seq, t.first, max(limit, 1)-1)
		previous.key, previous.earlier = Key{}, nil
	}
	t.places[key] = uint32(len(t.entries))
	t.entries = append(t.entries, next)
	t.through, t.newest = end.Seq, end
}

// trim forgets the channels whose last message has been removed, and releases the obsolete entries. Until the table is
// current, such a message may also have been displaced by one that has yet to be read.
func (t *Table) trim(isCurrent bool) {
	_, kept := t.splitAfter(max(t.first, 1) - 1)
	if removed := t.entries[t.head : len(t.entries)-len(kept)]; len(removed) > 0 {
		droppedUntil := t.store.DroppedUntil()
		for _, e := range removed {
			// Even a message with a successor may have been removed before that successor came.
			if e.Nanos <= droppedUntil || isCurrent && e.key != (Key{}) {
				t.floor = max(t.floor, e.Seq)
			}
			if isCurrent {
				delete(t.places, e.key)
				t.entries[t.head].earlier = nil
				t.head++
			}
		}
	}
	if len(t.entries) <= 2*len(t.places)+minGarbage {
		return
	}
	old, channels := t.entries[t.head:], len(t.places)
	t.entries, t.head, t.places = make([]entry, 0, channels), 0, make(map[Key]uint32, channels)
	for _, e := range old {
		if e.key != (Key{}) {
			t.places[e.key] = uint32(len(t.entries))
			t.entries = append(t.entries, e)
		}
	}
}

func (t *Table) find(key Key) End {
	if i, known := t.places[key]; known {
		return t.entries[i].End
	}
	return End{}
}

// splitAfter returns the newest known message up to seq, and the entries after it.
func (t *Table) splitAfter(seq uint64) (before End, after []entry) {
	entries := t.entries[t.head:]
	i, _ := slices.BinarySearchFunc(entries, seq+1, func(e entry, seq uint64) int { return cmp.Compare(e.Seq, seq) })
	if i > 0 {
		before = entries[i-1].End
	}
	return before, entries[i:]
}
