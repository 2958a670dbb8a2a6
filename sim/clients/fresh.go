package clients

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"hawser/proto/support/ticks"
	"hawser/sim/event"
)

// freshFor is how long a client stays subscribed to a fresh channel. It exceeds the 15 s after
// which package check considers a publication lost.
const freshFor = 20 * time.Second

// subscribeFresh keeps subscribing to new channels until ctx is done. Immediately after each
// reply, a client of another node publishes to the channel.
func (v *sdkClient) subscribeFresh(ctx context.Context, p *slot) {
	type held struct {
		channel string
		since   time.Time
	}
	var all []held
	random := v.cfg.newRand(freshRandStream, p.fresh<<16+p.number)
	for ticks.Sleep(ctx, time.Duration(random.ExpFloat64()/v.crowd.Fresh*float64(time.Second))) {
		for ; len(all) > 0 && time.Since(all[0].since) > freshFor; all = all[1:] {
			v.unsubscribe(ctx, all[0].channel)
		}
		partner := v.cfg.partners.choose(v, random)
		if partner == nil {
			continue
		}
		p.fresh++
		id := fmt.Sprintf("%s-fresh-%d", v.name, p.fresh)
		channel := channelPrefix(v.crowd) + "." + id
		bounded, cancel := context.WithTimeout(ctx, commandTimeout)
		err := v.subscribe(bounded, channel)
		cancel()
		if err == nil {
			partner.publishOnce(ctx, channel, id)
		}
		all = append(all, held{channel, time.Now()})
	}
}

// unsubscribe leaves a channel, or forgets it if the subscription had failed.
func (v *sdkClient) unsubscribe(ctx context.Context, channel string) {
	v.mu.Lock()
	sub := v.channels[channel].sub
	delete(v.channels, channel)
	v.mu.Unlock()
	if sub == nil {
		return
	}
	v.recordEvent(event.Event{Kind: event.Unsubscribed, Channel: v.fullName(channel)})
	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()
	_ = sub.Unsubscribe(ctx) // the SDK ends the subscription even if the node does not reply
}

// partners holds the clients that publish to each other's fresh channels. The zero value is
// empty. It is safe for concurrent use.
type partners struct {
	mu  sync.Mutex
	all []*sdkClient
}

func (p *partners) add(v *sdkClient) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.all = append(p.all, v)
}

func (p *partners) remove(v *sdkClient) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.all = slices.DeleteFunc(p.all, func(other *sdkClient) bool { return other == v })
}

// choose returns a random client of v's group that is connected to another node, or nil if there
// is none.
func (p *partners) choose(v *sdkClient, random *rand.Rand) *sdkClient {
	p.mu.Lock()
	others := slices.Clone(p.all)
	p.mu.Unlock()
	own := v.sdk.Session().Node
	others = slices.DeleteFunc(others, func(other *sdkClient) bool {
		return other.crowd != v.crowd || !other.up.Load() || other.sdk.Session().Node == own
	})
	if len(others) == 0 {
		return nil
	}
	return others[random.IntN(len(others))]
}
