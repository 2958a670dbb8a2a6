//go:build slow

package node

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"testing"
	"time"

	"hawser/edge/client"
	"hawser/edge/node/config"
	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
)

// TestHistoryFromStreamToClient tests history end to end in one process, using embedded
// NATS, the fabric, the actors, the transport and the SDK. While messages are being
// published, the reader is moved and disconnected, and the in-memory history buffer
// overflows. The reader must receive each message once, in order, with no gap reported.
func TestHistoryFromStreamToClient(t *testing.T) {
	n := startNode(t, func(c *config.Config) {
		c.Channels = []config.ChannelRule{{
			Pattern:   ">",
			Subscribe: "allow",
			Publish:   "allow",
			PublishTo: "channel",
			Class:     config.History,
		}}
		c.Edge.HotBytes, c.Edge.HotTotalBytes = 2*config.KiB, 2*config.KiB
		c.Edge.RateMessages = 0
		c.Journal.Mode = config.JournalOff // the reader must reconnect within 15 publications
	})
	ctx := t.Context()
	var mu sync.Mutex
	var got, gaps []string
	reader := connect(t, client.Config{
		URL: n.Addrs().WebSocket("demo"),
		OnGap: func(_ context.Context, g client.Gap) error {
			mu.Lock()
			defer mu.Unlock()
			gaps = append(gaps, fmt.Sprintf("%+v", g))
			return nil
		},
	})
	if _, err := reader.Subscribe(ctx, "news", func(_ context.Context, p client.Publication) {
		mu.Lock()
		defer mu.Unlock()
		got = append(got, string(p.Data))
	}); err != nil {
		t.Fatal(err)
	}
	publisher := connect(t, client.Config{URL: n.Addrs().WebSocket("demo")})
	const publications = 200
	for i := range publications {
		if err := publisher.Publish(ctx, "news", []byte(strconv.Itoa(i))); err != nil {
			t.Fatalf("publish %d: %v", i, err)
		}
		switch i % 40 {
		case 10:
			n.eachOf(reader, func(c shifted) {
				c.Move(&clientv1.Move{Url: "ws://" + n.Addrs().Edge, WithinMs: 3000, Reason: "rebalance"})
			})
		case 25:
			n.eachOf(reader, func(c shifted) { c.Disconnect(cause.Overload, 0, "") })
		case 39: // the reader missed more publications than the in-memory buffer holds
			await(t, func() bool {
				mu.Lock()
				defer mu.Unlock()
				return len(got) > i
			})
		}
	}
	mu.Lock()
	defer mu.Unlock()
	for i, data := range got {
		if data != strconv.Itoa(i) {
			t.Fatalf("publication %d is %s", i, data)
		}
	}
	if st := reader.Stats(); len(gaps) != 0 || st.Moves == 0 || st.Attempts < 5 {
		t.Errorf("gaps %v, %+v: want none, some moves and many attempts", gaps, st)
	}
}

// shifted lists the operations that the test performs on a connection.
type shifted interface {
	Move(*clientv1.Move)
	Disconnect(code cause.Code, retryAfter time.Duration, url string)
}

// eachOf calls the do callback for each connection of the client's session.
func (n *Node) eachOf(c *client.Client, do func(shifted)) {
	for _, conn := range n.system().Snapshot() {
		if _, session, _, ok := conn.Session(); ok && session == c.Session().ID {
			do(conn)
		}
	}
}
