package integration

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/fabrictest"
	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/natstest"
	"hawser/cluster/fabric/streams"
	clientv1 "hawser/proto/client/v1"
)

// TestShortPageReadsLittle watches the requests for the stream's messages.
func TestShortPageReadsLittle(t *testing.T) {
	const limit = 10
	cfg := fabrictest.StoredConfig(t)
	cfg.Classes = history.Classes{fabrictest.Retaining("h.>", 1000)}
	f := fabrictest.Open(t, cfg, fabrictest.NewStory(t))
	fabrictest.EventuallyStored(t, f)
	fabrictest.Say(t, f, "h.room", fabrictest.Numbers(1, 300)...)
	watcher, requests := f.Parts().Endpoint.Control.Connection, make(chan *nats.Msg, 1000)
	for _, subject := range []string{streams.TrustedReadSubject("hw", ">"), "$JS.API.DIRECT.GET.>"} {
		if _, err := watcher.ChanSubscribe(subject, requests); err != nil {
			t.Fatal(err)
		}
	}
	natstest.Flush(t, watcher)
	read := func(q *clientv1.GetHistory, first int) *clientv1.Position {
		q.Channel, q.Limit = "h.room", limit
		return wantPage(t, fabrictest.ReadPage(t, f, q), true, false, fabrictest.Numbers(first, first+limit-1)...)
	}
	second := read(&clientv1.GetHistory{Since: read(&clientv1.GetHistory{}, 1)}, 11)
	read(&clientv1.GetHistory{Before: second, Newest: true}, 10)
	natstest.Flush(t, watcher)
	requested := 0
	for len(requests) > 0 {
		var q streams.Query
		if json.Unmarshal((<-requests).Data, &q) == nil && strings.HasSuffix(q.NextFor, "h.room") {
			requested += q.Batch
		}
	}
	if requested < 3*limit || requested > 6*limit {
		t.Errorf("three pages of %d requested %d messages", limit, requested)
	}
}
