package bus

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/status"
	"hawser/proto/trace"
)

// Headers that say which client a message is from. On their way to an
// application they are always there but for what a comment says. On their way to
// subscribers there are the user and the claims, where the channel's rule asks for
// them; applications may set the same.
const (
	HeaderUser    = "Hw-User"    // to an application: absent for an anonymous client; to subscribers: empty then
	HeaderSession = "Hw-Session" // to an application only
	HeaderClaims  = "Hw-Claims"  // absent where the user has none that others may see
	HeaderPath    = "Hw-Path"    // of an rpc, where the client connected to more than its tenant
	HeaderTrace   = trace.Header // absent for what is in no trace
	HeaderTags    = "Hw-Tags"    // of a publication, for filters; absent where it has none
)

// Outgoing is one message that waits for the control link.
type Outgoing struct {
	Subject, Reply string
	User, Session  string      // headers; empty: absent, but for user with client
	Claims, Tags   string      // headers; empty: absent
	Path           string      // header; empty: absent
	Trace          string      // carrier of the trace headers; empty: absent
	Client         bool        // it is from a client, also when that has no user
	Header         nats.Header // all headers, instead of those above; nil: those
	Data           []byte      // ours
	Echo           bool        // an empty message to Reply follows it; see Requests.Deliver
	Asker          *Requests   // has the request to fail when it cannot be sent; nil: it is none
	Request        uint64      // its number there
	Sent           func(error) // called once it was sent, or could not be; nil: nothing waits for that
}

// AddHeader adds a header to those of the client that o is from, which are in Header
// from then on.
func (o *Outgoing) AddHeader(name, value string) {
	if o.Header == nil {
		o.Header = make(nats.Header)
		for _, h := range o.headers() {
			if h.value != "" || h.always {
				o.Header[h.name] = []string{h.value}
			}
		}
		o.Client, o.User, o.Session, o.Claims, o.Tags, o.Path, o.Trace = false, "", "", "", "", "", ""
	}
	o.Header[name] = []string{value}
}

// Fail reports that o was not sent: to the request, if it is one, and to Sent.
func (o *Outgoing) Fail(why *status.Error) {
	if o.Asker != nil {
		o.Asker.fail(o.Request, why)
	}
	if o.Sent != nil {
		o.Sent(why)
	}
}

// headerBytes is what the headers add on the wire: "NATS/1.0\r\n", a line
// each, and an empty line.
func (o *Outgoing) headerBytes() int {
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
	for _, h := range o.headers() {
		if h.value != "" || h.always {
			n += len(h.name) + len(": \r\n") + len(h.value)
		}
	}
	return n
}

// header is one header of a message; an empty value is left out unless always.
type header struct {
	name, value string
	always      bool
}

func (o *Outgoing) headers() [7]header {
	parent, state := trace.Split(o.Trace)
	return [...]header{{HeaderSession, o.Session, false}, {HeaderUser, o.User, o.Client}, {HeaderClaims, o.Claims, false},
		{HeaderPath, o.Path, false}, {HeaderTrace, parent, false}, {trace.StateHeader, state, false}, {HeaderTags, o.Tags, false}}
}

// isPlain reports whether o needs no headers but those of Header.
func (o *Outgoing) isPlain() bool {
	return o.Session == "" && !o.Client && o.Path == "" && o.Trace == "" && o.Tags == ""
}

// Publisher is the queue before the control link. Callers must not block, and
// nats.go's own Publish does when the socket is stuck.
type Publisher struct {
	// Immutable after NewPublisher.
	link               *Link
	maxCount, maxBytes int
	kick               chan struct{} // capacity 1; never closed

	// Owned by PublishLoop.
	message nats.Msg // reused
	header  nats.Header

	Published, Refused, Lost atomic.Uint64
	Full                     atomic.Uint64 // refused because the queue was full; also counted in Refused

	mu     sync.Mutex
	queue  []Outgoing
	bytes  int // of data in queue
	closed bool
}

