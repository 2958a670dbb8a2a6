package homes

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"hawser/cluster/fabric"
	"hawser/cluster/fabric/entry"
	"hawser/cluster/fabric/status"
	clientv1 "hawser/proto/client/v1"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/names"
	"hawser/proto/support/fair"
	"hawser/proto/support/ticks"
)

// Limits of a session.
const (
	maxRequests      = 8 * window // in flight, for all tenants together
	maxSubscriptions = fabric.DefaultMaxInterests
	maxPageLen       = 1000 // publications, as in a client's history request
	// slowTimeout limits a purge or a read of a state channel, like the timeout of an API call.
	slowTimeout = 30 * time.Second
)

var (
	errBusy    = status.Unavailable("the link to the channel's home region is overloaded")
	errInvalid = status.BadName(errors.New("the channel's home region does not support the request"))
)

// session serves one node of another region.
type session struct {
	// Immutable.
	service *Service
	region  string
	out     *queue
	ctx     context.Context // done when the stream has ended
	workers sync.WaitGroup

	mu            sync.Mutex
	subscriptions map[uint64]*subscription
	inFlight      fair.Counter[string] // requests, by tenant
}

// serve runs a session until its stream ends. Closing the stream makes the other node try the next
// node of this region.
func (s *Service) serve(ctx context.Context, region string, conn net.Conn) {
	if s.deps.Ready() != nil {
		return
	}
	s.sessions.Add(1)
	defer s.sessions.Add(-1)
	ctx, cancel := context.WithCancel(ctx)
	c := &session{service: s, region: region, out: newQueue(), ctx: ctx, subscriptions: map[uint64]*subscription{}}
	outage := s.deps.Outage() != nil
	c.sendStatus(outage)
	c.workers.Go(func() { writeFrames(conn, c.out) })
	c.workers.Go(func() {
		defer conn.Close()
		c.monitorHealth(outage)
	})
	for r := bufio.NewReaderSize(conn, bufferBytes); ; {
		request := new(clusterv1.HomeRequest)
		id, err := readFrame(r, request)
		if err != nil {
			break
		}
		c.handle(id, request)
	}
	cancel()
	c.out.close()
	c.mu.Lock()
	all := slices.Collect(maps.Values(c.subscriptions))
	c.mu.Unlock()
	for _, sub := range all {
		sub.end(nil)
	}
	c.workers.Wait()
}

// monitorHealth reports outages of this region's streams. It returns when the session must end.
func (c *session) monitorHealth(outage bool) {
	for range ticks.Each(c.ctx, tickInterval) {
		if c.service.deps.Ready() != nil {
			return
		}
		if now := c.service.deps.Outage() != nil; now != outage {
			outage = now
			c.sendStatus(outage)
		}
	}
}

func (c *session) sendStatus(outage bool) {
	e := &clusterv1.HomeEvent{Kind: kindStatus, NumberedUpdates: true} // release 0.7.0 requires the field
	if outage {
		e.Error = wireError(status.ErrUnusable)
	}
	c.send("", 0, e)
}

// send queues an event that carries no user data.
func (c *session) send(tenant string, id uint64, e *clusterv1.HomeEvent) {
	body, err := encode(e)
	if err != nil { // an error message can quote invalid text
		body, _ = encode(&clusterv1.HomeEvent{Kind: e.Kind, Error: wireError(errFailed)})
	}
	c.out.push(tenant, frame{id: id, body: body}, essential) // closes the stream if it fails
}

// sendResult queues the response to a request, and reports whether it was a success. A response
// with data is replaced by an error if it does not fit into the queue.
func (c *session) sendResult(tenant string, id uint64, e *clusterv1.HomeEvent, err error) bool {
	e.Kind = kindResult
	if err == nil && len(e.Publications)+len(e.Page.GetPublications())+len(e.State.GetOps()) > 0 {
		var body []byte
		body, err = encode(e)
		if err == nil {
			queued := c.out.push(tenant, frame{id: id, body: body}, bulk)
			if queued {
				return true
			}
			c.service.refused.Add(1)
			err = errBusy
		}
	}
	if err != nil {
		_, disputed := errors.AsType[disagreement](err)
		e = &clusterv1.HomeEvent{Kind: kindResult, Error: wireError(err), Disputed: disputed}
	}
	c.send(tenant, id, e)
	return err == nil
}

// disagreement is an error that is caused by different rules in the two regions.
type disagreement struct{ why *status.Error }

func disagreef(format string, args ...any) error {
	return disagreement{status.Unavailable("the channel is unavailable because " + fmt.Sprintf(format, args...))}
}

// Error implements the error interface.
func (d disagreement) Error() string { return d.why.Error() }

// Unwrap returns the error for clients.
func (d disagreement) Unwrap() error { return d.why }

// checkRequest returns an error unless this region is the home of the request's channel, in the
// generation that the sender expects, and the sender's region may use the tenant.
func (s *Service) checkRequest(region string, q *clusterv1.HomeRequest) error {
	if err := errors.Join(names.CheckTenant(q.Tenant), names.CheckChannel(q.Channel)); err != nil {
		return status.BadName(err)
	}
	switch r := s.find(q.Channel); {
	case r == nil || r.uplink != nil:
		return disagreef("the rules of region %s do not make that region its home", s.self)
	case r.generation != q.Generation:
		return disagreef("its home_generation is %d in region %s, but %d in this region",
			r.generation, s.self, q.Generation)
	case r.isDisputed(q.Channel):
		return disagreement{errDisputed}
	}
	return s.deps.Admit(region, q.Tenant)
}

