package keyuse

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"maps"
	"slices"
	"sync"
	"time"

	"hawser/cluster/membership"
	"hawser/cluster/nodecall"
	"hawser/proto/support/ticks"
)

const (
	// maxKeys keeps a report below the default max_payload of NATS.
	maxKeys          = 20_000
	announceInterval = time.Minute
	announceSubject  = "keys.used"
	collectTimeout   = 3 * time.Second
	maxParallelCalls = 16
)

var collectCall = nodecall.JSON[struct{}, report]("node.*.keys")

// report is the message between nodes. Its times are Unix seconds.
type report struct {
	Since int64 `json:"since"`
	Last  uses  `json:"last"`
}

// uses holds the time of each key's last use, by the first 8 bytes of the key's hash.
type uses map[uint64]int64

func idOf(hash [sha256.Size]byte) uint64 { return binary.BigEndian.Uint64(hash[:]) }

// trim removes the keys that have been unused for longest, until maxKeys are left.
func (u uses) trim() {
	if len(u) <= maxKeys {
		return
	}
	ids := slices.SortedFunc(maps.Keys(u), func(a, b uint64) int { return int(u[b] - u[a]) })
	for _, id := range ids[maxKeys:] {
		delete(u, id)
	}
}

// Bus carries messages between nodes. It is implemented by fabric.Fabric.
type Bus interface {
	nodecall.Bus
	Tell(subject string, data []byte) error
}

// Tracker holds one node's records. It is safe for concurrent use.
type Tracker struct {
	// Immutable after New.
	node  string
	bus   Bus
	peers func() []string

	mu          sync.Mutex
	since       int64 // when the oldest node whose records are included began to record; guarded by mu
	last        uses  // guarded by mu
	unannounced uses  // guarded by mu
}

// New returns the Tracker of a node. The peers function returns the IDs of the other running nodes.
func New(node string, bus Bus, peers func() []string) *Tracker {
	return &Tracker{node: node, bus: bus, peers: peers, since: time.Now().Unix(), last: uses{}, unannounced: uses{}}
}

// Record notes that the key with the given hash, which must be valid, is being used.
func (t *Tracker) Record(hash [sha256.Size]byte) {
	id, now := idOf(hash), time.Now().Unix()
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.last[id] < now {
		t.last[id], t.unannounced[id] = now, now
	}
}

// LastUse returns when the key with the given hash was last used, or nil if no use is known.
func (t *Tracker) LastUse(hash [sha256.Size]byte) *time.Time {
	t.mu.Lock()
	defer t.mu.Unlock()
	if at, ok := t.last[idOf(hash)]; ok {
		return new(time.Unix(at, 0).UTC())
	}
	return nil
}

// Since returns the time at which the records begin.
func (t *Tracker) Since() time.Time {
	t.mu.Lock()
	defer t.mu.Unlock()
	return time.Unix(t.since, 0).UTC()
}

func (t *Tracker) merge(r report) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.since = min(t.since, r.Since)
	for id, at := range r.Last {
		t.last[id] = max(t.last[id], at)
	}
	t.last.trim()
}

// Listen receives the announcements and requests of the other nodes until stop is called.
func (t *Tracker) Listen() (stop func(), err error) {
	receive := func(_ string, data []byte, _ func([]byte)) {
		if r, err := collectCall.Response.Decode(data); err == nil {
			t.merge(r)
		}
	}
	respond := func(struct{}) (report, error) {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.last.trim()
		return report{t.since, maps.Clone(t.last)}, nil
	}
	return membership.ListenAll(
		func() (func(), error) { return t.bus.Listen(announceSubject, "", receive) },
		func() (func(), error) { return collectCall.Listen(t.bus, t.node, respond) })
}

// Collect adds the records of the other nodes. It returns the sorted IDs of those that did not respond.
func (t *Tracker) Collect(ctx context.Context) (unanswered []string) {
	ctx, cancel := context.WithTimeout(ctx, collectTimeout)
	defer cancel()
	_, failures := nodecall.All(t.peers(), maxParallelCalls, func(node string) (struct{}, error) {
		r, err := collectCall.Call(ctx, nodecall.OverNATS(t.bus), node, struct{}{})
		if err == nil {
			t.merge(r)
		}
		return struct{}{}, err
	})
	return slices.Sorted(maps.Keys(failures))
}

// Announce sends this node's recent uses to the other nodes. It does not block.
func (t *Tracker) Announce() {
	t.mu.Lock()
	r := report{t.since, t.unannounced}
	t.unannounced = uses{}
	t.mu.Unlock()
	if len(r.Last) == 0 {
		return
	}
	r.Last.trim()
	data, _ := collectCall.Response.Encode(r) // encoding numbers cannot fail
	_ = t.bus.Tell(announceSubject, data)     // Collect still finds the uses while this node runs
}

// Run exchanges records with the other nodes until ctx is done.
func (t *Tracker) Run(ctx context.Context) {
	ticker := ticks.New(announceInterval)
	defer ticker.Stop()
	for hasCollected := false; ; {
		if !hasCollected {
			unanswered := t.Collect(ctx)
			hasCollected = len(unanswered) < len(t.peers())
		}
		select {
		case <-ticker.C:
			t.Announce()
		case <-ctx.Done():
			return
		}
	}
}
