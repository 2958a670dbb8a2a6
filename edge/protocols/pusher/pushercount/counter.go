package pushercount

import (
	"context"
	"encoding/json"
	"maps"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"hawser/edge/protocols/pusher"
	"hawser/proto/support/ticks"
)

const (
	roundInterval = 500 * time.Millisecond
	maxPerRound   = 1000
	maxMarked     = 100_000
	maxRequests   = 32 // in flight; each is for another tenant
	// A channel with more than smallChannel subscribers gets one event per largeInterval at most.
	smallChannel  = 100
	largeInterval = 5 * time.Second
)

// Cluster connects a Counter to the subscribers of this node and to the other nodes.
type Cluster interface {
	// Nodes returns a fingerprint of the running nodes, which changes when a node leaves or restarts.
	Nodes() string
	// EachLocalChannel calls f for each channel that may have subscribers on this node. f must not block.
	EachLocalChannel(f func(tenant, channel string))
	// Count returns the number of subscribers that each channel has on all nodes. The other nodes
	// call Counter.Recount for those of the first "changed" channels that have subscribers there.
	Count(ctx context.Context, tenant string, channels []string, changed int) (map[string]int, error)
	// Send sends a message to the channel's Pusher clients on this node.
	Send(tenant, channel string, payload []byte)
}

// Counter sends the subscription counts of the apps that have enabled them.
type Counter struct {
	// Immutable after New.
	apps    *pusher.Apps
	cluster Cluster

	skipped atomic.Uint64

	mu     sync.Mutex
	marked map[string]*marks // guarded by mu; keyed by tenant

	// Owned by Run.
	nodes string
	due   []batch                  // taken from marked in the previous round
	quiet map[channelKey]time.Time // the time before which a large channel gets no event; concurrent reports hold mu
}

type channelKey struct{ tenant, channel string }

// marks is a queue of distinct channels.
type marks struct {
	order []string
	local map[string]bool // has a key for each element of order; true if the change occurred on this node
}

// A batch holds the channels of one request. Those that changed on this node come first.
type batch struct {
	tenant   string
	channels []string
	changed  int
}

// New returns a Counter. It sends nothing until Run is called.
func New(apps *pusher.Apps, c Cluster) *Counter {
	return &Counter{apps: apps, cluster: c, marked: make(map[string]*marks), quiet: make(map[channelKey]time.Time)}
}

// Changed records that a channel has gained or lost a subscriber on this node.
func (c *Counter) Changed(tenant, channel string) { c.mark(tenant, channel, true) }

// Recount records that a channel has gained or lost a subscriber on another node.
func (c *Counter) Recount(tenant, channel string) { c.mark(tenant, channel, false) }

// Skipped returns the number of changes that were not reported because too many were waiting.
func (c *Counter) Skipped() uint64 { return c.skipped.Load() }

func (c *Counter) mark(tenant, channel string, local bool) {
	if app := c.apps.ByTenant(tenant); app == nil || !app.SubscriptionCount {
		return
	}
	if kind := pusher.KindOf(channel); kind == pusher.Presence || kind == pusher.User {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	m := c.marked[tenant]
	if m == nil {
		m = &marks{local: make(map[string]bool)}
		c.marked[tenant] = m
	}
	wasLocal, known := m.local[channel]
	switch {
	case known:
	case len(m.order) >= maxMarked:
		c.skipped.Add(1)
		return
	default:
		m.order = append(m.order, channel)
	}
	m.local[channel] = wasLocal || local
}

// Run sends counts until ctx is done.
func (c *Counter) Run(ctx context.Context) {
	for wait := roundInterval; ticks.Sleep(ctx, wait); {
		c.runRound(ctx, time.Now())
		if wait = roundInterval; len(c.due) == 0 {
			wait = ticks.Within(wait)
		}
	}
}

// runRound reports the channels that the previous round selected. The delay ensures that a
// subscriber that was still joining at that time receives the count.
func (c *Counter) runRound(ctx context.Context, now time.Time) {
	var reports sync.WaitGroup
	slots := make(chan struct{}, maxRequests)
	for _, b := range c.due {
		slots <- struct{}{}
		reports.Go(func() {
			c.report(ctx, b, now)
			<-slots
		})
	}
	reports.Wait()
	c.markAfterNodeChange()
	maps.DeleteFunc(c.quiet, func(_ channelKey, until time.Time) bool { return !now.Before(until) })
	c.due = c.takeBatches()
}

// markAfterNodeChange marks all local channels if a node may have left with its subscribers.
func (c *Counter) markAfterNodeChange() {
	if !c.apps.HasSubscriptionCount() {
		return
	}
	before := c.nodes
	if c.nodes = c.cluster.Nodes(); c.nodes != before {
		c.cluster.EachLocalChannel(c.Recount)
	}
}

// takeBatches removes the oldest marks of each tenant.
func (c *Counter) takeBatches() (all []batch) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for tenant, m := range c.marked {
		var local, remote, postponed []string
		taken := min(len(m.order), maxPerRound)
		for _, channel := range m.order[:taken] {
			switch _, isQuiet := c.quiet[channelKey{tenant, channel}]; {
			case isQuiet:
				postponed = append(postponed, channel)
				continue
			case m.local[channel]:
				local = append(local, channel)
			default:
				remote = append(remote, channel)
			}
			delete(m.local, channel)
		}
		if m.order = append(m.order[taken:], postponed...); len(m.order) == 0 {
			delete(c.marked, tenant)
		}
		if len(local)+len(remote) > 0 {
			all = append(all, batch{tenant, append(local, remote...), len(local)})
		}
	}
	return all
}

// report sends the counts of a batch. If a node does not respond, it marks the channels again.
func (c *Counter) report(ctx context.Context, b batch, now time.Time) {
	counts, err := c.cluster.Count(ctx, b.tenant, b.channels, b.changed)
	for i, channel := range b.channels {
		switch n := counts[channel]; {
		case err != nil:
			c.mark(b.tenant, channel, i < b.changed)
		case n > 0:
			c.cluster.Send(b.tenant, channel, encodeCount(channel, n))
			if n > smallChannel {
				c.mu.Lock()
				c.quiet[channelKey{b.tenant, channel}] = now.Add(largeInterval)
				c.mu.Unlock()
			}
		}
	}
}

func encodeCount(channel string, n int) []byte {
	payload, _ := json.Marshal(struct { // cannot fail for strings
		Event   string `json:"event"`
		Channel string `json:"channel"`
		Data    string `json:"data"`
	}{"pusher_internal:subscription_count", channel, `{"subscription_count":` + strconv.Itoa(n) + "}"})
	return payload
}
