package writes

import (
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/history"
	"hawser/proto/names"
)

// KeyID returns the Nats-Msg-Id for a publication with an idempotency key. NATS
// deduplicates across all channels of a stream, so different arguments must produce
// different IDs.
//
// KeyID uses the format of DottedKeyID whenever it is unambiguous. The format must not
// change, because stored messages have these IDs, and the nodes of two releases must agree
// on them so that a retry is stored only once.
//
// A key such as "17.paid" is ambiguous, because its first token could be part of the channel
// name. Such a key is separated from the channel name by a space, which is not valid in
// subjects. The space is also used for a key that contains one, and for every channel name
// that names.CheckDotted rejects.
func KeyID(tenant, channel, key string) string {
	first, _, dotted := strings.Cut(key, ".")
	isAmbiguous := dotted && names.IsToken(first) || strings.Contains(key, " ")
	if isAmbiguous || names.CheckDotted(channel) != nil {
		return tenant + "." + names.Subject(channel) + " " + key
	}
	return DottedKeyID(tenant, channel, key)
}

// DottedKeyID returns the shorter of the two formats of KeyID.
func DottedKeyID(tenant, channel, key string) string { return tenant + "." + channel + "." + key }

// scopedID is like KeyID, but leaves a result of KeyID for the same channel unchanged. A node's own
// publication can pass through another node while its stream becomes indirect.
func scopedID(tenant, channel, id string) string {
	if n := len(tenant) + len(".") + len(names.Subject(channel)) + len("."); len(id) > n &&
		strings.HasPrefix(id, tenant) && KeyID(tenant, channel, id[n:]) == id {
		return id
	}
	return KeyID(tenant, channel, id)
}

// ScopeID changes the headers of a backend's publication, so that its Nats-Msg-Id applies only to its channel. It
// does nothing if backends can also reach the stream without a node, because a retry may take either path.
func (w *Writer) ScopeID(s *history.Stream, tenant, channel string, h nats.Header) {
	for _, name := range [...]string{jetstream.MsgIDHeader, jetstream.ExpectedLastMsgIDHeader} {
		id := h.Get(name)
		if id != "" && (w.history.HasTenants() || s.IsIndirect()) && w.cfg.PlainIDs.Remaining(time.Now()) == 0 {
			h.Set(name, scopedID(tenant, channel, id))
		}
	}
}

// PlainIDs is the period during which a node stores the IDs of backends unchanged, as release 0.7.0 does. A stream
// would not recognize a retry whose first attempt has the other form. The period therefore lasts until the streams
// have forgotten the IDs from the last node of that release. The zero value is a period that has ended. It is
// safe for concurrent use.
type PlainIDs struct {
	mu    sync.Mutex
	until time.Time // guarded by mu
}

// Extend makes the period last for at least d from now.
func (p *PlainIDs) Extend(now time.Time, d time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if until := now.Add(d); d > 0 && until.After(p.until) {
		p.until = until
	}
}

// Remaining returns for how long the period still lasts, or 0.
func (p *PlainIDs) Remaining(now time.Time) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.until.After(now) {
		return 0
	}
	return p.until.Sub(now)
}
