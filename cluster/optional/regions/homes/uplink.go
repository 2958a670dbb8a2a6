package homes

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"net"
	"sync"
	"time"

	"hawser/cluster/fabric/status"
	"hawser/cluster/regions"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/fair"
)

const (
	dialTimeout = 5 * time.Second
	redialPause = 500 * time.Millisecond
	// callTimeout is longer than the home's own timeouts, and shorter than that of clients.
	callTimeout = 9 * time.Second
	// noticeDelay is how long a channel may be interrupted before its subscribers are notified.
	// A switch to another node of the home normally takes less time, so it causes no notice.
	noticeDelay = time.Second
)

var (
	errInterrupted = status.Unavailable("the connection to the channel's home region was lost")
	errNoResponse  = status.Unavailable("the channel's home region did not respond in time")
)

// withOutcome extends the message of a write that was interrupted or timed out, to say that the
// write may have succeeded. It returns other errors unchanged.
func withOutcome(err error, method clusterv1.HomeMethod) error {
	e, _ := errors.AsType[*status.Error](err)
	if e != errInterrupted && e != errNoResponse {
		return err
	}
	switch method {
	case methodPublishClient, methodPublishAPI, methodPublishRaw:
		return status.Unavailable(e.Message + "; the publication may or may not have been stored")
	case methodUpdate, methodDependent:
		return status.Unavailable(e.Message + "; the update may or may not have been stored")
	case methodPurge:
		return status.Unavailable(e.Message + "; the channel may or may not have been purged")
	}
	return err
}

// uplink connects this node to one home.
type uplink struct {
	// Immutable.
	service     *Service
	region      string
	unreachable error
	kick        chan struct{} // ends the pause between dials; capacity 1, never closed

	attempts uint32 // selects the node to dial; owned by run

	mu        sync.Mutex
	deferred  []func() // callbacks that unlock runs
	out       *queue   // for the current or the next stream
	lastID    uint64
	calls     map[uint64]*call
	connected bool
	down      error     // why the last dial failed; calls fail while it is not nil
	downSince time.Time // zero while connected
	outage    bool      // the home has reported unavailable streams
	cutOff    bool      // the subscribers of all of the home's channels count as cut off
	changed   bool      // the result of isCutOff has changed since the last tick

	followers  map[channelKey]*follower
	byID       map[uint64]*follower
	stale      map[*follower]bool   // followers that have a position but no subscription
	restoring  int                  // stale followers whose request is in flight
	stateBytes fair.Counter[string] // by tenant
	gaps       uint64
}

// call is a request that is waiting for its response.
type call struct {
	rule     *rule
	method   clusterv1.HomeMethod
	tenant   string
	channel  string
	deadline time.Time
	done     func(*clusterv1.HomeEvent, error) // nil after the deadline; the event is nil after an error
}

func newUplink(s *Service, region string) *uplink {
	h := fnv.New32a()
	_, _ = h.Write([]byte(s.self + "/" + s.deps.Node)) // spreads the nodes of other regions over those of the home
	return &uplink{service: s, region: region, attempts: h.Sum32(), kick: make(chan struct{}, 1), out: newQueue(), downSince: time.Now(),
		unreachable: status.Unavailable("the channel is unavailable because its home region " + region + " cannot be reached"),
		calls:       map[uint64]*call{}, followers: map[channelKey]*follower{}, byID: map[uint64]*follower{}, stale: map[*follower]bool{},
		stateBytes: fair.Counter[string]{Capacity: s.deps.MaxStateBytes}}
}

// later schedules a callback for when the caller releases mu with unlock.
func (u *uplink) later(callback func()) { u.deferred = append(u.deferred, callback) }

func (u *uplink) unlock() {
	callbacks := u.deferred
	u.deferred = nil
	u.mu.Unlock()
	for _, callback := range callbacks {
		callback()
	}
}

// run keeps a stream to the home open until ctx is done.
func (u *uplink) run(ctx context.Context) {
	defer u.reset(status.ErrStopping, status.ErrStopping)
	for ctx.Err() == nil {
		began := time.Now()
		conn, r, err := u.dialAny(ctx)
		if err != nil {
			u.reset(err, u.unreachable)
		} else {
			u.exchange(ctx, conn, r)
			u.reset(nil, errInterrupted)
		}
		select {
		case <-ctx.Done():
		case <-u.kick:
		case <-time.After(redialPause - time.Since(began)):
		}
	}
}

// dialAny tries each reachable node of the home once.
func (u *uplink) dialAny(ctx context.Context) (conn net.Conn, r *bufio.Reader, err error) {
	peer := u.service.deps.Links.Peer(u.region)
	if err = regions.ErrDown; !peer.Linked {
		err = regions.ErrNotLinked
	}
	for range peer.Nodes {
		u.attempts++
		if conn, r, err = u.dial(ctx, peer.Nodes[u.attempts%uint32(len(peer.Nodes))]); err == nil {
			break
		}
	}
	return conn, r, err
}

// dial opens a stream and waits for its first frame.
func (u *uplink) dial(ctx context.Context, node string) (net.Conn, *bufio.Reader, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	conn, err := u.service.deps.Links.Dial(ctx, regions.Address{Region: u.region, Node: node}, streamService)
	if errors.Is(err, regions.ErrNoListener) {
		err = fmt.Errorf("node %s of that region is starting or runs a release that does not support shared channels", node)
	}
	if err != nil {
		return nil, nil, err
	}
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	r, first := bufio.NewReaderSize(conn, bufferBytes), new(clusterv1.HomeEvent)
	if _, err := readFrame(r, first); err != nil || first.Kind != kindStatus {
		_ = conn.Close()
		return nil, nil, fmt.Errorf("node %s of that region is not ready", node)
	}
	u.handle(0, first)
	return conn, r, nil
}

