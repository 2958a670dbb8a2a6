package streams

import (
	"strconv"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/status"
	clientv1 "hawser/proto/client/v1"
)

// Limits for reading streams. Any trusted replica can respond to a read, so consumers are not needed.
const (
	ReadTimeout  = 2 * time.Second // timeout for receiving a complete response
	PageMessages = 256             // messages per page; the fastest size in benchmarks
	PageBytes    = 1 << 20         // bytes per page
)

// Message is a message stored in a stream.
type Message struct {
	Subject string // the message's subject in the stream
	Seq     uint64
	// Prev is the sequence number of the previous message on the same subject. It is 0 if
	// the stream did not contain an earlier message on the subject when this message was
	// stored. This definition applies only to live messages.
	Prev uint64
	// Time is the server's timestamp for the message, in time.RFC3339Nano format. After
	// data loss, two messages can be assigned the same sequence number, and their
	// timestamps distinguish them.
	Time    string
	From    *clientv1.Sender // nil if published by a backend
	Tags    map[string]string
	Event   string
	Exclude string // the session that must not receive the message, if any
	// FromClient is true if a client has published the message, even if From is nil.
	FromClient bool
	// Marker is true for a purge marker, which is not a publication. Following is then the
	// number of markers that the same purge writes after this one.
	Marker    bool
	Following uint32
	// Trace is the encoded trace context of a live message, or "" if the message is not
	// traced.
	Trace string
	Data  []byte
}

// Publication returns the message as a publication on the given channel, without its trace
// context.
func (m *Message) Publication(channel string) *clientv1.Publication {
	p := &clientv1.Publication{Channel: channel, Seq: m.Seq, Sender: m.From, Tags: m.Tags, Event: m.Event, ExcludeSession: m.Exclude, FromClient: m.FromClient, Data: m.Data}
	if at, err := time.Parse(time.RFC3339Nano, m.Time); err == nil {
		p.TimeMs = uint64(max(at.UnixMilli(), 0))
	}
	return p
}

// Query is a JetStream direct get request (JSApiMsgGetRequest in nats-server). It requests
// up to Batch messages, starting at the sequence number Seq or the time From. If NextFor is
// set, only messages on that subject are returned. Alternatively, a Query requests the last
// message of each subject in MultiLast.
type Query struct {
	Seq       uint64     `json:"seq,omitempty"`
	From      *time.Time `json:"start_time,omitempty"` // must be nil if Seq is set
	NextFor   string     `json:"next_by_subj,omitempty"`
	MultiLast []string   `json:"multi_last,omitempty"`
	Batch     int        `json:"batch,omitempty"`
	MaxBytes  int        `json:"max_bytes,omitempty"` // 0 means no limit; the first message is always returned
	// IsAnchored states that the message at Seq is needed only to show that it exists. The response may then omit its
	// time and its contents. NATS ignores this field.
	IsAnchored bool `json:"anchored,omitempty"`
	// IsThorough makes the leader verify that no subject in MultiLast has an unreadable message after the one that it
	// returns. That can load every block in which the subject has messages. NATS ignores this field.
	IsThorough bool `json:"thorough,omitempty"`
	// MinLast makes a replica refuse the query if its last sequence number is lower. NATS ignores this field.
	MinLast uint64 `json:"min_last,omitempty"`
	// WantsFirst asks for Response.First. NATS and release 0.7.0 ignore this field.
	WantsFirst bool `json:"wants_first,omitempty"`
}

// A Locator is Table.Locate of package history/ends, for a table that has just become current.
type Locator func(subject string, count, at, from uint64, limit int) (seqs []uint64, later uint64, ok bool)

// Response contains either the complete response to a Query or an error.
type Response struct {
	Messages []Message // in sequence order; empty if none matched
	Pending  uint64    // number of matching messages that were not returned
	UpTo     uint64    // the stream's last sequence number, for a MultiLast query; 0 if nothing matched
	First    uint64    // the replica's first sequence number after the read; 0 if it is unknown
	Err      *status.Error
}

// ResponseBuilder assembles the response to a Query from its individual NATS messages.
type ResponseBuilder struct {
	Headers func(nats.Header, *Message) // copies the publisher's headers to the message; may be nil

	messages []Message
	last     uint64 // sequence number of the last message received so far
	broken   bool   // true if part of the response was lost

	page   []byte // the chunks of a Page that have been received so far
	chunks uint64 // their number
}

// Add processes the next NATS message of the response. After the final message, Add returns
// the complete response and true.
func (r *ResponseBuilder) Add(m *nats.Msg) (a Response, whole bool) {
	if len(m.Header) == 0 { // every message of a direct get has headers
		return r.addChunk(m.Data)
	}
	p, ok := ReadMessage(m)
	if !ok {
		return r.finish(m), true
	}
	p.Subject = ServerHeader(m.Header, headerSubject)
	r.broken = r.broken || p.Prev != r.last // in a response, Prev refers to the preceding message of that response
	r.last = p.Seq
	r.messages = append(r.messages, p)
	if r.Headers != nil {
		r.Headers(m.Header, &r.messages[len(r.messages)-1])
	}
	return Response{}, false
}

// finish processes the status message that ends a response. ADR-31 defines the status
// codes.
func (r *ResponseBuilder) finish(m *nats.Msg) Response {
	switch m.Header.Get("Status") {
	case "204":
		last, ok := serverNumber(m.Header, HeaderLast)
		if r.broken || !ok || last != r.last {
			return Response{Err: status.ErrReadBroken}
		}
		a := Response{Messages: r.messages}
		a.Pending, _ = serverNumber(m.Header, headerPending)
		a.UpTo, _ = serverNumber(m.Header, headerUpTo)
		return a
	case "404":
		if len(r.messages) > 0 {
			return Response{Err: status.ErrReadBroken}
		}
		return Response{}
	case "503":
		return Response{Err: status.ErrNoStream}
	}
	return Response{Err: status.ErrReadBroken}
}

// Headers that a stream adds to republished messages and direct get responses. See JSStream
// and the constants after it in nats-server.
const (
	HeaderStream   = "Nats-Stream"
	headerSubject  = "Nats-Subject"
	HeaderSequence = "Nats-Sequence"
	HeaderLast     = "Nats-Last-Sequence"
	HeaderTime     = "Nats-Time-Stamp"
	headerPending  = "Nats-Num-Pending"
	headerUpTo     = "Nats-UpTo-Sequence"
)

// ServerHeader returns the value that the server set for a header. If the header has
// several values, ServerHeader returns the last value, because the server appends its
// headers after the publisher's.
func ServerHeader(h nats.Header, key string) string {
	values := h[key]
	if len(values) == 0 {
		return ""
	}
	return values[len(values)-1]
}

// serverNumber is like ServerHeader but parses the value as a number.
func serverNumber(h nats.Header, key string) (uint64, bool) {
	n, err := strconv.ParseUint(ServerHeader(h, key), 10, 64)
	return n, err == nil
}

// ReadMessage parses a republished message or a direct get response. It does not parse the
// publisher's headers.
func ReadMessage(m *nats.Msg) (p Message, ok bool) {
	seq, ok := serverNumber(m.Header, HeaderSequence)
	prev, chained := serverNumber(m.Header, HeaderLast)
	if !ok || !chained || seq == 0 {
		return Message{}, false
	}
	return Message{Seq: seq, Prev: prev, Time: ServerHeader(m.Header, HeaderTime), Data: m.Data}, true
}
