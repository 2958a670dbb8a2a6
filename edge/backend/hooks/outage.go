package hooks

import (
	"container/list"
	"context"
	"maps"
	"sync"
	"time"
)

const (
	// largeRequestBytes is the size above which a request may fail because of its size.
	largeRequestBytes = 4 << 10
	// A requester is flooding if it has recently sent more than floodRequests for each floodTime.
	// A request that overlaps another request of the requester counts parallelWeight times.
	floodRequests, floodTime, parallelWeight = 50, time.Minute, 3
	// crowdRequests is the number of requests in flight at which slow responses mean overload.
	crowdRequests = 16
	// confirmedTime is how long a failed probe shows that an outage has already begun.
	confirmedTime = time.Minute
	// slowTime is how long a timeout during normal operation counts against its requester.
	slowTime = 10 * time.Minute
	// maxRecords bounds the requesters that are tracked.
	maxRecords = 1 << 17
)

// outageDetector decides whether Config.AllowOutage approves a failed request. A client must not
// gain access by making its own request fail, so all of these conditions must hold:
//
//   - The failure is Unreachable, Unavailable, Timeout or Disconnected.
//   - The application has responded to no request since this request was sent. That includes
//     the requests that were still in flight when it failed.
//   - If the content of the request could explain the failure, a probe has failed too.
//   - The application is not overloaded, and the requester is not flooding it.
//   - The requester has not lost a request as the outage began, because that request may have
//     crashed or blocked the application. A single small request that times out is excused.
//   - The outage did not begin with a large request, whose sender may come back as another user.
//   - No refusal for the requester has been evicted from the cache.
type outageDetector struct {
	// Immutable after newOutageDetector.
	enabled   bool
	timeout   time.Duration
	sendProbe func(done func(result)) // does not block, and calls done later

	mu sync.Mutex // guards all other fields, and all attempts, probes and records
	// clock orders events. respondedAt is its value at the latest response, and provenAt is its
	// value when the newest request that has a response was sent.
	clock, respondedAt, provenAt uint64
	inFlight                     list.List // of *attempt, oldest first
	silent                       bool      // a request has timed out, with no response since it was sent
	probe                        *probe    // nil if none is in flight
	confirmed                    Reason    // how the latest probe failed; "" after a response
	confirmedAt                  time.Time
	largeLostAt                  uint64 // the clock when a large request may have begun an outage
	overloadedUntil              time.Time
	records                      map[requester]*record
	pruneAt                      int       // the size of records at which expired entries are removed
	untrackedUntil               time.Time // set if records has overflowed
}

// attempt is a request that has been sent.
type attempt struct {
	// Immutable after begin.
	*request
	record   *record
	began    time.Time
	patience time.Duration // how long to listen for the response
	sentAt   uint64
	known    Reason        // the outage that was already confirmed, or ""
	parallel bool          // the requester had another request in flight
	endedCh  chan struct{} // closed by end

	element *list.Element
	probe   *probe // nil if none was requested
	expired bool
}

type probe struct {
	reason  Reason        // "" while it is in flight, and Invalid if the application responded
	endedCh chan struct{} // closed when reason is set
}

// record is the recent behaviour of a requester.
type record struct {
	inFlight      int
	lastSentAt    uint64
	lostAt        uint64    // the clock when it lost a request outside a confirmed outage
	loadedUntil   time.Time // a leaky bucket: the time at which its requests are forgotten
	slowUntil     time.Time
	excludedUntil time.Time
}

func newOutageDetector(cfg Config, sendProbe func(func(result))) *outageDetector {
	return &outageDetector{enabled: cfg.AllowOutage, timeout: cfg.Timeout, sendProbe: sendProbe, records: make(map[requester]*record)}
}

