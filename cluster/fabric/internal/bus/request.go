package bus

import (
	"container/list"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/status"
)

// Headers and values of answers. The service headers are those of the NATS
// micro protocol, ADR-32; the status is the server's own, ADR-4.
const (
	headerStatus      = "Status"
	headerServiceText = "Nats-Service-Error"
	headerServiceCode = "Nats-Service-Error-Code"
	statusNoResponder = "503"
)

// Requests is the table of requests in flight. Each ends once: by an answer,
// by its deadline, or by Close.
type Requests struct {
	// Immutable once the first is asked.
	publisher *Publisher
	max       int
	full      *status.Error // over max
	timeout   time.Duration
	Inbox     string                     // subject prefix of answers, ends in a dot
	Replies   chan *nats.Msg             // never closed; a nil message ends ReplyLoop
	wake      func()                     // a deadline was added to an empty table
	Nobody    func(string) *status.Error // the error of a method without a service

	Archives *Archives // nil: an acknowledgement of JetStream is the answer

	Timeouts, Refused, Late atomic.Uint64

	mu      sync.Mutex
	next    uint64
	pending map[uint64]*list.Element // of *call
	order   list.List                // oldest first; all wait equally long
	closed  bool
	// deliveries counts the pending calls of Deliver. They have a limit of their own, so that
	// slow services cannot block publications.
	deliveries int
}

// call is one request in flight.
type call struct {
	id      uint64
	method  string
	subject string // where it was sent; empty: an acknowledgement of JetStream is its answer
	due     time.Time
	done    func([]byte, error)
	held    []byte // the answer, unless a better one comes; guarded by Requests.mu

	delivery bool // see Deliver
}

// NewRequests returns a table for most requests at a time, each of which ends after
// timeout. wake is called when there is a first one to expire; it must not block.
func NewRequests(p *Publisher, most int, timeout time.Duration, wake func()) *Requests {
	return &Requests{
		publisher: p,
		max:       most,
		full:      status.ErrRequestsFull,
		timeout:   timeout,
		Nobody:    func(method string) *status.Error { return status.Unavailable("no service answers " + method) },
		// Twice the table, which holds most requests and most deliveries: a reply that
		// comes late, or twice, must not push a valid one out.
		Replies: make(chan *nats.Msg, 4*most),
		wake:    wake,
		pending: make(map[uint64]*list.Element),
	}
}

// Ask publishes o and calls done once, with its answer or an *status.Error. method names
// it in errors. It returns the number of the request; 0: done was called.
func (r *Requests) Ask(o Outgoing, method string, now time.Time, done func([]byte, error)) uint64 {
	return r.AskAt("", o, method, now, done)
}

// AskAt is Ask for a request to subject, which a stream may store as well.
func (r *Requests) AskAt(subject string, o Outgoing, method string, now time.Time, done func([]byte, error)) uint64 {
	id, refused := r.begin(&call{method: method, subject: subject, done: done}, now)
	if refused != nil {
		done(nil, refused)
		return 0
	}
	o.Asker, o.Request, o.Reply = r, id, r.Inbox+strconv.FormatUint(id, 36)
	if failed := r.publisher.Push(o); failed != nil {
		r.fail(id, failed)
		return 0
	}
	return id
}

// begin registers a call and returns its number, which is never 0.
func (r *Requests) begin(c *call, now time.Time) (uint64, *status.Error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed {
		return 0, status.ErrStopping
	}
	if c.delivery && r.deliveries >= r.max || !c.delivery && len(r.pending)-r.deliveries >= r.max {
		r.Refused.Add(1)
		return 0, r.full
	}
	r.next++
	c.id, c.due = r.next, now.Add(r.timeout)
	if c.delivery {
		r.deliveries++
	}
	r.pending[c.id] = r.order.PushBack(c)
	if len(r.pending) == 1 {
		r.wake()
	}
	return c.id, nil
}

// take ends a call; nil means that it ended before.
func (r *Requests) take(id uint64) *call {
	r.mu.Lock()
	defer r.mu.Unlock()
	element := r.pending[id]
	if element == nil {
		return nil
	}
	return r.remove(element)
}

