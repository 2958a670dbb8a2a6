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

// Response headers and their values. The service headers are defined by the NATS micro
// protocol (ADR-32). The status header is set by the server (ADR-4).
const (
	headerStatus      = "Status"
	headerServiceText = "Nats-Service-Error"
	headerServiceCode = "Nats-Service-Error-Code"
	statusNoResponder = "503"
)

// Requests tracks the requests in flight. Each request completes exactly once, when its
// response arrives, its deadline passes, or Cancel or Close is called.
type Requests struct {
	// Immutable after the first request.
	publisher    *Publisher
	max          int
	errFull      *status.Error // returned when too many requests are in flight
	timeout      time.Duration
	Inbox        string                     // subject prefix for responses, with a trailing dot
	Replies      chan *nats.Msg             // never closed; a nil message stops ReplyLoop
	wake         func()                     // requests a call to Expire
	NoResponders func(string) *status.Error // builds the error for a method that has no service

	Archives *Archives // if nil, a JetStream acknowledgement is treated as the response

	Timeouts, Refused, Late atomic.Uint64

	mu      sync.Mutex
	next    uint64
	pending map[uint64]*list.Element // the elements hold *call values
	order   list.List                // pending calls, oldest first, which is also the order of their deadlines
	closed  bool
	// expiring is true if a call to Expire is due. That call precedes the deadline of any
	// new request, so a new request does not need to call wake.
	expiring bool
	// deliveries is the number of pending Deliver calls. These calls are limited separately
	// from requests, so that slow services cannot block publications.
	deliveries int
}

// A call is a request in flight.
type call struct {
	id       uint64
	method   string
	subject  string // request subject; if empty, a JetStream acknowledgement is treated as the response
	due      time.Time
	done     func([]byte, error)
	fallback []byte // response to use if the deadline passes; guarded by Requests.mu

	isDelayed func() bool // see Outgoing.IsDelayed; nil after it has been called

	onAbsent func() // see Outgoing.OnAbsent
	delivery bool   // true if the call was made by Deliver
}

// NewRequests returns a table of requests with the given capacity and per-request timeout.
// The owner must call Expire after each call to wake, and again at the deadline that Expire
// returns. The wake function must not block.
func NewRequests(p *Publisher, most int, timeout time.Duration, wake func()) *Requests {
	return &Requests{
		publisher: p,
		max:       most,
		errFull:   status.ErrRequestsFull,
		timeout:   timeout,
		NoResponders: func(method string) *status.Error {
			return status.Unavailable("no service is available for " + method)
		},
		// The table can hold the maximum number of requests plus the same number of Deliver
		// calls. The channel's capacity is twice that total, so that late or duplicate
		// replies do not displace valid replies.
		Replies: make(chan *nats.Msg, 4*most),
		wake:    wake,
		pending: make(map[uint64]*list.Element),
	}
}

// Send publishes o as a request and calls done once with the response or a *status.Error.
// The method parameter identifies the request in error messages. Send returns the request
// ID, or 0 if the request failed immediately.
func (r *Requests) Send(o Outgoing, method string, now time.Time, done func([]byte, error)) uint64 {
	return r.SendTo("", o, method, now, done)
}

// SendTo is like Send, but for a subject that may also be stored in a backend's JetStream
// stream. It does not mistake that stream's acknowledgement for the response.
func (r *Requests) SendTo(subject string, o Outgoing, method string, now time.Time, done func([]byte, error)) uint64 {
	id, refused := r.register(&call{
		method:    method,
		subject:   subject,
		done:      done,
		isDelayed: o.IsDelayed,
		onAbsent:  o.OnAbsent,
	}, now)
	if refused != nil {
		done(nil, refused)
		return 0
	}
	o.Requests, o.Request, o.Reply = r, id, r.Inbox+strconv.FormatUint(id, 36)
	if failed := r.publisher.Push(o); failed != nil {
		r.fail(id, failed)
		return 0
	}
	return id
}

// register adds a call to the table and returns its ID, which is never 0.
func (r *Requests) register(c *call, now time.Time) (uint64, *status.Error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed {
		return 0, status.ErrStopping
	}
	sameKind := len(r.pending) - r.deliveries
	if c.delivery {
		sameKind = r.deliveries
	}
	if sameKind >= r.max {
		r.Refused.Add(1)
		return 0, r.errFull
	}
	r.next++
	c.id, c.due = r.next, now.Add(r.timeout)
	if c.delivery {
		r.deliveries++
	}
	r.pending[c.id] = r.order.PushBack(c)
	if !r.expiring {
		r.expiring = true
		r.wake()
	}
	return c.id, nil
}

