package hooks

import (
	"container/list"
	"context"
	"maps"
	"sync"
	"time"
)

const (
	// largeRequestBytes is the size above which a request could plausibly make the backend
	// fail.
	largeRequestBytes = 4 << 10
	// A user or IP address is considered to be flooding the backend if its recent request
	// rate exceeds floodRequests per floodTime. A request that overlaps another request
	// from the same source counts as parallelWeight requests.
	floodRequests, floodTime, parallelWeight = 50, time.Minute, 3
	// Slow responses are treated as a sign of overload if at least overloadRequests
	// requests are in flight.
	overloadRequests = 16
	// confirmedTime is how long the node considers the backend to be down after a probe
	// request has failed.
	confirmedTime = time.Minute
	// slowTime is how long a requester (a user or IP address) stays marked as slow. A
	// requester is marked if its request times out while the backend is responding to other
	// requests. If a marked requester's request later times out just as an outage begins,
	// that request is treated as a possible cause of the outage.
	slowTime = 10 * time.Minute
	// maxRecords is the maximum number of users and IP addresses that the outage detector
	// tracks.
	maxRecords = 1 << 17
)

// outageDetector decides whether a failed request is approved under Config.AllowOutage. A
// client must not be able to gain access by making its own request fail, so all of these
// conditions must hold:
//
//   - The failure reason is Unreachable, Unavailable, Timeout or Disconnected.
//   - The backend has not responded to any request since this request was sent. This
//     includes the requests that were still in flight when this request failed.
//   - If the content of the request could explain the failure, a probe has failed too.
//   - The backend is not overloaded, and the requester is not flooding it.
//   - None of the requester's requests failed as the outage began, because such a request
//     may have crashed or blocked the backend. A single small request that times out is
//     exempt from this rule.
//   - The outage did not begin with a large request from any requester, because the sender
//     of that request could return as a different user.
//   - No denial for the requester has been evicted from the cache.
type outageDetector struct {
	// Immutable after newOutageDetector.
	enabled   bool
	timeout   time.Duration
	sendProbe func(done func(result)) // does not block, and calls done later

	mu sync.Mutex // guards all other fields, and all attempts, probes and records
	// clock is a counter that orders requests and responses. respondedAt is the counter's
	// value when the latest response arrived. provenAt is the counter's value when the
	// newest request that has received a response was sent.
	clock, respondedAt, provenAt uint64
	inFlight                     list.List // holds *attempt, oldest first
	silent                       bool      // true if a request timed out and the backend has not responded since that request was sent
	probe                        *probe    // nil if no probe is in flight
	confirmed                    Reason    // why the latest probe failed; reset to "" by any response
	confirmedAt                  time.Time
	largeLostAt                  uint64 // logical time of the last failure of a large request that may have caused an outage
	overloadedUntil              time.Time
	records                      map[requester]*record
	pruneAt                      int       // expired entries are removed when the records map reaches this size
	untrackedUntil               time.Time // after the records map overflows, outages do not cause requests to be approved until this time
}

// attempt is a hook request that has been sent to the backend.
type attempt struct {
	// These fields do not change after outageDetector.begin returns.
	*request
	record          *record
	began           time.Time
	maxWait         time.Duration // how long to keep waiting for the response
	sentAt          uint64
	confirmedOutage Reason        // cause of the confirmed backend outage at the time the request was sent, or "" if there was none
	parallel        bool          // whether the same user or IP address had another request in flight
	endedCh         chan struct{} // closed by outageDetector.end

	element *list.Element
	probe   *probe // nil if no probe was requested
	expired bool
}

type probe struct {
	reason  Reason        // why the probe failed; "" while it is in flight, and Invalid if the backend responded
	endedCh chan struct{} // closed when reason is set
}

// record tracks the recent hook requests of one user or IP address.
type record struct {
	inFlight      int
	lastSentAt    uint64
	lostAt        uint64    // logical time of the last request failure that occurred outside a confirmed outage
	loadedUntil   time.Time // when the leaky bucket for flood detection will be empty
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
	// Wait beyond the timeout, because a late response shows that the backend is overloaded
	// rather than down.
	a := &attempt{request: r, record: o.recordOf(r.requester, now), began: now, maxWait: 2 * o.timeout, sentAt: o.clock, endedCh: make(chan struct{})}
	if o.silent && !now.Before(o.overloadedUntil) {
		a.maxWait = o.timeout
	}
	if now.Sub(o.confirmedAt) < confirmedTime {
		a.confirmedOutage = o.confirmed
	}
	a.parallel = a.record.inFlight > 0
	a.record.inFlight++
	a.record.lastSentAt = a.sentAt
	a.element = o.inFlight.PushBack(a)
	return a
}