// remove requires that r.mu is held.
func (r *Requests) remove(element *list.Element) *call {
	c := r.order.Remove(element).(*call)
	delete(r.pending, c.id)
	if c.delivery {
		r.deliveries--
	}
	return c
}

// fail ends a call with an error, if it is still there.
func (r *Requests) fail(id uint64, why *status.Error) {
	if c := r.take(id); c != nil {
		c.done(nil, why)
	}
}

// ReplyLoop hands answers to their callers until a nil message comes.
func (r *Requests) ReplyLoop() {
	for m := range r.Replies {
		if m == nil {
			return
		}
		r.answer(m)
	}
}

func (r *Requests) answer(m *nats.Msg) {
	token, delivery := strings.CutPrefix(strings.TrimPrefix(m.Subject, r.Inbox), deliveryMark)
	id, err := strconv.ParseUint(token, 36, 64)
	if err != nil {
		r.Late.Add(1)
		return
	}
	if delivery {
		r.finishDelivery(id, m)
		return
	}
	if r.isArchived(id, m) {
		return
	}
	r.Finish(id, m)
}

// Finish ends a call with its answer.
func (r *Requests) Finish(id uint64, m *nats.Msg) {
	c := r.take(id)
	if c == nil {
		r.Late.Add(1) // after its deadline, or the second answer
		return
	}
	if len(m.Data) == 0 && m.Header.Get(headerStatus) == statusNoResponder {
		c.done(nil, r.Nobody(c.method))
		return
	}
	if failure := answerError(c.method, m); failure != nil {
		c.done(nil, failure)
		return
	}
	c.done(m.Data, nil)
}

// answerError is what the headers of an answer say went wrong, or nil.
func answerError(method string, m *nats.Msg) *status.Error {
	if len(m.Header) == 0 {
		return nil
	}
	_, text := m.Header[headerServiceText]
	code, coded := m.Header[headerServiceCode]
	if !text && !coded {
		return nil
	}
	failure := &status.Error{Code: status.CodeService, Message: m.Header.Get(headerServiceText), FromService: true}
	if coded {
		failure.Code = serviceCode(code[0])
	}
	if failure.Message == "" {
		failure.Message = method + " failed"
	}
	failure.Temporary = failure.Code == 429 || failure.Code == status.CodeUnavailable || failure.Code == status.CodeTimeout
	return failure
}

// serviceCode reads a service's own code. Below 400 is no error code of the
// client protocol.
func serviceCode(s string) uint32 {
	code, err := strconv.ParseUint(strings.TrimSpace(s), 10, 32)
	if err != nil || code < 400 {
		return status.CodeService
	}
	return uint32(code)
}

// Expire ends the calls that are due, and returns when the next one is.
func (r *Requests) Expire(now time.Time) (next time.Time, more bool) {
	for {
		c, next, more := r.takeDue(now)
		if c == nil {
			return next, more
		}
		if c.held != nil {
			c.done(c.held, nil)
			continue
		}
		r.Timeouts.Add(1)
		c.done(nil, status.TimedOut(c.method+" did not answer in time"))
	}
}

// takeDue ends and returns the oldest call when it is due; else it returns
// when it will be.
func (r *Requests) takeDue(now time.Time) (due *call, next time.Time, more bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	front := r.order.Front()
	if front == nil {
		return nil, time.Time{}, false
	}
	c := front.Value.(*call)
	if c.due.After(now) {
		return nil, c.due, true
	}
	return r.remove(front), time.Time{}, false
}

// Close ends all calls and refuses further ones.
func (r *Requests) Close() {
	r.mu.Lock()
	r.closed = true
	r.mu.Unlock()
	r.FailAll(status.ErrStopping)
}

// FailAll ends all calls: their answers cannot come any more.
func (r *Requests) FailAll(why *status.Error) {
	r.mu.Lock()
	var calls []*call
	for e := r.order.Front(); e != nil; e = e.Next() {
		calls = append(calls, e.Value.(*call))
	}
	r.order.Init()
	clear(r.pending)
	r.deliveries = 0
	r.mu.Unlock()
	for _, c := range calls {
		c.done(nil, why)
	}
}

// InFlight returns how many requests have no answer yet.
func (r *Requests) InFlight() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.pending)
}
