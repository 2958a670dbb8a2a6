package ledger

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// Class selects the guarantee that applies to a Feed.
type Class uint8

// The classes of Feed.
const (
	// History requires each number once and in order, or the notice of a gap (P1). The publisher must repeat
	// a number until it is confirmed, unless the feed is Keyless.
	History Class = iota
	// Fire requires each confirmed number at most once, or a notice (P15). The publisher must not repeat a number.
	Fire
	// State requires the same map for all clients (P14). The publisher must repeat an update until it is confirmed.
	State
)

// StateKeys is the number of keys in a feed of the class State. Update n must set the key n to its
// payload, and delete the key n-StateKeys.
const StateKeys = 8

// Feed is a channel whose publications are numbered. It has one publisher.
type Feed struct {
	// Immutable after AddFeed.
	Name       string // unique in the ledger, even if two tenants or regions have a channel of the same name
	Class      Class
	Retained   uint64 // how many publications a client can recover; 0 if any gap is acceptable
	Shared     bool   // the channel is the same in all regions
	FromClient bool   // a client publishes, and not a backend
	Ends       bool   // the server may end all subscriptions permanently
	// KeepsNodeOrder means that the publications without history that one node has confirmed must arrive in order.
	KeepsNodeOrder bool
	// NeverRetried means that the publisher sends each update once, so that no late copy can restore a deleted key.
	NeverRetried bool
	// Keyless means that the publisher of a History feed sends no idempotency keys, and never repeats a number. A
	// number that was not confirmed may then arrive at any later time or not at all, but it must not arrive twice.
	Keyless bool
	ledger  *Ledger

	// Guarded by ledger.mu.
	started, confirmed uint64
	delivered          uint64            // the highest publication that any client has received
	began              time.Time         // when the publisher started to publish the current number
	publications       []publication     // the confirmed publications; only for Fire
	unconfirmed        []uint64          // the numbers that the publisher has given up, in order; see Keyless and GiveUp
	lost               [2]uint64         // the first and the last number of MayHaveLost
	states             map[string]string // the map at each position; only for State
}

// publication is a confirmed publication without history.
type publication struct {
	n    uint64
	node string
	period
}

// payload is the data of a publication.
type payload struct {
	N    uint64 `json:"n"`
	Feed string `json:"feed"`
	Metadata
}

// AddFeed adds a feed to the ledger.
func (l *Ledger) AddFeed(f Feed) *Feed {
	f.ledger, f.states = l, map[string]string{}
	return &f
}

// Payload returns the data of a message without Metadata. Its keys are in the order of PostgreSQL's jsonb, so that
// the bytes also survive the outbox.
func (f *Feed) Payload(n uint64) []byte { return fmt.Appendf(nil, `{"n":%d,"feed":%q}`, n, f.Name) }

// Begin returns the number that the publisher must send next.
func (f *Feed) Begin() uint64 {
	f.ledger.mu.Lock()
	defer f.ledger.mu.Unlock()
	if f.Keyless && f.confirmed < f.started {
		f.unconfirmed = append(f.unconfirmed, f.started)
	}
	if f.Class == Fire || f.Keyless || f.confirmed == f.started {
		f.started, f.began = f.started+1, time.Now()
	}
	return f.started
}

// GiveUp is like Begin, but never repeats an unconfirmed number, which may or may not have been stored. A publisher
// must call it before the stream can have forgotten its idempotency key.
func (f *Feed) GiveUp() uint64 {
	f.ledger.mu.Lock()
	defer f.ledger.mu.Unlock()
	f.unconfirmed = append(f.unconfirmed, f.started)
	f.started, f.began = f.started+1, time.Now()
	return f.started
}

// BeginMany is like Begin for several consecutive numbers, and returns the first. One call of Confirm confirms
// them all. The feed's class must not be Fire, and all earlier numbers must be confirmed.
func (f *Feed) BeginMany(count uint64) (first uint64) {
	f.ledger.mu.Lock()
	defer f.ledger.mu.Unlock()
	f.started += count
	return f.started - count + 1
}

// Delivered returns the highest publication that any client has received.
func (f *Feed) Delivered() uint64 {
	f.ledger.mu.Lock()
	defer f.ledger.mu.Unlock()
	return f.delivered
}

// Confirm records that a node has confirmed the number that Begin returned last. The node is empty if it is unknown.
func (f *Feed) Confirm(node string) {
	f.ledger.mu.Lock()
	defer f.ledger.mu.Unlock()
	f.confirmed = f.started
	if f.Class == Fire {
		f.publications = append(f.publications, publication{f.started, node, period{f.began, time.Now()}})
	}
}

// MayHaveLost records that a power loss may have taken the numbers that were started after the given one. A state
// may then lack them. The last one may arrive again if the publisher has to repeat it.
func (f *Feed) MayHaveLost(after uint64) {
	f.ledger.mu.Lock()
	defer f.ledger.mu.Unlock()
	f.lost = [2]uint64{after + 1, f.started}
}

func (f *Feed) mayBeLost(n uint64) bool { return f.lost[0] <= n && n <= f.lost[1] }

// Progress returns the last number that was started and the last number that was confirmed.
func (f *Feed) Progress() (started, confirmed uint64) {
	f.ledger.mu.Lock()
	defer f.ledger.mu.Unlock()
	return f.started, f.confirmed
}

// find returns the index of a number in f.publications, and reports whether it is there.
func (f *Feed) find(n uint64) (index int, isConfirmed bool) {
	return slices.BinarySearchFunc(f.publications, n, func(p publication, n uint64) int { return cmp.Compare(p.n, n) })
}

// countRequired returns how many numbers above "after", up to and including "last", must arrive.
func (f *Feed) countRequired(after, last uint64) uint64 {
	return last - after - uint64(len(f.unconfirmedUpTo(last))-len(f.unconfirmedUpTo(after)))
}

// unconfirmedUpTo returns the numbers that the publisher has given up, up to and including the given one.
func (f *Feed) unconfirmedUpTo(last uint64) []uint64 {
	end, _ := slices.BinarySearch(f.unconfirmed, last+1)
	return f.unconfirmed[:end]
}
