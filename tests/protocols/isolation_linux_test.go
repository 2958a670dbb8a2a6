//go:build slow

package protocols

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"hawser/edge/client"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// startIsolable starts three nodes. The returned function cuts node-3 off from the others, but not from its clients.
func startIsolable(t *testing.T) (v *harness.Machines, cut func()) {
	t.Helper()
	if testkit.Sampled() {
		t.Skip("three processes for half a minute")
	}
	v = harness.StartMachines(t, "HAWSER_AUTH_ALLOW_ANONYMOUS=true", "HAWSER_CLUSTER_PLACEMENT=accept",
		"HAWSER_EDGE_PING_INTERVAL=1m", "HAWSER_NODE_DRAIN_TIMEOUT=2s", "HAWSER_CENTRIFUGO_TENANT=demo",
		`HAWSER_PUSHER_APPS=[{id: demo, key: key, secret: key`+pusherSecretSuffix+`}]`,
		`HAWSER_CHANNELS=[{pattern: "kept:*", subscribe: allow, publish: allow, publish_to: channel, class: history},`+
			` {pattern: news, subscribe: allow, publish: allow, publish_to: channel}]`)
	testkit.Eventually(t, "history is available", func() bool {
		return publishThrough(t, &harness.Process{Edge: v.Subnet + ".3:8080"}, "kept:ready", "")
	})
	return v, func() {
		for _, other := range []string{"1", "2"} {
			v.Run("exec", "3", "ip", "route", "add", "blackhole", v.Subnet+"."+other)
			v.Run("exec", other, "ip", "route", "add", "blackhole", v.Subnet+".3")
		}
	}
}

// TestIsolatedNodeReleasesClients cuts off a node that has no SDK client, and thus no evidence of a healthy node.
func TestIsolatedNodeReleasesClients(t *testing.T) {
	t.Parallel()
	v, cut := startIsolable(t)
	c := subscribeAll(t, v.Subnet+".3:8080")
	cut()
	began := time.Now()

	c.pusher.wantClose(4200)
	c.centrifugo.want("close 3001 shutdown")
	c.centrifugoKept.want("close 3001 shutdown")
	for _, plain := range []*harness.RawClient{c.own, c.stored} {
		for !strings.Contains(nextText(t, plain), `"disconnect":{"code":4307`) {
		}
	}
	t.Logf("all clients were closed after %.1fs; the promise is 15s", time.Since(began).Seconds())

	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet,
		"http://"+c.node.Edge+"/ws/demo?channel=news", nil)
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set("Accept", "application/x-ndjson")
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusServiceUnavailable {
		t.Errorf("a returning client got status %d, want 503", response.StatusCode)
	}
}

// TestMoveIsAGapOnlyWithoutHistory moves an SDK client twice without a disconnect: away from a node that is
// drained, and then away from a node that is cut off.
func TestMoveIsAGapOnlyWithoutHistory(t *testing.T) {
	t.Parallel()
	v, cut := startIsolable(t)
	var next, moves, gaps, disconnects atomic.Int32
	next.Store(2)
	sdk := harness.DialSDK(t, nil, client.Config{
		URL: "ws://balancer/ws/demo",
		Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return v.Dial(ctx, 0, fmt.Sprintf("%s.%d:8080", v.Subnet, next.Load()))
		},
		OnMove: func(context.Context, client.Session) { moves.Add(1) },
		OnState: func(_ context.Context, change client.StateChange) {
			if change.From == client.Connected && change.Err != nil {
				disconnects.Add(1)
			}
		},
		OnGap: func(_ context.Context, gap client.Gap) error {
			if gaps.Add(1); gap.Channel != "news" || gap.Live {
				t.Errorf("got %+v, want a gap on news when the new subscription begins", gap)
			}
			return nil
		},
	})
	harness.SubscribeSDK(t, sdk, "news")
	harness.SubscribeSDK(t, sdk, "kept:news")

	move := func(to int32, cause func(), wantGaps int32) {
		t.Helper()
		before := moves.Load()
		next.Store(to)
		cause()
		testkit.Eventually(t, "the client has moved", func() bool { return moves.Load() > before })
		if gaps.Load() != wantGaps || disconnects.Load() != 0 {
			t.Errorf("%d gaps and %d disconnects on node-%d, want %d and 0", gaps.Load(), disconnects.Load(), to, wantGaps)
		}
	}
	move(3, func() { v.Run("hawser", "node", "drain", "node-2") }, 1)
	move(1, cut, 2)
}
