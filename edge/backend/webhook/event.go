package webhook

import (
	"cmp"
	"container/list"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"time"

	"hawser/proto/cause"
	"hawser/proto/claims"
	clusterv1 "hawser/proto/cluster/v1"
)

// Types of events.
const (
	SessionOpened   = "session.opened"   // it has a connection
	SessionMoved    = "session.moved"    // it has one on another node than before
	SessionClosed   = "session.closed"   // it has none any more
	SessionReplaced = "session.replaced" // an older one ended, and it has a newer
)

// Types of events of channels, for receivers with Channels.
const (
	ChannelOccupied = "channel.occupied" // it has a subscriber
	ChannelVacated  = "channel.vacated"  // it has none any more
)

// Types are all types of events.
var Types = []string{SessionOpened, SessionMoved, SessionClosed, SessionReplaced, ChannelOccupied, ChannelVacated}

// position is a record of the journal.
type position struct {
	batch uint64 // number in the stream
	index int    // in the batch
}

func (p position) compare(q position) int {
	return cmp.Or(cmp.Compare(p.batch, q.batch), cmp.Compare(p.index, q.index))
}

// event is one that waits to be sent.
type event struct {
	origin
	at     position
	id     string
	time   time.Time // from which it grows old: when it happened, or was to be replayed
	body   json.RawMessage
	replay bool // it was a dead letter

	// Of the queue.
	place  *list.Element
	tries  int
	number uint64 // counts the events of a term
}

// message is the JSON of an event, as Standard Webhooks recommends it.
type message struct {
	Type      string  `json:"type"`
	ID        string  `json:"id"` // as the header webhook-id of a request with this event only
	Timestamp string  `json:"timestamp"`
	Data      session `json:"data"`
}

// channelMessage is that of an event of a channel.
type channelMessage struct {
	Type      string `json:"type"`
	ID        string `json:"id"`
	Timestamp string `json:"timestamp"`
	Data      struct {
		Tenant  string `json:"tenant"`
		Channel string `json:"channel"`
	} `json:"data"`
}

// timeForm is RFC 3339 with milliseconds.
const timeForm = "2006-01-02T15:04:05.000Z"

// session is the data of events of sessions, named as journal.SessionEvent has it.
type session struct {
	Tenant     string `json:"tenant"`
	Session    string `json:"session"`
	User       string `json:"user,omitempty"`
	Generation uint64 `json:"generation"`
	Node       string `json:"node"`
	// Claims of the user's token that auth.app_claims names.
	AppClaims json.RawMessage `json:"app_claims,omitempty"`
	// Of opened and moved.
	Resumed bool   `json:"resumed,omitempty"`
	From    string `json:"from,omitempty"`
	Remote  string `json:"remote,omitempty"`
	Client  string `json:"client,omitempty"`
	Version string `json:"version,omitempty"`
	// Of opened: the connection was reported as node_lost, but stayed open.
	Restored bool `json:"restored,omitempty"`
	// Of closed and replaced.
	Cause string `json:"cause,omitempty"`
	Code  uint32 `json:"code,omitempty"`
}

// newEvent makes the event of one record.
func newEvent(kind string, b *clusterv1.JournalBatch, r *clusterv1.JournalRecord, at position) *event {
	data := session{Tenant: r.GetTenant(), Session: r.GetSession(), User: r.GetUser(), Generation: r.GetGeneration(), Node: b.GetNode(),
		Restored: r.GetPriorConn() != 0, Resumed: r.GetResumed(), From: r.GetFrom(), Remote: r.GetRemote(), Client: r.GetClientName(), Version: r.GetClientVersion(), AppClaims: claims.Object(r.GetAppClaims())}
	if r.GetKind() == clusterv1.JournalKind_JOURNAL_KIND_CLOSE {
		data.Cause, data.Code = cause.Code(r.GetCause()).String(), r.GetCause()
	}
	e := &event{at: at, id: idOf(b, at.index), origin: originOfSession(r), time: time.UnixMilli(r.GetTimeMs()).UTC()}
	body, err := json.Marshal(message{Type: kind, ID: e.id, Timestamp: e.time.Format(timeForm), Data: data})
	if err != nil {
		panic("webhook: event: " + err.Error()) // strings, numbers and valid JSON always marshal
	}
	e.body = body
	return e
}

// newChannelEvent makes the event of a channel that a batch occupied or vacated.
func newChannelEvent(c change, b *clusterv1.JournalBatch, at position) *event {
	e := &event{at: at, id: idOf(b, at.index), origin: originOfChannel(c), time: time.UnixMilli(b.GetTimeMs()).UTC()}
	m := channelMessage{Type: c.kind, ID: e.id, Timestamp: e.time.Format(timeForm)}
	m.Data.Tenant, m.Data.Channel = c.tenant, c.channel
	body, err := json.Marshal(m)
	if err != nil {
		panic("webhook: event: " + err.Error()) // strings always marshal
	}
	e.body = body
	return e
}

// idOf is the same for a record on every node, and has no dot: see Standard Webhooks
// on what is signed.
func idOf(b *clusterv1.JournalBatch, index int) string {
	text := []byte(b.GetNode() + "/")
	for _, n := range []uint64{b.GetIncarnation(), b.GetNumber(), uint64(b.GetTimeMs()), uint64(index)} {
		text = binary.BigEndian.AppendUint64(text, n)
	}
	sum := sha256.Sum256(text)
	return "evt_" + base64.RawURLEncoding.EncodeToString(sum[:16])
}
