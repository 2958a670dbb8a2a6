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
	followTopic = ".follow"   // a FollowAsk, answered with a FollowAnswer
	newsSubject = "follow."   // FollowNews, with the id of the ask
	maxNews     = 64          // that wait for the one that looks; what is in further ones is left out, and counted
	unfollowing = time.Second // for the nodes to hear that it is over; else they find out by themselves
)

// TellNews returns what a follow.Teller sends its news by.
func TellNews(f *fabric.Fabric) func(id string, news *clusterv1.FollowNews) {
	return func(id string, news *clusterv1.FollowNews) {
		if data, err := proto.Marshal(news); err == nil {
			_ = f.Tell(newsSubject+id, data) // without NATS the one that looks learns that this node does not answer
		}
	}
}

// Follow implements admin.Tracer.
func (r *Registry) Follow(ctx context.Context, q api.TraceQuery, show func(api.TraceEvent)) error {
	f := &following{registry: r, news: make(chan *clusterv1.FollowNews, maxNews), asked: make(chan []api.TraceEvent, 1),
		ask: &clusterv1.FollowAsk{Id: rand.Text(), Tenant: q.Tenant, User: q.User, Session: q.Session, Channel: q.Channel}}
	stop, err := r.Fabric.Listen(newsSubject+f.ask.GetId(), "", f.hear)
	if err != nil {
		return err
	}
	defer f.end()
	defer stop()
	f.run(ctx, show)
	return nil
}

// following is one look of an operator.
type following struct {
	registry *Registry
	ask      *clusterv1.FollowAsk
	news     chan *clusterv1.FollowNews // never closed
	omitted  atomic.Uint64              // happenings that were left out, and not told yet
	asked    chan []api.TraceEvent      // of capacity 1: what is to be told of the nodes; never closed
	tasks    sync.WaitGroup             // the ask under way, at most one

	// Owned by run, and by the ask while one is under way.
	nodes string // that follow, as last told
}

// hear takes the news of a node.
func (f *following) hear(_ string, data []byte, _ func([]byte)) {
	news, err := decode[*clusterv1.FollowNews](data)
	if err != nil {
		return
	}
	select {
	case f.news <- news:
	default:
		f.omitted.Add(uint64(len(news.GetHappenings())) + news.GetOmitted())
	}
}

// run shows what happens until ctx ends.
func (f *following) run(ctx context.Context, show func(api.TraceEvent)) {
	defer f.tasks.Wait()
	again := time.NewTicker(Renew)
	defer again.Stop()
	f.tasks.Go(func() { f.askNodes(ctx) })
	for asking := true; ; {
		var events []api.TraceEvent
		select {
		case <-ctx.Done():
			return
		case events = <-f.asked:
			asking = false
		case <-again.C:
			if !asking {
				asking = true
				f.tasks.Go(func() { f.askNodes(ctx) })
			}
			if n := f.omitted.Swap(0); n > 0 {
				events = append(events, omittedEvent("", n))
			}
		case news := <-f.news:
			events = f.eventsOf(news)
		}
		for _, e := range events {
			show(e)
		}
	}
}

// askNodes has all nodes follow, or go on with it.
func (f *following) askNodes(ctx context.Context) {
	answers, silent := askAll(ctx, f.registry, f.registry.nodes(), followTopic, f.ask, decode[*clusterv1.FollowAnswer])
	var with []string
	text := ""
	for _, node := range slices.Sorted(maps.Keys(answers)) {
		if why := answers[node].GetRefused(); why != "" {
			text += fmt.Sprintf("; %s refuses: %s", node, why)
		} else {
			with = append(with, node)
		}
	}
	if len(silent) > 0 {
		text += "; no answer from " + strings.Join(silent, ", ") + ": what happens there is missing"
	}
	text = "on " + cmp.Or(strings.Join(with, ", "), "no node") + text
	if ctx.Err() != nil || text == f.nodes {
		f.asked <- nil
		return
	}
	f.nodes = text
	f.asked <- []api.TraceEvent{{Time: time.Now().UTC(), What: "following", Detail: text}}
}

// end tells the nodes that it is over.
func (f *following) end() {
	ctx, cancel := context.WithTimeout(context.Background(), unfollowing)
	defer cancel()
	f.ask.Stop = true
	askAll(ctx, f.registry, f.registry.nodes(), followTopic, f.ask, decode[*clusterv1.FollowAnswer])
}

func (f *following) eventsOf(news *clusterv1.FollowNews) (events []api.TraceEvent) {
	for _, h := range news.GetHappenings() {
		events = append(events, api.TraceEvent{Time: time.UnixMicro(h.GetTimeUs()).UTC(), Node: news.GetNode(), What: h.GetWhat(), Session: h.GetSession(), User: h.GetUser(),
			Channel: h.GetChannel(), Seq: h.GetSeq(), Reached: int(h.GetReached()), Missed: int(h.GetMissed()), Detail: h.GetDetail()})
	}
	if news.GetOmitted() > 0 {
		events = append(events, omittedEvent(news.GetNode(), news.GetOmitted()))
	}
	return events
}

func omittedEvent(node string, n uint64) api.TraceEvent {
	return api.TraceEvent{Time: time.Now().UTC(), Node: node, What: "omitted", Detail: fmt.Sprintf("%d more events than can be shown", n)}
}
