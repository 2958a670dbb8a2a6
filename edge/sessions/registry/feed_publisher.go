package registry

import (
	"context"
	"fmt"
	"sync"
	"time"

	"hawser/actors/ports"
	clusterv1 "hawser/proto/cluster/v1"
)

// This file tells an operator, live, what happens on this node to a user, a session or a
// channel. While nothing is followed it costs nothing: it holds no list and has no timer.
//
// The node that the operator asks says every few seconds that it still looks. Where it does not,
// because it died or was cut off, the following ends by itself.
//
// # Goroutines
//
// Run has none of its own. Happenings come from the goroutines of actors, which only append to
// a list.
//
// # Limits and their overflows
//
//	things followed     16 at a time   a further one is refused, and the operator told
//	happenings waiting  500 of each    further ones are left out, and their number told

const (
	// Renew is how often the asking node repeats what it follows.
	Renew = 5 * time.Second

	lease      = 3 * Renew
	tellEvery  = 200 * time.Millisecond
	maxFollows = 16
	maxWaiting = 500

	mergeWithin = 64 // happenings between two shards with the same publication
)

// FeedPublisher tells other nodes what happens here. Make it with NewFeedPublisher.
type FeedPublisher struct {
	// Immutable.
	node   string
	follow func([]ports.Follow)                        // System.Follow
	send   func(id string, news *clusterv1.FollowNews) // must not block
	wake   chan struct{}                               // capacity 1; never closed

	mu  sync.Mutex
	all map[string]*followed // guarded by mu; by id
}

// followed is one thing that is followed.
type followed struct {
	target  ports.Target
	until   time.Time
	waiting []*clusterv1.Happening // at most maxWaiting
	omitted uint64
}

// NewFeedPublisher returns a teller for a node. follow sets what its actors show, and send takes what is
// told under an id.
func NewFeedPublisher(node string, follow func([]ports.Follow), send func(id string, news *clusterv1.FollowNews)) *FeedPublisher {
	return &FeedPublisher{node: node, follow: follow, send: send, wake: make(chan struct{}, 1), all: map[string]*followed{}}
}

// Take begins, continues or ends to follow something.
func (t *FeedPublisher) Take(ask *clusterv1.FollowAsk, now time.Time) *clusterv1.FollowAnswer {
	t.mu.Lock()
	defer t.mu.Unlock()
	f := t.all[ask.GetId()]
	switch {
	case ask.GetStop():
		if f != nil {
			delete(t.all, ask.GetId())
			t.show()
		}
	case f != nil:
		f.until = now.Add(lease)
	case len(t.all) >= maxFollows:
		return &clusterv1.FollowAnswer{Refused: fmt.Sprintf("%d users, sessions and channels are followed already, which is the most", maxFollows)}
	default:
		t.all[ask.GetId()] = &followed{until: now.Add(lease), target: ports.Target{Tenant: ask.GetTenant(), User: ask.GetUser(), Session: ask.GetSession(), Channel: ask.GetChannel()}}
		t.show()
		select {
		case t.wake <- struct{}{}:
		default:
		}
	}
	return new(clusterv1.FollowAnswer)
}

// show tells the actors what is followed. The caller has mu.
func (t *FeedPublisher) show() {
	var all []ports.Follow
	for _, f := range t.all {
		all = append(all, ports.Follow{Target: f.target, Take: func(h ports.Happening) { t.note(f, h) }})
	}
	t.follow(all)
}

// note keeps a happening for the next news.
func (t *FeedPublisher) note(f *followed, h ports.Happening) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if f.merge(h) {
		return
	}
	if len(f.waiting) == maxWaiting {
		f.omitted++
		return
	}
	f.waiting = append(f.waiting, &clusterv1.Happening{TimeUs: time.Now().UnixMicro(), Session: h.Session, User: h.User, Channel: h.Channel,
		What: h.What, Detail: h.Detail, Seq: h.Seq, Reached: uint32(h.Reached), Missed: uint32(h.Missed)})
}

// merge adds a delivery to that of the same publication in another shard, which came just
// before. Without history they cannot be told from those of the next publication.
func (f *followed) merge(h ports.Happening) bool {
	if h.Seq == 0 || h.Session != "" {
		return false
	}
	for i := len(f.waiting) - 1; i >= max(0, len(f.waiting)-mergeWithin); i-- {
		if last := f.waiting[i]; last.Seq == h.Seq && last.What == h.What && last.Session == "" {
			last.Reached += uint32(h.Reached)
			last.Missed += uint32(h.Missed)
			return true
		}
	}
	return false
}

// Run tells what happened until ctx ends. It sleeps while nothing is followed.
func (t *FeedPublisher) Run(ctx context.Context) {
	defer t.follow(nil)
	for {
		select {
		case <-ctx.Done():
			return
		case <-t.wake:
			t.tellAll(ctx)
		}
	}
}

// tellAll tells until nothing is followed any more.
func (t *FeedPublisher) tellAll(ctx context.Context) {
	ticker := time.NewTicker(tellEvery)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case now := <-ticker.C:
			news, left := t.take(now)
			for id, one := range news {
				t.send(id, one)
			}
			if left == 0 {
				return
			}
		}
	}
}

// take returns what is to be told, and how many things are still followed.
func (t *FeedPublisher) take(now time.Time) (news map[string]*clusterv1.FollowNews, left int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	news = map[string]*clusterv1.FollowNews{}
	ended := false
	for id, f := range t.all {
		if len(f.waiting) > 0 {
			news[id] = &clusterv1.FollowNews{Node: t.node, Happenings: f.waiting, Omitted: f.omitted}
			f.waiting, f.omitted = nil, 0
		}
		if now.After(f.until) {
			delete(t.all, id)
			ended = true
		}
	}
	if ended {
		t.show()
	}
	return news, len(t.all)
}