// NewPublisher makes the queue of a link, for so many messages and bytes of data.
func NewPublisher(control *Link, maxCount, maxBytes int) *Publisher {
	return &Publisher{
		link:     control,
		maxCount: maxCount,
		maxBytes: maxBytes,
		kick:     make(chan struct{}, 1),
		header:   make(nats.Header, 4),
	}
}

// Push queues o with a copy of its data. It never blocks. It fails at once
// while NATS is down, when the queue is full, and for data that NATS would
// refuse; then nothing was queued.
func (p *Publisher) Push(o Outgoing) *status.Error {
	if !p.link.IsConnected() {
		p.Refused.Add(1)
		return status.ErrDown
	}
	size := int64(len(o.Data) + o.headerBytes())
	if most := p.link.maxPayload.Load(); size > most {
		p.Refused.Add(1)
		return status.TooLarge(size, most)
	}
	o.Data = append([]byte(nil), o.Data...)
	if err := p.append(o); err != nil {
		p.Refused.Add(1)
		return err
	}
	select {
	case p.kick <- struct{}{}:
	default:
	}
	return nil
}

func (p *Publisher) append(o Outgoing) *status.Error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return status.ErrStopping
	}
	// One message of any size passes an empty queue.
	if len(p.queue) >= p.maxCount || len(p.queue) > 0 && p.bytes+len(o.Data) > p.maxBytes {
		p.Full.Add(1)
		return status.ErrPublishFull
	}
	p.queue = append(p.queue, o)
	p.bytes += len(o.Data)
	return nil
}

// PublishLoop writes the queue to the link until ctx ends; then it writes
// what is left.
func (p *Publisher) PublishLoop(ctx context.Context) {
	var batch []Outgoing
	for {
		batch = p.Take(batch)
		for i := range batch {
			p.send(&batch[i])
			batch[i] = Outgoing{} // lets the data go
		}
		if len(batch) > 0 {
			continue
		}
		select {
		case <-p.kick:
		case <-ctx.Done():
			if p.close() {
				return
			}
		}
	}
}

// Take swaps the queue for an empty one, which reuses batch's array.
func (p *Publisher) Take(batch []Outgoing) []Outgoing {
	p.mu.Lock()
	defer p.mu.Unlock()
	full := p.queue
	p.queue, p.bytes = batch[:0], 0
	return full
}

// close refuses further pushes; it returns true when nothing is left to send.
func (p *Publisher) close() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	return len(p.queue) == 0
}

// send hands one message to nats.go, which may block on the socket for
// writeTimeout.
func (p *Publisher) send(o *Outgoing) {
	err := p.link.Connection.PublishMsg(p.build(o))
	if err == nil && o.Echo {
		err = p.link.Connection.Publish(o.Reply, nil)
	}
	if err != nil {
		p.Lost.Add(1)
		o.Fail(status.OfPublish(err))
		return
	}
	p.Published.Add(1)
	if o.Sent != nil {
		o.Sent(nil)
	}
}

// build fills the reused message. nats.go copies it before PublishMsg returns.
func (p *Publisher) build(o *Outgoing) *nats.Msg {
	p.message = nats.Msg{Subject: o.Subject, Reply: o.Reply, Header: o.Header, Data: o.Data}
	if o.isPlain() {
		return &p.message
	}
	for _, h := range o.headers() {
		p.setHeader(h)
	}
	p.message.Header = p.header
	return &p.message
}

func (p *Publisher) setHeader(h header) {
	if h.value == "" && !h.always {
		delete(p.header, h.name)
		return
	}
	if values := p.header[h.name]; len(values) == 1 {
		values[0] = h.value
		return
	}
	p.header[h.name] = []string{h.value}
}

// Pending returns how many messages wait for PublishLoop.
func (p *Publisher) Pending() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.queue)
}