// begin registers a request that is about to be sent.
func (o *outageDetector) begin(r *request) *attempt {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.clock++
	now := time.Now()
	// A late response tells an overloaded application from a dead one.
	a := &attempt{request: r, record: o.recordOf(r.requester, now), began: now, patience: 2 * o.timeout, sentAt: o.clock, endedCh: make(chan struct{})}
	if o.silent && !now.Before(o.overloadedUntil) {
		a.patience = o.timeout
	}
	if now.Sub(o.confirmedAt) < confirmedTime {
		a.known = o.confirmed
	}
	a.parallel = a.record.inFlight > 0
	a.record.inFlight++
	a.record.lastSentAt = a.sentAt
	a.element = o.inFlight.PushBack(a)
	return a
}

// end registers the result of an attempt, even if it comes after the timeout.
func (o *outageDetector) end(a *attempt, res result) {
	o.mu.Lock()
	defer o.mu.Unlock()
	now := time.Now()
	if res.responded() || a.record.isFlooding(now) { // retries during an outage do not start a flood
		a.record.addLoad(a.parallel, now)
	}
	switch {
	case res.responded():
		o.noteResponse(a.sentAt)
		if now.Sub(a.began) > o.timeout/2 {
			o.noteOverload(now)
		}
	case res.failure.Reason == Timeout:
		o.noteTimeout(a, now)
	case a.needsProbe(res.failure.Reason) && a.known != res.failure.Reason:
		o.noteLoss(a, res.failure.Reason == Disconnected)
	}
	a.record.inFlight--
	o.inFlight.Remove(a.element)
	close(a.endedCh)
}

// expire registers that an attempt has reached the timeout.
func (o *outageDetector) expire(a *attempt) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.noteTimeout(a, time.Now())
}

// needsProbe reports whether the content of a request could explain a failure other than a timeout.
func (a *attempt) needsProbe(reason Reason) bool {
	return reason == Disconnected || reason == Unavailable && a.bytes > largeRequestBytes
}

func (o *outageDetector) noteResponse(sentAt uint64) {
	o.clock++
	o.respondedAt, o.provenAt = o.clock, max(o.provenAt, sentAt)
	o.silent, o.confirmed = false, ""
}

func (o *outageDetector) noteOverload(now time.Time) {
	if o.inFlight.Len() >= crowdRequests {
		o.overloadedUntil = now.Add(4 * o.timeout)
	}
}

// noteLoss registers a request that may have made the application fail. first is set if no other
// request is known to have failed before it.
func (o *outageDetector) noteLoss(a *attempt, first bool) {
	o.clock++
	a.record.lostAt = o.clock
	if first && a.bytes > largeRequestBytes {
		o.largeLostAt = o.clock
	}
}

func (o *outageDetector) noteTimeout(a *attempt, now time.Time) {
	if a.expired {
		return
	}
	a.expired = true
	if now.Before(o.overloadedUntil) { // the application may be busy with requests that we have abandoned
		o.noteOverload(now)
	}
	if o.respondedAt > a.sentAt {
		a.record.slowUntil = now.Add(slowTime)
		return
	}
	first := !o.silent
	o.silent = true
	if a.probe.isSilent() {
		o.confirmed, o.confirmedAt = Timeout, now
	}
	alone := !a.parallel && a.record.lastSentAt == a.sentAt
	excused := a.probe.isSilent() && alone && a.bytes <= largeRequestBytes && !now.Before(a.record.slowUntil)
	if a.known != Timeout && !excused && a.exchange.sent.Load() {
		o.noteLoss(a, first)
	}
}

// isSilent reports whether a probe was sent and nothing has come back.
func (p *probe) isSilent() bool { return p != nil && (p.reason == "" || p.reason == Timeout) }

// requestProbe gives an attempt the probe that is in flight, or a new one, unless the application
// has responded since the attempt was sent.
func (o *outageDetector) requestProbe(a *attempt) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !o.enabled || o.respondedAt > a.sentAt {
		return
	}
	if o.probe == nil {
		o.clock++
		p, sentAt := &probe{endedCh: make(chan struct{})}, o.clock
		o.probe = p
		o.sendProbe(func(res result) { o.endProbe(p, sentAt, res) })
	}
	a.probe = o.probe
}

