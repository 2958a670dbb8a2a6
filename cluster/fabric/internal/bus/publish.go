package bus

import (
	"cmp"
	"context"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/status"
	"hawser/proto/support/wakeup"
	"hawser/proto/trace"
)

// Headers that describe the client that sent a message. Messages to a backend always
// include these headers, except as noted below. Publications to subscribers include the
// user and the claims if the channel rule requires them. Backends may set the same headers
// on their own publications.
const (
	// For an anonymous user, omitted in messages to backends and empty in messages to subscribers.
	HeaderUser       = "Hw-User"
	HeaderSession    = "Hw-Session"     // in a publication to subscribers, sent along with the user
	HeaderClaims     = "Hw-Claims"      // omitted if the user has no public claims
	HeaderSenderData = "Hw-Sender-Data" // the data from the publisher's subscription token; omitted if there is none
	HeaderPath       = "Hw-Path"        // sent only with RPCs from a client that connected to a custom URL path
	HeaderTrace      = trace.Header     // omitted if the message is not traced
	HeaderTags       = "Hw-Tags"        // publication tags for filtering; omitted if there are none
	HeaderEvent      = "Hw-Event"       // the publication's event name; omitted if there is none
	// The session that must not receive the publication; omitted if there is none.
	HeaderExclude = "Hw-Exclude-Session"
	HeaderOrigin  = "Hw-Origin" // "client" if a client has published directly to subscribers; otherwise omitted
)

const originClient = "client"

// Outgoing is a message waiting to be sent on the control connection.
type Outgoing struct {
	Subject, Reply string
	User, Session  string      // header values, omitted if empty; User is always sent if Client is true
	Claims, Tags   string      // header values; omitted if empty
	Event, Exclude string      // header values; omitted if empty
	SenderData     string      // header value; omitted if empty, and set only if Client is true
	Path           string      // header value; omitted if empty
	Trace          string      // encoded trace context for the trace headers; omitted if empty
	Client         bool        // true if the sender is a client, even an anonymous one
	FromClient     bool        // true if HeaderOrigin must be sent
	Header         nats.Header // if not nil, replaces the header fields above
	Data           []byte      // copied by Publisher.Push, unless KeepData has done so
	Echo           bool        // if true, also send an empty message to the reply subject; see Requests.Deliver
	IgnoresFence   bool        // if true, a shared stream stores the message even if the tenant has its own stream
	Requests       *Requests   // table to notify if sending fails; nil if the message is not a request
	Request        uint64      // ID of the request in the Requests table
	Dials          uint64      // if not 0, the message fails unless Link.Dials still has this value
	// If true, the message is queued even if the queue is full; only for peer heartbeats and barriers.
	Urgent   bool
	OnAbsent func() // if set, it is called when nothing subscribes to a request, which then stays open
	// If it returns true when a request times out, the request gets that time once more; may be nil.
	IsDelayed func() bool
	Sent      func(error) // called after the attempt to send; may be nil
	Received  func(error) // called when the server has received the message, or may have missed it; may be nil

	messageID string // header value; see SetMessageID
	isKept    bool   // see KeepData
}

// KeepData replaces o.Data with a copy, so that the caller may reuse its buffer. Later calls, and Publisher.Push,
// do not copy the data again, so it must not be modified or replaced.
func (o *Outgoing) KeepData() {
	if !o.isKept {
		o.Data, o.isKept = append([]byte(nil), o.Data...), true
	}
}

// SetMessageID sets the header by which a stream recognizes a duplicate. It does not modify the map in o.Header,
// which the caller may use for further messages.
func (o *Outgoing) SetMessageID(id string) {
	if o.Header == nil {
		o.messageID = id
		return
	}
	o.Header = maps.Clone(o.Header)
	o.Header[nats.MsgIdHdr] = []string{id}
}

// MessageID returns the header by which a stream recognizes a duplicate, or "" if o has none.
func (o *Outgoing) MessageID() string { return cmp.Or(o.messageID, o.Header.Get(nats.MsgIdHdr)) }

// AddHeader adds a header to o. The first call moves the individual header fields into
// o.Header.
func (o *Outgoing) AddHeader(name, value string) {
	o.moveHeaders()
	o.Header[name] = []string{value}
}

// moveHeaders moves the individual header fields into o.Header, unless that is already set.
func (o *Outgoing) moveHeaders() {
	if o.Header != nil {
		return
	}
	o.Header = make(nats.Header)
	for _, h := range o.buildHeaders() {
		if h.value != "" || h.always {
			o.Header[h.name] = []string{h.value}
		}
	}
	o.Client, o.User, o.Session, o.Claims, o.Tags, o.Path, o.Trace = false, "", "", "", "", "", ""
	o.Event, o.Exclude, o.SenderData, o.messageID, o.FromClient = "", "", "", "", false
}

