package registry

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"hawser/cluster/admin"
	"hawser/cluster/admin/api"
	"hawser/cluster/fabric"
	clusterv1 "hawser/proto/cluster/v1"
)

var _ admin.Tracer = (*Registry)(nil)

const (
	traceEventsSubject = "follow." // subject prefix for FollowNews messages; the trace ID is appended
	// Maximum number of queued batches of trace events; events in further batches are dropped and counted as omitted.
	maxQueuedBatches = 64
	traceStopTimeout = time.Second // if a node misses the stop request, its trace expires anyway
)

// NewTraceSender returns the function that a TracePublisher uses to send events over NATS.
func NewTraceSender(f *fabric.Fabric) func(id string, news *clusterv1.FollowNews) {
	return func(id string, news *clusterv1.FollowNews) {
		if data, err := proto.Marshal(news); err == nil {
			// If NATS is down, the node that requested the trace reports this node as unresponsive.
			_ = f.Tell(traceEventsSubject+id, data)
		}
	}
}

// Follow implements admin.Tracer.
func (r *Registry) Follow(ctx context.Context, q api.TraceQuery, show func(api.TraceEvent)) error {
	f := &traceRequest{
		registry: r,
		batches:  make(chan *clusterv1.FollowNews, maxQueuedBatches),
		renewed:  make(chan []api.TraceEvent, 1),
		ask: &clusterv1.FollowAsk{
			Id:      rand.Text(),
			Tenant:  q.Tenant,
			User:    q.User,
			Session: q.Session,
			Channel: q.Channel,
		},
	}
	stop, err := r.Fabric.Listen(traceEventsSubject+f.ask.GetId(), "", f.receiveBatch)
	if err != nil {
		return err
	}
	defer f.stop()
	defer stop()
	f.run(ctx, show)
	return nil
}

// traceRequest is the state of a running trace. It exists only on the node that the
// operator is connected to.
type traceRequest struct {
	registry *Registry
	ask      *clusterv1.FollowAsk
	batches  chan *clusterv1.FollowNews // trace events received from the nodes; never closed
	omitted  atomic.Uint64              // number of dropped events that have not been reported yet
	renewed  chan []api.TraceEvent      // receives the result each time the trace is renewed; capacity 1, never closed
	tasks    sync.WaitGroup             // tracks the goroutine that is renewing the trace, if any

	// The following fields are used only by the run method, except while the trace is being
	// renewed.
	nodes string // the list of participating nodes that was last shown to the operator
}

// receiveBatch queues a batch of events from a node.
func (f *traceRequest) receiveBatch(_ string, data []byte, _ func([]byte)) {
	news := new(clusterv1.FollowNews)
	if proto.Unmarshal(data, news) != nil {
		return
	}
	select {
	case f.batches <- news:
	default:
		f.omitted.Add(uint64(len(news.GetHappenings())) + news.GetOmitted())
	}
}

// run passes events to the "show" callback until ctx is done.
func (f *traceRequest) run(ctx context.Context, show func(api.TraceEvent)) {
	defer f.tasks.Wait()
	again := time.NewTicker(traceRenewInterval)
	defer again.Stop()
	f.tasks.Go(func() { f.renew(ctx) })
	for asking := true; ; {
		var events []api.TraceEvent
		select {
		case <-ctx.Done():
			return
		case events = <-f.renewed:
			asking = false
		case <-again.C:
			if !asking {
				asking = true
				f.tasks.Go(func() { f.renew(ctx) })
			}
			if n := f.omitted.Swap(0); n > 0 {
				events = append(events, omittedEvent("", n))
			}
		case news := <-f.batches:
			events = f.eventsOf(news)
		}
		for _, e := range events {
			show(e)
		}
	}
}

// renew starts or renews the trace on all nodes.
func (f *traceRequest) renew(ctx context.Context) {
	answers, silent := requestAll(ctx, f.registry, f.registry.sessionNodeIDs(), followCall, f.ask)
	var with []string
	text := ""
	for _, node := range slices.Sorted(maps.Keys(answers)) {
		if why := answers[node].GetRefused(); why != "" {
			text += fmt.Sprintf("; rejected by %s: %s", node, why)
		} else {
			with = append(with, node)
		}
	}
	if len(silent) > 0 {
		text += "; no response from " + strings.Join(silent, ", ") + ", so the trace is incomplete"
	}
	text = "on " + cmp.Or(strings.Join(with, ", "), "no node") + text
	if ctx.Err() != nil || text == f.nodes {
		f.renewed <- nil
		return
	}
	f.nodes = text
	f.renewed <- []api.TraceEvent{{Time: time.Now().UTC(), What: "following", Detail: text}}
}

// stop ends the trace on all nodes.
func (f *traceRequest) stop() {
	ctx, cancel := context.WithTimeout(context.Background(), traceStopTimeout)
	defer cancel()
	f.ask.Stop = true
	requestAll(ctx, f.registry, f.registry.sessionNodeIDs(), followCall, f.ask)
}

func (f *traceRequest) eventsOf(news *clusterv1.FollowNews) (events []api.TraceEvent) {
	for _, h := range news.GetHappenings() {
		events = append(events, api.TraceEvent{
			Time:    time.UnixMicro(h.GetTimeUs()).UTC(),
			Node:    news.GetNode(),
			What:    h.GetWhat(),
			Session: h.GetSession(),
			User:    h.GetUser(),
			Channel: h.GetChannel(),
			Seq:     h.GetSeq(),
			Reached: int(h.GetReached()),
			Missed:  int(h.GetMissed()),
			Detail:  h.GetDetail(),
		})
	}
	if news.GetOmitted() > 0 {
		events = append(events, omittedEvent(news.GetNode(), news.GetOmitted()))
	}
	return events
}

func omittedEvent(node string, n uint64) api.TraceEvent {
	return api.TraceEvent{
		Time:   time.Now().UTC(),
		Node:   node,
		What:   "omitted",
		Detail: fmt.Sprintf("%d events were dropped because they arrived too quickly", n),
	}
}