func (o *outageDetector) endProbe(p *probe, sentAt uint64, res result) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if res.responded() {
		p.reason = Invalid
		o.noteResponse(sentAt)
	} else if p.reason = res.failure.Reason; o.respondedAt < sentAt {
		o.confirmed, o.confirmedAt = p.reason, time.Now()
	}
	o.probe = nil
	close(p.endedCh)
}

// approves reports whether an outage approves a failed attempt. It waits for the evidence that it
// needs, at most until the timeout of the attempt.
func (o *outageDetector) approves(ctx context.Context, a *attempt, reason Reason) bool {
	if !o.enabled || reason == Invalid || reason == Busy {
		return false
	}
	if a.needsProbe(reason) {
		o.requestProbe(a)
	}
	if !a.optional || reason != Timeout && !o.awaitOthers(ctx, a, reason) {
		return false
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	now, r := time.Now(), a.record
	switch {
	case o.respondedAt > a.sentAt, reason == Timeout && !a.probe.isSilent(), a.probe != nil && a.probe.reason == Busy:
		return false
	case max(r.lostAt, o.largeLostAt) > o.provenAt, now.Before(r.excludedUntil), now.Before(o.untrackedUntil), now.Before(o.overloadedUntil):
		return false
	}
	return reason == Unreachable || !r.isFlooding(now)
}

// awaitOthers waits for the requests that are in flight now, and for a probe that is needed. It
// returns false if the application responds, or if they outlast the timeout of the attempt.
func (o *outageDetector) awaitOthers(ctx context.Context, a *attempt, reason Reason) bool {
	ctx, cancel := context.WithDeadline(ctx, a.began.Add(o.timeout))
	defer cancel()
	o.mu.Lock()
	defer o.mu.Unlock()
	for failedAt := o.clock; o.respondedAt < a.sentAt; {
		var endedCh chan struct{}
		if oldest := o.inFlight.Front(); oldest != nil && oldest.Value.(*attempt).sentAt <= failedAt {
			endedCh = oldest.Value.(*attempt).endedCh
		} else if a.needsProbe(reason) && a.probe.reason == "" {
			endedCh = a.probe.endedCh
		} else {
			return true
		}
		if ctx.Err() != nil {
			return false
		}
		o.mu.Unlock()
		select {
		case <-endedCh:
		case <-ctx.Done():
		}
		o.mu.Lock()
	}
	return false
}

// exclude keeps outages from approving the requests of a requester until the given time.
func (o *outageDetector) exclude(who requester, until time.Time) {
	o.mu.Lock()
	defer o.mu.Unlock()
	r := o.recordOf(who, time.Now())
	r.excludedUntil = later(r.excludedUntil, until)
}

// recordOf returns the record of a requester. The record is temporary if it cannot affect a
// decision, or if there is no room for it.
func (o *outageDetector) recordOf(who requester, now time.Time) *record {
	if r := o.records[who]; r != nil {
		return r
	}
	r := new(record)
	if !o.enabled || who.address.IsValid() {
		return r
	}
	if len(o.records) >= o.pruneAt {
		maps.DeleteFunc(o.records, func(_ requester, r *record) bool {
			return r.inFlight == 0 && r.lostAt <= o.provenAt && later(r.loadedUntil, later(r.slowUntil, r.excludedUntil)).Before(now)
		})
		o.pruneAt = max(2*len(o.records), 1024)
		if len(o.records) > maxRecords/2 {
			clear(o.records)
			o.pruneAt, o.untrackedUntil = 1024, now.Add(maxCacheTime)
		}
	}
	o.records[who] = r
	return r
}

func (r *record) addLoad(parallel bool, now time.Time) {
	cost := floodTime / floodRequests
	if parallel {
		cost *= parallelWeight
	}
	r.loadedUntil = now.Add(min(later(r.loadedUntil, now).Sub(now)+cost, 2*floodTime))
}

func (r *record) isFlooding(now time.Time) bool { return r.loadedUntil.Sub(now) > floodTime }

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