// exchange sends the queued requests and handles the home's events until the stream ends.
func (u *uplink) exchange(ctx context.Context, conn net.Conn, r *bufio.Reader) {
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	u.mu.Lock()
	out := u.out
	u.connected, u.down, u.downSince = true, nil, time.Time{}
	u.forgetRefusals()
	u.restoreFollowers(time.Now())
	u.unlock()
	var writer sync.WaitGroup
	writer.Go(func() { writeFrames(conn, out) })
	for {
		e := new(clusterv1.HomeEvent)
		id, err := readFrame(r, e)
		if err != nil {
			break
		}
		u.handle(id, e)
	}
	out.close()
	_ = conn.Close() // interrupts the writer
	writer.Wait()
}

// reset fails the pending calls with the error why and interrupts the followers. If down is nil, new
// calls wait for the next dial. Otherwise, they fail immediately.
func (u *uplink) reset(down, why error) {
	u.mu.Lock()
	defer u.unlock()
	now := time.Now()
	for _, c := range u.calls {
		u.fail(c, why)
	}
	for _, f := range u.byID {
		if f.live {
			u.interrupt(f, now)
		}
	}
	u.out, u.calls = newQueue(), map[uint64]*call{}
	u.connected, u.down, u.downSince, u.outage = false, down, cmp.Or(u.downSince, now), false
}

func (u *uplink) fail(c *call, why error) {
	if done := c.done; done != nil {
		c.done = nil
		u.later(func() { done(nil, withOutcome(why, c.method)) })
	}
}

func (u *uplink) handle(id uint64, e *clusterv1.HomeEvent) {
	u.mu.Lock()
	defer u.unlock()
	switch c, f := u.calls[id], u.byID[id]; {
	case e.Kind == kindStatus:
		u.outage = e.Error != nil
	case e.Kind == kindResult && c != nil:
		delete(u.calls, id)
		u.out.finish(c.tenant)
		u.recordVerdict(c, e, time.Now())
		if err := cmp.Or(errorOf(e), u.service.deps.Admit(u.region, c.tenant)); err != nil {
			u.fail(c, err)
		} else if c.done != nil {
			u.later(func() { c.done(e, nil) })
		}
	case f != nil && f.live && !u.interruptIfRefused(f):
		u.applyEvent(f, e)
	}
}

// call sends a request and calls done once. The request is encoded before call returns.
func (u *uplink) call(r *rule, q *clusterv1.HomeRequest, done func(*clusterv1.HomeEvent, error)) {
	q.Generation = r.generation
	body, err := encode(q)
	if err == nil {
		u.mu.Lock()
		_, err = u.enqueue(r, q, body, done)
		u.unlock()
	}
	if err != nil {
		done(nil, err)
	}
}

// enqueue registers a call and returns its ID. If it returns an error, done is never called. The
// caller holds mu.
func (u *uplink) enqueue(r *rule, q *clusterv1.HomeRequest, body []byte, done func(*clusterv1.HomeEvent, error)) (uint64, error) {
	if u.down != nil {
		return 0, u.unreachable
	}
	if err := u.service.deps.Admit(u.region, q.Tenant); err != nil {
		return 0, err
	}
	if u.lastID++; !u.out.push(q.Tenant, frame{id: u.lastID, body: body, request: true}, normal) {
		u.service.refused.Add(1)
		return 0, errBusy
	}
	timeout := callTimeout
	if q.Method == methodPurge {
		timeout += slowTimeout
	}
	u.calls[u.lastID] = &call{rule: r, method: q.Method, tenant: q.Tenant, channel: q.Channel, deadline: time.Now().Add(timeout), done: done}
	return u.lastID, nil
}

// await is like call, but blocks until it has the response or ctx is done.
func (u *uplink) await(ctx context.Context, r *rule, q *clusterv1.HomeRequest) (e *clusterv1.HomeEvent, err error) {
	type result struct {
		event *clusterv1.HomeEvent
		err   error
	}
	results := make(chan result, 1)
	u.call(r, q, func(e *clusterv1.HomeEvent, err error) { results <- result{e, err} })
	select {
	case got := <-results:
		return got.event, got.err
	case <-ctx.Done():
		return nil, withOutcome(errNoResponse, q.Method)
	}
}

// tick handles deadlines and retries. It reports whether the result of isCutOff has changed.
func (u *uplink) tick(now time.Time) (changed bool) {
	u.mu.Lock()
	defer u.unlock()
	for _, c := range u.calls {
		if now.After(c.deadline) {
			u.fail(c, errNoResponse) // the call stays in the window until the home responds
		}
	}
	u.expireRefusals(now)
	if u.connected {
		u.restoreFollowers(now)
	}
	cutOff := u.outage || !u.connected && now.Sub(u.downSince) >= noticeDelay
	changed, u.changed, u.cutOff = u.changed || cutOff != u.cutOff, false, cutOff
	return changed
}

func (u *uplink) isCutOff(r *rule, tenant, channel string) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	f := cmp.Or(u.followers[channelKey{tenant, channel, false}], u.followers[channelKey{tenant, channel, true}])
	if f == nil || f.position == nil { // the subscription is being restored after an in-place upgrade
		return u.cutOff || r.isRefused
	}
	return u.cutOff || f.cutOff
}
