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

// requester is the party that a request is charged to. It has one of three forms: a tenant and a
// user, only a tenant for the anonymous sessions of that tenant, or only an address.
type requester struct {
	tenant, user string
	address      netip.Prefix
}

// requesterAt returns the requester for a client that connects without a token. It has no tenant,
// because such a client can name any tenant.
func requesterAt(remote string) requester {
	address, err := netip.ParseAddr(remote)
	if withPort, portErr := netip.ParseAddrPort(remote); err != nil && portErr == nil {
		address = withPort.Addr()
	}
	address = address.Unmap()
	prefix, _ := address.Prefix(min(address.BitLen(), 64)) // one IPv6 host has a whole /64
	return requester{address: prefix}
}

// request is one call of a hook.
type request struct {
	hook      string
	message   proto.Message
	trace     string
	tenant    string
	requester requester
	session   string // "" for a connection that has no session yet
	bytes     int    // of message
	// forwarded are the headers of the handshake that are sent as real headers.
	forwarded []*appv1.ConnectHook_Header
	// optional is set if an outage may approve the request.
	optional bool
	// fresh is set if a cached decision must not be used.
	fresh bool
	// done receives an approving decision, or the error for the client. Both are nil if an
	// outage approved the request.
	done func(decision, error)

	exchange exchange // written by the caller
}

// submit calls r.done once, with a cached decision or after the application has been asked.
func (c *Client) submit(r *request) {
	if !c.enter() {
		r.done(nil, errStopping.clientError())
		return
	}
	r.bytes = proto.Size(r.message)
	cached, slot := c.cache.find(r, time.Now())
	if cached != nil {
		defer c.running.Done()
		c.recorder.Kept(r.hook)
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
		c.finish(r, result{failure: f}, false, 0)
	})
}

// enter adds a request to c.running, unless c is closed.
func (c *Client) enter() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.closed {
		c.running.Add(1)
	}
	return !c.closed
}

// send asks the application. After a timeout it responds to the client but does not return yet: the
// application is still working on the request, which therefore still counts against the limits.
func (c *Client) send(r *request, slot cacheSlot) {
	r.forwarded = c.selectForwarded(r)
	a := c.outages.begin(r)
	results := make(chan result, 1)
	go func() {
		res := c.call(r, a.patience)
		c.outages.end(a, res)
		results <- res
	}()
	res, ended := c.await(a, results)
	if !ended || res.failure != nil && errors.Is(res.failure.Err, context.DeadlineExceeded) {
		res.failure = r.exchange.describeTimeout(c.cfg.Timeout)
	}
	took := time.Since(a.began)
	if res.failure == nil {
		res = c.validate(r, res)
	}
	if res.failure == nil {
		c.cache.store(slot, r, res.decision, time.Now())
	}
	approved := res.decision == nil && c.outages.approves(c.ctx, a, res.failure.Reason)
	c.finish(r, res, approved, took)
	if !ended {
		<-results
	}
}

// await waits for the result until the timeout. ended is false if the call is still running.
func (c *Client) await(a *attempt, results <-chan result) (res result, ended bool) {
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

// probeHook is the name under which a probe is sent. Applications need not implement it, because
// any response is enough, even 404. A real hook would run code that does not expect the request.
const probeHook = "ping"

// sendProbe sends a request without input from a client, to find out whether the application
// responds at all. Its body is well-formed for handlers that serve all hooks.
func (c *Client) sendProbe(done func(result)) {
	r := &request{hook: probeHook, message: &appv1.SubscribeHook{Tenant: "hawser", Session: probeHook, Channel: probeHook}}
	c.running.Go(func() { done(c.call(r, c.cfg.Timeout)) })
}

// finish records the result of a request and passes it on.
func (c *Client) finish(r *request, res result, approved bool, took time.Duration) {
	if c.ctx.Err() != nil { // a node that stops has no outage
		r.done(nil, errStopping.clientError())
		return
	}
	c.record(r, res, approved, took)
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
		r.done(nil, refusal{e})
		return
	}
	r.done(d, nil)
}

// record updates the metrics, the log and the trouble.
func (c *Client) record(r *request, res result, approved bool, took time.Duration) {
	if res.hint != "" {
		c.cfg.Log.Warn("a hook request was rejected, possibly by the web framework before it reached the hook", "hook", r.hook, "hint", res.hint)
	}
	if res.failure == nil {
		outcome := Allowed
		if res.decision.GetError() != nil {
			outcome = Refused
		}
		c.recorder.Asked(r.hook, outcome, took)
		c.health.recordSuccess(r.hook)
		return
	}
	c.recorder.Asked(r.hook, Failed, took)
	c.recorder.HookFailed(res.failure.Reason, approved)
	if res.failure == errOwnQueueFull { // neither the application nor the node needs repair
		return
	}
	err := &Failure{res.failure.Reason, fmt.Errorf("%s hook: %w", r.hook, res.failure.Err)}
	c.health.recordFailure(r.hook, err, time.Now())
	c.report(err)
}
