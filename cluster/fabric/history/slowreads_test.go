package history

import (
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/streams"
)

// TestSlowReadsNeedAResponse verifies that only reads on which a server has worked count as slow.
func TestSlowReadsNeedAResponse(t *testing.T) {
	for _, c := range []struct {
		name         string
		took         time.Duration
		err          *status.Error
		lateMessages int
		want         uint64
	}{
		{"a quick response", slowReadTime - 1, nil, 0, 0},
		{"a duplicate of a quick response", 0, nil, 1, 0},
		{"a slow response", slowReadTime, nil, 0, 1},
		{"an election", time.Second, status.ErrNoStream, 0, 0},
		{"a missing server", streams.ReadTimeout, status.ErrReadTimeout, 0, 0},
		{"a response after the timeout", streams.ReadTimeout, status.ErrReadTimeout, 3, 1},
	} {
		now := time.Now()
		r := newReader(Config{Now: func() time.Time { return now }, FetchRate: 1}, nil)
		g := &get{id: 7, subject: "index", sent: now.Add(-c.took), done: func(streams.Response) {}}
		r.finishGet(g, streams.Response{Err: c.err})
		for range c.lateMessages {
			r.handleReply(&nats.Msg{Subject: "7"})
		}
		if got := r.SlowReads(); got != c.want {
			t.Errorf("%s: got %d slow reads, want %d", c.name, got, c.want)
		}
	}
}
