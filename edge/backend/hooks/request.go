package hooks

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"time"

	"google.golang.org/protobuf/proto"

	appv1 "hawser/proto/app/v1"
	"hawser/proto/trace"
)

// requester identifies the user or IP address that a hook request counts against. For an
// authenticated client, the tenant and user fields are set. For the anonymous sessions of a
// tenant, only the tenant field is set. For a client that connects without a token, only
// the address field is set.
type requester struct {
	tenant, user string
	address      netip.Prefix
}

// requesterAt returns the requester for a client that connects without a token. The
// requester does not include the tenant, because such a client can claim any tenant.
func requesterAt(remote string) requester {
	address, err := netip.ParseAddr(remote)
	if withPort, portErr := netip.ParseAddrPort(remote); err != nil && portErr == nil {
		address = withPort.Addr()
	}
	address = address.Unmap()
	prefix, _ := address.Prefix(min(address.BitLen(), 64)) // a single IPv6 host can own a whole /64
	return requester{address: prefix}
}

// request holds the state of one hook request.
type request struct {
	hook      string
	message   proto.Message
	post      *Post // set by Client.Send
	trace     string
	tenant    string
	requester requester
	session   string // empty if the connection does not have a session yet
	bytes     int    // size of the encoded message
	// forwarded lists the handshake headers that are also sent as HTTP headers or gRPC
	// metadata.
	forwarded []*appv1.ConnectHook_Header
	// optional is true if the request may be approved during an outage.
	optional bool
	// fresh is true if the request must bypass the cache.
	fresh bool
	// isRaw is true for the login of a client on a raw path.
	isRaw bool
	// done is called with either the backend's approval or the error to send to the client.
	// Both arguments are nil if the request was approved automatically because the backend
	// is down.
	done func(decision, error)

	exchange exchange // progress of the request, updated by caller.call
}

// submit serves a request from the cache or schedules it to be sent to the backend. It
// calls r.done exactly once.
func (c *Client) submit(r *request) {
	if !c.addRequest() {
		r.done(nil, errStopping.clientError())
		return
	}
	r.bytes = proto.Size(r.message)
	cached, slot := c.cache.find(r, time.Now())
	if cached != nil {
		defer c.running.Done()
		c.recorder.HookCacheHit(r.hook)
		r.deliver(cached)
		return
	}
	c.scheduler.submit(r, func(release func()) {
		go func() {
			defer c.running.Done()
			defer release()
			c.send(r, slot)
		}()
	}, func(f *Failure) {
		defer c.running.Done()
		c.finishRequest(r, result{failure: f}, false, 0)
	})
}

// addRequest adds a request to c.running. It returns false if c is closed.
func (c *Client) addRequest() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.closed {
		c.running.Add(1)
	}
	return !c.closed
}

// send delivers a hook request to the backend. After a timeout, it responds to the client
// but keeps waiting for the backend. The backend is still working on the request, so the
// request must continue to count toward the concurrency limits.
func (c *Client) send(r *request, slot cacheSlot) {
	r.forwarded = c.selectForwarded(r)
	a := c.outages.begin(r)
	results := make(chan result, 1)
	go func() {
		res := c.call(r, a.maxWait)
		c.outages.end(a, res)
		results <- res
	}()
	res, ended := c.awaitResult(a, results)
	missedDeadline := res.failure != nil && errors.Is(res.failure.Err, context.DeadlineExceeded)
	if !ended || missedDeadline {
		res.failure = r.exchange.describeTimeout(c.cfg.Timeout)
	}
	took := time.Since(a.began)
	if res.failure == nil {
		res = c.validate(r, res)
	}
	if res.failure == nil {
		c.cache.store(slot, r, res.decision, time.Now())
	}
	approved := res.decision == nil && c.outages.isApproved(c.ctx, a, res.failure.Reason)
	c.finishRequest(r, res, approved, took)
	if !ended {
		<-results
	}
}

// awaitResult waits until the result arrives or the request times out. Halfway through the
// timeout, it requests a probe. The "ended" result is false if the call is still running.
func (c *Client) awaitResult(a *attempt, results <-chan result) (res result, ended bool) {
	timer := time.NewTimer(c.cfg.Timeout / 2)
	defer timer.Stop()
	for _, halfway := range []bool{true, false} {
		select {
		case res = <-results:
			return res, true
		case <-timer.C:
		}
		if halfway {
			c.outages.requestProbe(a)
			timer.Reset(c.cfg.Timeout / 2)
		}
	}
	c.outages.expire(a)
	return result{}, false
}

func (c *Client) call(r *request, timeout time.Duration) result {
	ctx, cancel := context.WithTimeout(trace.With(c.ctx, r.trace), timeout)
	defer cancel()
	return c.caller.call(ctx, r)
}

// probeHook is the hook name that probes use. Backends do not need to implement this hook,
// because any response, even a 404, shows that the backend is running. Probing a real hook
// would run code that does not expect the request.
const probeHook = "ping"

// sendProbe checks whether the backend responds at all, using a request that does not
// contain any client input. The body is a well-formed hook request, in case a single
// handler serves all hooks.
func (c *Client) sendProbe(done func(result)) {
	r := &request{
		hook:    probeHook,
		message: &appv1.SubscribeHook{Tenant: "hawser", Session: probeHook, Channel: probeHook},
	}
	c.running.Go(func() { done(c.call(r, c.cfg.Timeout)) })
}

// finishRequest records the result of a request and delivers the result to r.done.
func (c *Client) finishRequest(r *request, res result, approved bool, took time.Duration) {
	if c.ctx.Err() != nil { // a failure during shutdown is not an outage
		r.done(nil, errInterrupted)
		return
	}
	c.recordResult(r, res, approved, took)
	switch {
	case res.decision != nil:
		r.deliver(res.decision)
	case approved:
		r.done(nil, nil)
	default:
		r.done(nil, res.failure.clientError())
	}
}

func (r *request) deliver(d decision) {
	if e := d.GetError(); e != nil {
		r.done(nil, denial{e})
		return
	}
	r.done(d, nil)
}

// recordResult updates the metrics, the log and the health state with the result of a request.
func (c *Client) recordResult(r *request, res result, approved bool, took time.Duration) {
	if res.hint != "" {
		c.cfg.Log.Warn("hook request was rejected, possibly by the web framework before it reached the hook handler",
			"hook", r.hook, "hint", res.hint)
	}
	if res.failure == nil {
		outcome := Allowed
		if res.decision.GetError() != nil {
			outcome = Refused
		}
		c.recorder.HookCompleted(r.hook, outcome, took)
		c.health.recordSuccess(r.hook)
		return
	}
	c.recorder.HookCompleted(r.hook, Failed, took)
	c.recorder.HookFailed(res.failure.Reason, approved)
	if res.failure == errOwnQueueFull { // caused by one client, so the operator has nothing to fix
		return
	}
	err := &Failure{res.failure.Reason, fmt.Errorf("%s hook: %w", r.hook, res.failure.Err)}
	c.health.recordFailure(r.hook, err, time.Now())
	c.report(err)
}