// end records the result of a hook request, even if the result arrives after the timeout.
func (o *outageDetector) end(a *attempt, res result) {
	o.mu.Lock()
	defer o.mu.Unlock()
	now := time.Now()
	if res.hasBackendResponded() || a.record.isFlooding(now) { // retries during an outage must not count as the start of a flood
		a.record.addLoad(a.parallel, now)
	}
	switch {
	case res.hasBackendResponded():
		o.recordResponse(a.sentAt)
		if now.Sub(a.began) > o.timeout/2 {
			o.recordOverload(now)
		}
	case res.failure.Reason == Timeout:
		o.recordTimeout(a, now)
	case a.needsProbe(res.failure.Reason) && a.confirmedOutage != res.failure.Reason:
		o.recordLoss(a, res.failure.Reason == Disconnected)
	}
	a.record.inFlight--
	o.inFlight.Remove(a.element)
	close(a.endedCh)
}

// expire records that a hook request has timed out.
func (o *outageDetector) expire(a *attempt) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.recordTimeout(a, time.Now())
}

// needsProbe reports whether the content of the request could explain a failure with the
// given reason. Timeouts are handled separately.
func (a *attempt) needsProbe(reason Reason) bool {
	return reason == Disconnected || reason == Unavailable && a.bytes > largeRequestBytes
}

func (o *outageDetector) recordResponse(sentAt uint64) {
	o.clock++
	o.respondedAt, o.provenAt = o.clock, max(o.provenAt, sentAt)
	o.silent, o.confirmed = false, ""
}

func (o *outageDetector) recordOverload(now time.Time) {
	if o.inFlight.Len() >= overloadRequests {
		o.overloadedUntil = now.Add(4 * o.timeout)
	}
}

// recordLoss records a failed request that may have caused the backend to fail. The "first"
// parameter is true if no other request is known to have failed earlier.
func (o *outageDetector) recordLoss(a *attempt, first bool) {
	o.clock++
	a.record.lostAt = o.clock
	if first && a.bytes > largeRequestBytes {
		o.largeLostAt = o.clock
	}
}

func (o *outageDetector) recordTimeout(a *attempt, now time.Time) {
	if a.expired {
		return
	}
	a.expired = true
	if now.Before(o.overloadedUntil) { // the backend may still be busy with abandoned requests
		o.recordOverload(now)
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
	if a.confirmedOutage != Timeout && !excused && a.exchange.sent.Load() {
		o.recordLoss(a, first)
	}
}

// isSilent reports whether the probe was sent but has not received a response. The receiver
// may be nil.
func (p *probe) isSilent() bool { return p != nil && (p.reason == "" || p.reason == Timeout) }

// requestProbe attaches a probe to an attempt. It starts a new probe unless a probe is
// already in flight. It does nothing if the backend has responded to any request since the
// attempt was sent.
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
	if res.hasBackendResponded() {
		p.reason = Invalid
		o.recordResponse(sentAt)
	} else if p.reason = res.failure.Reason; o.respondedAt < sentAt {
		o.confirmed, o.confirmedAt = p.reason, time.Now()
	}
	o.probe = nil
	close(p.endedCh)
}

// isApproved reports whether a failed attempt is approved because of an outage. It may wait
// for the results of other requests, but not beyond the attempt's timeout.
func (o *outageDetector) isApproved(ctx context.Context, a *attempt, reason Reason) bool {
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

// awaitOthers waits for the requests that are currently in flight. If the failure requires
// a probe, it also waits for the probe. It returns false if the backend responds or if the
// attempt's timeout expires first.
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

// exclude prevents a user or IP address from being approved automatically during an outage,
// until the given time.
func (o *outageDetector) exclude(from requester, until time.Time) {
	o.mu.Lock()
	defer o.mu.Unlock()
	r := o.recordOf(from, time.Now())
	r.excludedUntil = laterOf(r.excludedUntil, until)
}

// recordOf returns the request history of a user or IP address, creating it if necessary.
// The history is not stored if it cannot affect a decision. If too many histories are
// stored, recordOf discards all of them. Automatic approval during outages is then
// suspended for maxCacheTime.
func (o *outageDetector) recordOf(from requester, now time.Time) *record {
	if r := o.records[from]; r != nil {
		return r
	}
	r := new(record)
	if !o.enabled || from.address.IsValid() {
		return r
	}
	if len(o.records) >= o.pruneAt {
		maps.DeleteFunc(o.records, func(_ requester, r *record) bool {
			return r.inFlight == 0 && r.lostAt <= o.provenAt && laterOf(r.loadedUntil, laterOf(r.slowUntil, r.excludedUntil)).Before(now)
		})
		o.pruneAt = max(2*len(o.records), 1024)
		if len(o.records) > maxRecords/2 {
			clear(o.records)
			o.pruneAt, o.untrackedUntil = 1024, now.Add(maxCacheTime)
		}
	}
	o.records[from] = r
	return r
}

func (r *record) addLoad(parallel bool, now time.Time) {
	cost := floodTime / floodRequests
	if parallel {
		cost *= parallelWeight
	}
	r.loadedUntil = now.Add(min(laterOf(r.loadedUntil, now).Sub(now)+cost, 2*floodTime))
}

func (r *record) isFlooding(now time.Time) bool { return r.loadedUntil.Sub(now) > floodTime }

func laterOf(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