// requestShare is a tenant's share of one half of maxRequests. The other half ensures that a tenant
// with few requests is not refused because of the others.
var requestShare = fair.Share{Num: 1, Den: 1, Min: window / 32, Max: window}

// countRequest adds n to the requests in flight, and reports whether they are within the limits.
func (c *session) countRequest(tenant string, n int) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	held, used := c.inFlight.Held(tenant), c.inFlight.Used()
	c.inFlight.Add(n, tenant)
	return used+n <= maxRequests && requestShare.Admits(held, maxRequests/2-used, n)
}

// respond sends the response to one request. It reports whether the response was a success.
type respond func(*clusterv1.HomeEvent, error) bool

func (c *session) handle(id uint64, q *clusterv1.HomeRequest) {
	if q.Method == methodUnsubscribe || q.Method == methodEnter || q.Method == methodLeave {
		c.mu.Lock()
		sub := c.subscriptions[id]
		c.mu.Unlock()
		if sub != nil {
			sub.handle(q)
		}
		return
	}
	tenant := q.Tenant
	done := func(e *clusterv1.HomeEvent, err error) bool {
		c.countRequest(tenant, -1)
		return c.sendResult(tenant, id, e, err)
	}
	err := c.service.checkRequest(c.region, q)
	if !c.countRequest(tenant, 1) {
		c.service.refused.Add(1)
		err = errBusy
	}
	switch {
	case err != nil:
		done(new(clusterv1.HomeEvent), err)
	case q.Method == methodSubscribe || q.Method == methodWatch:
		c.subscribe(id, q, done)
	default:
		c.call(q, done)
	}
}

// call passes a request to the fabric. Only q.Channel has been checked, so it overwrites the channel
// names in the nested messages.
func (c *session) call(q *clusterv1.HomeRequest, done respond) {
	f, states, tenant, channel := c.service.fabric, c.service.states, q.Tenant, q.Channel
	stored := func(at *clientv1.Position, err error) { done(&clusterv1.HomeEvent{Position: at}, err) }
	if q.Publication != nil {
		q.Publication.Channel = channel
	}
	isUpdate := q.Method == methodUpdate || q.Method == methodDependent
	switch {
	case q.Method == methodFetch:
		f.Fetch(tenant, channel, q.Since, func(pubs []*clientv1.Publication, recovered bool, err error) {
			done(&clusterv1.HomeEvent{Publications: pubs, Recovered: recovered}, err)
		})
	case q.Method == methodHistory && q.Query.GetLimit() >= 1 && q.Query.Limit <= maxPageLen:
		q.Query.Channel = channel
		f.History(tenant, q.Query, func(h *clientv1.History, err error) { done(&clusterv1.HomeEvent{Page: h}, err) })
	case q.Method == methodPublishClient && q.Publication != nil && c.service.find(channel).isState:
		stored(nil, disagreef("it is a state channel in region %s", c.service.self))
	case q.Method == methodPublishClient && q.Publication != nil:
		f.PublishChannel(tenant, q.Publication, stored)
	case q.Method == methodPublishAPI && q.Publication != nil && len(q.Keys) == 1:
		f.Publish(tenant, q.Keys[0], q.Publication, stored)
	case q.Method == methodPublishAfter && q.Publication != nil && len(q.Keys) == 2:
		c.startWorker(func(ctx context.Context) { stored(c.service.publishAfterOthers(ctx, q)) })
	case q.Method == methodCheckpoint:
		c.startWorker(func(ctx context.Context) {
			end, err := f.Checkpoint(ctx, tenant, channel, q.Since)
			done(&clusterv1.HomeEvent{Checkpoint: end}, err)
		})
	case q.Method == methodPublishRaw:
		raw := entry.RawPublication{Header: map[string][]string{}, Data: q.Publication.GetData()}
		for _, h := range q.Headers {
			raw.Header[string(h.Name)] = append(raw.Header[string(h.Name)], string(h.Value))
		}
		f.StoreRaw(tenant, channel, raw, func(ack []byte, err error) { done(&clusterv1.HomeEvent{Ack: ack}, err) })
	case q.Method == methodPurge:
		c.startWorker(func(ctx context.Context) { stored(nil, c.service.purgeLocally(ctx, q)) })
	case q.Method == methodSync:
		states.Sync(tenant, channel, func(err error) { stored(nil, err) })
	case isUpdate && q.Update != nil:
		q.Update.Channel = channel
		states.Update(tenant, q.Update, q.Session, q.User, q.CancelOnly, stored)
	case q.Method == methodRead:
		c.startWorker(func(ctx context.Context) {
			ops, at, err := states.Read(ctx, tenant, channel, q.Keys)
			done(&clusterv1.HomeEvent{State: &clientv1.State{Ops: ops}, Position: at}, err)
		})
	default:
		stored(nil, errInvalid)
	}
}

func (c *session) startWorker(work func(context.Context)) {
	c.service.workers.Add(1)
	c.workers.Go(func() {
		defer c.service.workers.Add(-1)
		ctx, cancel := context.WithTimeout(c.ctx, slowTimeout)
		defer cancel()
		work(ctx)
	})
}
