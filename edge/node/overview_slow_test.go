//go:build slow

package node

import (
	"context"
	"strings"
	"sync"
	"testing"

	"hawser/cluster/admin/api"
	"hawser/edge/client"
	"hawser/edge/node/config"
)

// happenings collects the events from a stream of the admin API.
type happenings struct {
	mu  sync.Mutex
	all []string
}

func (h *happenings) add(words ...string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.all = append(h.all, strings.Join(words, " "))
}

func (h *happenings) has(text string) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return strings.Contains(strings.Join(h.all, "\n")+"\n", text+"\n")
}

// TestFollowed traces a channel on a real node, publishes to the channel as an operator,
// and then queries the publication's delivery outcome.
func TestFollowed(t *testing.T) {
	n := startNode(t, func(c *config.Config) {
		c.Channels = []config.ChannelRule{
			{Pattern: "live", Subscribe: config.Allow},
			{Pattern: "news", Subscribe: config.Allow, Class: config.History},
		}
	})
	ctx, cancel := context.WithCancel(t.Context())
	var looking sync.WaitGroup
	defer looking.Wait()
	defer cancel()
	traced, watched := new(happenings), new(happenings)
	looking.Go(func() {
		err := n.registry().Follow(ctx, api.TraceQuery{Tenant: "demo", Channel: "news"},
			func(e api.TraceEvent) { traced.add(e.What, e.Channel) })
		if err != nil {
			t.Error(err)
		}
	})
	for _, channel := range []string{"news", "live"} {
		looking.Go(func() {
			err := n.registry().Watch(ctx, "demo", channel, func(m api.Message) { watched.add(channel, m.Text) })
			if err != nil {
				t.Error(err)
			}
		})
	}
	await(t, func() bool { return traced.has("following ") })
	c := connect(t, client.Config{URL: n.Addrs().WebSocket("demo")})
	if _, err := c.Subscribe(ctx, "news", func(context.Context, client.Publication) {}); err != nil {
		t.Fatal(err)
	}
	await(t, func() bool { return traced.has("subscribed news") })
	for _, channel := range []string{"live", "news"} {
		await(t, func() bool { // retry, because the watch may not have started yet
			_, err := n.registry().Publish(ctx, "demo", channel, "key", api.PublishMessage{Data: []byte(`"hello"`)})
			if err != nil {
				t.Fatal(err)
			}
			// A history channel discards a retry with the same key.
			return watched.has(channel+" hello") || channel == "news"
		})
	}
	await(t, func() bool { // JSON null must not be treated as an empty string
		_, err := n.registry().Publish(ctx, "demo", "live", "", api.PublishMessage{Data: []byte("null")})
		if err != nil {
			t.Fatal(err)
		}
		return watched.has("live null")
	})
	await(t, func() bool { return traced.has("delivered news") })
	kept, err := n.registry().Newest(ctx, "demo", "news", 10)
	if err != nil || len(kept.Messages) != 1 || kept.Messages[0].Text != "hello" {
		t.Fatalf("got %+v, %v, want the one publication", kept, err)
	}
	for _, how := range []struct {
		seq uint64
		id  string
	}{{seq: kept.Messages[0].Seq}, {id: "key"}, {id: "demo.news.key"}} {
		m, err := n.registry().Message(ctx, "demo", "news", how.seq, how.id)
		if err != nil || m.Seq != kept.Messages[0].Seq || m.Bytes != 5 || m.MessageID != "demo.news.key" ||
			m.Nodes[0].State != "delivered" || m.Nodes[0].Reached != 1 {
			t.Errorf("%+v: got %+v, %v, want that one connection got it", how, m, err)
		}
	}
	for _, channel := range []string{"news", "live"} {
		m, err := n.registry().Message(ctx, "demo", channel, 0, "other")
		if err == nil || !strings.Contains(err.Error(), "not_found") {
			t.Errorf("%s: got %+v, %v, want that it is not found", channel, m, err)
		}
	}
}