// Fail reports that o could not be sent. It fails the associated request, if any. It also
// calls o.Sent and o.Received, if set.
func (o *Outgoing) Fail(why *status.Error) {
	if o.Requests != nil {
		o.Requests.fail(o.Request, why)
	}
	if o.Sent != nil {
		o.Sent(why)
	}
	if o.Received != nil {
		o.Received(why)
	}
}

// HeaderBytes returns the size of the headers on the wire. This includes the "NATS/1.0\r\n"
// line, one line per header and the final empty line.
func (o *Outgoing) HeaderBytes() int {
	if o.Header != nil {
		n := len("NATS/1.0\r\n\r\n")
		for name, values := range o.Header {
			for _, value := range values {
				n += len(name) + len(": \r\n") + len(value)
			}
		}
		return n
	}
	if o.isPlain() {
		return 0
	}
	n := len("NATS/1.0\r\n\r\n")
	for _, h := range o.buildHeaders() {
		if h.value != "" || h.always {
			n += len(h.name) + len(": \r\n") + len(h.value)
		}
	}
	return n
}

// A header is one name and value in a NATS message. It is omitted if its value is empty,
// unless header.always is set.
type header struct {
	name, value string
	always      bool
}

// headerFields is the number of headers that Outgoing has fields for.
const headerFields = 12

func (o *Outgoing) buildHeaders() [headerFields]header {
	parent, state := trace.Split(o.Trace)
	var origin string
	if o.FromClient {
		origin = originClient
	}
	return [...]header{
		{HeaderSession, o.Session, false},
		{HeaderUser, o.User, o.Client},
		{HeaderClaims, o.Claims, false},
		{HeaderPath, o.Path, false},
		{HeaderTrace, parent, false},
		{trace.StateHeader, state, false},
		{HeaderTags, o.Tags, false},
		{HeaderEvent, o.Event, false},
		{HeaderExclude, o.Exclude, false},
		{HeaderSenderData, o.SenderData, false},
		{HeaderOrigin, origin, false},
		{nats.MsgIdHdr, o.messageID, false},
	}
}

// isPlain reports whether o has no headers other than those in the o.Header map.
func (o *Outgoing) isPlain() bool {
	hasSender := o.Session != "" || o.Client || o.FromClient || o.Path != ""
	hasLabels := o.Tags != "" || o.Event != ""
	hasOptions := o.Trace != "" || o.Exclude != "" || o.messageID != ""
	return !hasSender && !hasLabels && !hasOptions
}

// urgentReserve is the number of urgent messages that fit into a full queue. A flood of
// publications must not make the node look dead to its peers.
const urgentReserve = 256

// Publisher queues outgoing messages for the control connection. The queue is needed because
// callers must not block, and Publish in nats.go blocks when the socket is stalled.
type Publisher struct {
	// Immutable after NewPublisher.
	link               *Link
	maxCount, maxBytes int
	kick               chan struct{} // wakes PublishLoop; capacity 1, never closed

	// These fields must be set before the first call to Push.
	Live   LiveRoute                   // may be nil
	Bypass func(subject string) string // returns the subject on the wire; see Subjects.Bypass

	// Owned by PublishLoop.
	message nats.Msg // reused for every message
	header  nats.Header
	values  [headerFields]string // holds the values in header
	waiting waitingRoom

	receipts receipts

	Published, Refused, Lost atomic.Uint64
	Full                     atomic.Uint64 // messages rejected because the queue was full; also counted in Refused

	mu     sync.Mutex
	queue  []Outgoing
	bytes  int // total payload size of the queued messages
	closed bool
}

// NewPublisher returns a Publisher that queues at most maxCount messages and maxBytes bytes
// of payload.
func NewPublisher(control *Link, maxCount, maxBytes int) *Publisher {
	return &Publisher{
		link:     control,
		maxCount: maxCount,
		maxBytes: maxBytes,
		kick:     make(chan struct{}, 1),
		Bypass:   func(subject string) string { return subject },
		header:   make(nats.Header, 4),
		receipts: receipts{kick: make(chan struct{}, 1)},
	}
}

// Push queues o with a copy of its data. It never blocks. It returns an error without
// queuing the message if NATS is down, the LiveRoute refuses it, the queue is full, or the message
// exceeds the server's maximum payload size.
func (p *Publisher) Push(o Outgoing) *status.Error {
	if err := p.admit(o.Subject); err != nil {
		p.Refused.Add(1)
		return err
	}
	size := int64(len(o.Data) + o.HeaderBytes())
	if most := p.link.maxPayload.Load(); size > most {
		p.Refused.Add(1)
		return status.TooLarge(size, most)
	}
	o.KeepData()
	if err := p.append(o); err != nil {
		p.Refused.Add(1)
		return err
	}
	wakeup.Send(p.kick)
	return nil
}

