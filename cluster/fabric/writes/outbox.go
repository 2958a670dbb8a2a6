package writes

import (
	"cmp"
	"sync"
	"time"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/status"
	"hawser/proto/support/fair"
)

// Limits for outboxes, most of which are relative to Config.MaxWrites and
// Config.MaxBytes. One outbox can hold MaxBytes.
const (
	outboxWindowShare = 32 // an outbox has at most 1/32 of the node's pending publications in flight
	outboxBytesShare  = 16 // and at most 1/16 of their bytes
	// Once all outboxes together hold fullOutboxes times the limit of one, each is held to
	// 1/outboxFloorShare of that limit.
	fullOutboxes, outboxFloorShare = 16, 256
	parcelBytes                    = 512             // estimated memory of a waiting publication without its data
	maxOutboxWait                  = 8 * time.Second // less than the clients' timeout
	outboxRetry                    = 20 * time.Millisecond
)

// outboxes queues the publications of each tenant separately, so that one tenant cannot fill the
// publish queue, the table of acknowledgements or a stream's input queue. It is used only if the
// cluster has registered tenants. It has no goroutine, and an empty outbox does not exist.
type outboxes struct {
	// Immutable after newOutboxes.
	window, windowBytes int
	share               fair.Share // of waiting.Capacity, in bytes

	mu          sync.Mutex
	all         map[outboxKey]*outbox
	waiting     fair.Counter[*outbox] // bytes
	overflowing fair.Counter[string]  // by tenant, the number of outboxes that have overflowed
}

// An outboxKey identifies an outbox.
type outboxKey struct {
	tenant string
	stream outboxStream
}

// An outboxStream is the part of a history.Stream that an outbox uses.
type outboxStream interface {
	HasRoom(bytes int) bool
	CheckSize(bytes int) *status.Error
	BeginWrite(bytes int)
	EndWrite(bytes int)
	AfterCheck(func(history.CheckResult, *status.Error))
}

// An outbox sends the publications of one tenant to one stream, in order. It is guarded by
// outboxes.mu.
type outbox struct {
	outboxKey
	queue                   []parcel
	inFlight, inFlightBytes int
	overflowed              bool // the outbox has refused a parcel and has not drained by an eighth since
	resumeAt                int  // the number of waiting bytes at which overflowed ends
	sending                 bool // a goroutine is in pump
	checking                bool // the queue waits for a check of the stream
	checks                  int  // checks since the last publication was sent
}

// A parcel is a publication in an outbox. Exactly one of its functions is called.
type parcel struct {
	bytes  int
	queued time.Time
	send   func(finished func()) // calls finished once, when the publication is no longer in flight
	fail   func(*status.Error)
}

func newOutboxes(writes, bytes int) *outboxes {
	return &outboxes{
		window:      max(writes/outboxWindowShare, 1),
		windowBytes: bytes / outboxBytesShare,
		share:       fair.Share{Num: 1, Den: 1, Min: bytes / outboxFloorShare, Max: bytes},
		all:         map[outboxKey]*outbox{},
		waiting:     fair.Counter[*outbox]{Capacity: fullOutboxes * bytes},
	}
}

// add queues a parcel, or returns false if its outbox is full. It does not block.
func (o *outboxes) add(key outboxKey, p parcel) bool {
	p.bytes, p.queued = p.bytes+parcelBytes, time.Now()
	o.mu.Lock()
	b := o.all[key]
	if b == nil {
		b = &outbox{outboxKey: key}
		o.all[key] = b
	} else if held := o.waiting.Held(b); !o.share.Admits(held, o.waiting.Free(), p.bytes) {
		if !b.overflowed {
			b.overflowed, b.resumeAt = true, held-held/8
			o.overflowing.Add(1, b.tenant)
		}
		o.mu.Unlock()
		return false
	}
	b.queue = append(b.queue, p)
	o.waiting.Add(p.bytes, b)
	o.pump(b)
	return true
}

// isOverflowing reports whether one of a tenant's outboxes has refused a parcel and is still
// nearly full.
func (o *outboxes) isOverflowing(tenant string) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.overflowing.Held(tenant) > 0
}

func (o *outboxes) waitingBytes() int {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.waiting.Used()
}

// hasOlder reports whether a parcel has been waiting since before the given time.
func (o *outboxes) hasOlder(t time.Time) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, b := range o.all {
		if len(b.queue) > 0 && b.queue[0].queued.Before(t) {
			return true
		}
	}
	return false
}

// pump sends what the window and the stream allow. The caller must hold mu, which pump releases.
func (o *outboxes) pump(b *outbox) {
	defer o.mu.Unlock()
	if b.sending {
		return
	}
	b.sending = true
	for len(b.queue) > 0 && !b.checking {
		p := b.queue[0]
		var next func()
		exceedsBytes := b.inFlight > 0 && b.inFlightBytes+p.bytes > o.windowBytes
		switch {
		case time.Since(p.queued) > maxOutboxWait:
			o.shift(b)
			next = func() { p.fail(status.ErrUnusable) }
		case b.inFlight >= o.window || exceedsBytes:
			b.sending = false
			return
		case !b.stream.HasRoom(p.bytes):
			next = o.awaitCheck(b)
		case b.stream.CheckSize(p.bytes) != nil: // the limit has fallen while the parcel waited
			o.shift(b)
			next = func() { p.fail(cmp.Or(b.stream.CheckSize(p.bytes), status.ErrUnusable)) }
		default:
			next = o.dispatch(b)
		}
		o.mu.Unlock()
		next()
		o.mu.Lock()
	}
	b.sending = false
	if len(b.queue)+b.inFlight == 0 && !b.checking {
		delete(o.all, b.outboxKey)
	}
}

// shift removes the first parcel. The caller must hold mu.
func (o *outboxes) shift(b *outbox) parcel {
	p := b.queue[0]
	b.queue[0], b.queue = parcel{}, b.queue[1:]
	o.waiting.Add(-p.bytes, b)
	if b.overflowed && o.waiting.Held(b) <= b.resumeAt {
		b.overflowed = false
		o.overflowing.Add(-1, b.tenant)
	}
	return p
}

// dispatch returns a function that sends the first parcel. The caller must hold mu, and must
// release it before it calls the result.
func (o *outboxes) dispatch(b *outbox) func() {
	p := o.shift(b)
	b.inFlight, b.inFlightBytes, b.checks = b.inFlight+1, b.inFlightBytes+p.bytes, 0
	b.stream.BeginWrite(p.bytes)
	return func() {
		p.send(func() {
			b.stream.EndWrite(p.bytes)
			o.mu.Lock()
			b.inFlight, b.inFlightBytes = b.inFlight-1, b.inFlightBytes-p.bytes
			o.pump(b)
		})
	}
}

// awaitCheck is like dispatch, but its result pauses the outbox until the stream has been
// checked. All waiting publications fail if the check fails.
func (o *outboxes) awaitCheck(b *outbox) func() {
	b.checking = true
	check := func() {
		b.stream.AfterCheck(func(_ history.CheckResult, err *status.Error) {
			var failed []parcel
			o.mu.Lock()
			for err != nil && len(b.queue) > 0 {
				failed = append(failed, o.shift(b))
			}
			b.checking = false
			o.pump(b)
			for _, p := range failed {
				p.fail(err)
			}
		})
	}
	b.checks++
	if b.checks > 2 { // the leader node has not acted yet
		return func() { time.AfterFunc(outboxRetry, check) } // fails immediately if the fabric has closed
	}
	return check
}