// removeByID removes a call from the table and returns it. It returns nil if the call has
// already completed.
func (r *Requests) removeByID(id uint64) *call {
	r.mu.Lock()
	defer r.mu.Unlock()
	element := r.pending[id]
	if element == nil {
		return nil
	}
	return r.remove(element)
}

// remove removes a call from the table and returns it. The caller must hold mu.
func (r *Requests) remove(element *list.Element) *call {
	c := r.order.Remove(element).(*call)
	delete(r.pending, c.id)
	if c.delivery {
		r.deliveries--
	}
	return c
}

// Cancel ends a request without calling its callback.
func (r *Requests) Cancel(id uint64) { r.removeByID(id) }

// reportAbsence calls the Outgoing.OnAbsent of an open request, and reports whether there is one.
func (r *Requests) reportAbsence(id uint64) bool {
	r.mu.Lock()
	element := r.pending[id]
	r.mu.Unlock()
	if element == nil || element.Value.(*call).onAbsent == nil {
		return false
	}
	element.Value.(*call).onAbsent()
	return true
}

// fail completes a call with an error, unless it has already completed.
func (r *Requests) fail(id uint64, why *status.Error) {
	if c := r.removeByID(id); c != nil {
		c.done(nil, why)
	}
}

// ReplyLoop passes responses to their callers. It returns when it receives a nil message.
func (r *Requests) ReplyLoop() {
	for m := range r.Replies {
		if m == nil {
			return
		}
		r.handleResponse(m)
	}
}

func (r *Requests) handleResponse(m *nats.Msg) {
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
	if r.handleStreamAck(id, m) {
		return
	}
	r.Finish(id, m)
}

// Finish completes the request with the given ID, using m as its response.
func (r *Requests) Finish(id uint64, m *nats.Msg) {
	hasNoResponder := len(m.Data) == 0 && m.Header.Get(headerStatus) == statusNoResponder
	if hasNoResponder {
		if r.reportAbsence(id) {
			return
		}
	}
	c := r.removeByID(id)
	if c == nil {
		r.Late.Add(1) // late or duplicate response
		return
	}
	if hasNoResponder {
		c.done(nil, r.NoResponders(c.method))
		return
	}
	if failure := serviceError(c.method, m); failure != nil {
		c.done(nil, failure)
		return
	}
	c.done(m.Data, nil)
}

// serviceError returns the error described by the headers of a response, or nil if the
// headers do not report an error.
func serviceError(method string, m *nats.Msg) *status.Error {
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
	failure.Temporary = failure.Code == 429 || failure.Code == status.CodeUnavailable ||
		failure.Code == status.CodeTimeout
	return failure
}

// serviceCode parses a service's error code. An invalid code is replaced with
// status.CodeService. A code below 400 is also replaced, because the client protocol does
// not treat such codes as errors.
func serviceCode(s string) uint32 {
	code, err := strconv.ParseUint(strings.TrimSpace(s), 10, 32)
	if err != nil || code < 400 {
		return status.CodeService
	}
	return uint32(code)
}

// Expire completes the requests whose deadline has passed. It returns the next deadline, if
// there is one.
func (r *Requests) Expire(now time.Time) (next time.Time, more bool) {
	for {
		c, next, more := r.popExpired(now)
		if c == nil {
			return next, more
		}
		if c.fallback != nil {
			c.done(c.fallback, nil)
			continue
		}
		r.Timeouts.Add(1)
		c.done(nil, status.TimedOut(c.method+" did not respond in time"))
	}
}

// popExpired removes and returns the oldest call if its deadline has passed. Otherwise it
// returns that deadline.
func (r *Requests) popExpired(now time.Time) (due *call, next time.Time, more bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	front := r.order.Front()
	if front == nil {
		r.expiring = false
		return nil, time.Time{}, false
	}
	c := front.Value.(*call)
	if c.due.After(now) {
		return nil, c.due, true
	}
	if isDelayed := c.isDelayed; isDelayed != nil && isDelayed() {
		c.due, c.isDelayed = now.Add(r.timeout), nil
		r.order.MoveToBack(front)
		return nil, r.order.Front().Value.(*call).due, true
	}
	return r.remove(front), time.Time{}, false
}

// Close fails all pending requests and rejects new requests.
func (r *Requests) Close() {
	r.mu.Lock()
	r.closed = true
	r.mu.Unlock()
	r.FailAll(status.ErrStopping)
}

// FailAll fails all pending requests. It is called when their responses can no longer
// arrive.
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

// InFlight returns the number of requests that are waiting for a response.
func (r *Requests) InFlight() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.pending)
}