// Write sends m on the caller's goroutine, so a flood slows its source down instead of filling the queue. It may
// block on the socket, and does not use the LiveRoute.
func (p *Publisher) Write(m *nats.Msg) error {
	err := p.link.Connection.PublishMsg(&nats.Msg{
		Subject: p.Bypass(m.Subject),
		Reply:   m.Reply,
		Header:  m.Header,
		Data:    m.Data,
	})
	p.Count(err)
	return err
}

// Count records the result of a write to the connection that has not passed the queue.
func (p *Publisher) Count(err error) {
	if err != nil {
		p.Lost.Add(1)
	} else {
		p.Published.Add(1)
	}
}

func (p *Publisher) append(o Outgoing) *status.Error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return status.ErrStopping
	}
	// An empty queue accepts a message of any size.
	exceedsBytes := len(p.queue) > 0 && p.bytes+len(o.Data) > p.maxBytes
	isFull := len(p.queue) >= p.maxCount || exceedsBytes
	fitsReserve := o.Urgent && len(p.queue) < p.maxCount+urgentReserve
	if isFull && !fitsReserve {
		p.Full.Add(1)
		return status.ErrPublishFull
	}
	p.queue = append(p.queue, o)
	p.bytes += len(o.Data)
	return nil
}

// PublishLoop writes queued messages to the connection. When ctx is canceled, it writes the
// remaining messages and returns.
func (p *Publisher) PublishLoop(ctx context.Context) {
	var confirming sync.WaitGroup
	confirming.Go(p.receiptLoop)
	defer confirming.Wait()
	defer close(p.receipts.kick)
	var batch []Outgoing
	for {
		p.resumeWaiting()
		batch = p.Take(batch)
		for i := range batch {
			p.send(&batch[i])
			batch[i] = Outgoing{} // release the payload
		}
		if len(batch) > 0 {
			continue
		}
		var poll <-chan time.Time
		if len(p.waiting.messages) > 0 {
			poll = time.After(livePoll)
		}
		select {
		case <-p.kick:
		case <-poll:
		case <-ctx.Done():
			if p.close() && len(p.waiting.messages) == 0 {
				return
			}
		}
	}
}

// Take removes and returns all queued messages. The queue then reuses the backing array of
// the batch argument.
func (p *Publisher) Take(batch []Outgoing) []Outgoing {
	p.mu.Lock()
	defer p.mu.Unlock()
	full := p.queue
	p.queue, p.bytes = batch[:0], 0
	return full
}

// close makes subsequent calls to Push fail and reports whether the queue is empty.
func (p *Publisher) close() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	return len(p.queue) == 0
}

// send passes one message to nats.go, which may block on the socket for up to writeTimeout.
func (p *Publisher) send(o *Outgoing) {
	if p.isLive(o.Subject) {
		p.sendLive(o)
		return
	}
	err := p.write(o, func() error {
		err := p.link.Connection.PublishMsg(p.buildMsg(o))
		if err == nil && o.Echo {
			err = p.link.Connection.Publish(o.Reply, nil)
		}
		return err
	})
	if err != nil {
		p.lose(o, err)
	}
}

// write calls publish and, unless that fails, the callbacks of o.
func (p *Publisher) write(o *Outgoing, publish func() error) *status.Error {
	if o.Received != nil && p.receipts.len() >= p.maxCount {
		p.refuseAsFull(o)
		return nil
	}
	dials := p.link.Dials.Load()
	if o.Dials != 0 && o.Dials != dials {
		return status.ErrDown
	}
	if err := publish(); err != nil {
		return status.OfPublish(err)
	}
	p.Published.Add(1)
	if o.Sent != nil {
		o.Sent(nil)
	}
	if o.Received != nil {
		p.receipts.add(receipt{dials, o.Received})
	}
	return nil
}

func (p *Publisher) refuseAsFull(o *Outgoing) {
	p.Full.Add(1)
	p.Refused.Add(1)
	o.Fail(status.ErrPublishFull)
}

func (p *Publisher) lose(o *Outgoing, why *status.Error) {
	p.Lost.Add(1)
	o.Fail(why)
}

// buildMsg converts o to a nats.Msg. The same Msg is reused for every call, which is safe
// because nats.go copies it before PublishMsg returns.
func (p *Publisher) buildMsg(o *Outgoing) *nats.Msg {
	p.message = nats.Msg{Subject: p.Bypass(o.Subject), Reply: o.Reply, Header: o.Header, Data: o.Data}
	if o.isPlain() {
		return &p.message
	}
	clear(p.header)
	for i, h := range o.buildHeaders() {
		if h.value != "" || h.always {
			p.values[i] = h.value
			p.header[h.name] = p.values[i : i+1]
		}
	}
	p.message.Header = p.header
	return &p.message
}

// Pending returns the number of queued messages.
func (p *Publisher) Pending() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.queue)
}
