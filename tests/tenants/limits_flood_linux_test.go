//go:build slow

package tenants

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"hawser/cluster/admin/api"
	"hawser/proto/support/ticks"
	"hawser/sim/testbed/wsclient"
	"hawser/tests/harness"
)

// flood is the traffic of the tenant "noisy" on one node.
type flood struct {
	ctx     context.Context
	running sync.WaitGroup

	handshakes, refusedEarly, storedBytes atomic.Int64
}

// repeat calls step at the given interval until the flood ends. The interval keeps the flood from
// starving the machine, which no limit could prevent.
func (f *flood) repeat(interval time.Duration, step func()) {
	f.running.Go(func() {
		for range ticks.Each(f.ctx, interval) {
			step()
		}
	})
}

// connect opens sockets and keeps all that the node accepts. Every second socket stays silent.
func (f *flood) connect(edge string) {
	f.repeat(20*time.Millisecond, func() {
		n := f.handshakes.Add(1)
		c, err := wsclient.Dial("ws://"+edge+"/ws/noisy", limitClient)
		if err != nil {
			if strings.Contains(err.Error(), "status 429, Retry-After 5") {
				f.refusedEarly.Add(1)
			}
			return
		}
		context.AfterFunc(f.ctx, func() { c.Close() })
		if n%2 == 0 {
			c.Ask(`{"id":1,"connect":{}}`)
		}
	})
}

// sendCommands sends one frame with count commands.
func sendCommands(c *wsclient.Socket, count int, command func(i int) string) {
	var all []string
	for i := range count {
		all = append(all, fmt.Sprintf(`{"id":%d,%s}`, i+2, command(i)))
	}
	c.Send("[%s]", strings.Join(all, ",")) // a failure shows in the next read
}

// send repeatedly sends a frame of commands and reads their responses.
func (f *flood) send(c *wsclient.Socket, count int, command func(i int) string, onResponse func(string)) {
	context.AfterFunc(f.ctx, func() { c.Close() })
	f.repeat(50*time.Millisecond, func() {
		sendCommands(c, count, command)
		for range count {
			onResponse(c.NextText())
		}
	})
}

// checkFlood floods a node with one tenant's connections, publications, history reads and RPCs that
// are never answered. Each flood exceeds the node's capacity. Meanwhile, another tenant's clients
// connect, publish, read history and make RPCs without retrying, and must never be refused.
func (s limitSite) checkFlood(t *testing.T) {
	const payloadBytes, ruleBytes = 16 << 10, 1 << 20
	n := s.Nodes[0]
	limits := map[string]any{"connections": 20, "history_bytes": 128 << 10}
	s.setLimits(t, "noisy", limits)
	s.setLimits(t, "quiet", map[string]any{"connections": 20})
	backend := harness.ConnectApp(t, s.NATSURL())
	harness.SubscribeApp(t, backend, "hw.rpc.noisy.>") // never responds
	service := harness.SubscribeApp(t, backend, "hw.rpc.quiet.>")
	subscriber := mustConnectTo(t, s.Nodes[1], "quiet")
	wantParts(t, subscriber.Ask(`{"id":2,"subscribe":{"channel":"room.a"}}`), "subscribed")

	sent := 0
	useQuiet := func() {
		sent++
		c := mustConnectTo(t, n, "quiet")
		defer c.Close()
		wantParts(t, c.Ask(`{"id":2,"publish":{"channel":"room.a","data":%d}}`, sent), "published")
		wantParts(t, subscriber.NextText(), fmt.Sprintf(`"data":%d`, sent))
		got := c.Ask(`{"id":3,"history":{"channel":"room.a","limit":1000}}`)
		if strings.Count(got, `"data"`) != sent || strings.Contains(got, `"gap"`) {
			t.Fatalf("history: got %s, want all %d publications", got, sent)
		}
		c.Send(`{"id":4,"rpc":{"method":"a.b","data":1}}`)
		harness.NextMessage(t, service).Respond([]byte("2"))
		wantParts(t, c.NextText(), `"data":2`)
	}
	useQuiet() // the oldest publication in any stream that the tenants share

	ctx, stop := context.WithCancel(t.Context())
	f := &flood{ctx: ctx}
	defer f.running.Wait()
	defer stop()
	for range 5 { // together, these clients have more RPCs pending than the node has room for
		sendCommands(mustConnectTo(t, n, "noisy"), 16, func(int) string { return `"rpc":{"method":"a.b","data":1}` })
	}
	const share = 52 // the anonymous clients of a tenant get 4/5 of nats.max_requests, which is 64
	s.awaitUsage(t, n, "noisy", "its share of nats.max_requests", func(u api.TenantUsage) bool {
		return u.Refused["pending"] == 5*16-share
	})
	limits["messages_per_second"] = 50
	s.setLimits(t, "noisy", limits)
	large := strings.Repeat("x", payloadBytes)
	f.send(mustConnectTo(t, n, "noisy"), 64, func(i int) string {
		if i < 2 {
			return fmt.Sprintf(`"publish":{"channel":"room.%d","data":"%s"}`, i, large)
		}
		return `"publish":{"channel":"fire.a","data":1}`
	}, func(response string) {
		if strings.Contains(response, `"position"`) {
			f.storedBytes.Add(payloadBytes)
		}
	})
	for client := range 5 { // together, these clients have more reads pending than the node has room for
		f.send(mustConnectTo(t, n, "noisy"), 16,
			func(i int) string { return fmt.Sprintf(`"history":{"channel":"room.r%d-%d"}`, client, i) },
			func(string) {})
	}
	for range 8 {
		f.connect(n.Edge)
	}
	pace := time.NewTicker(100 * time.Millisecond) // well below the quiet tenant's own connection rate
	defer pace.Stop()
	for deadline := time.Now().Add(harness.DrainTime); sent < 10 || f.refusedEarly.Load() < 360 ||
		f.storedBytes.Load() < 2*ruleBytes; {
		if time.Now().After(deadline) {
			t.Fatalf("the flood stalled after %d handshakes, %d refusals and %d bytes",
				f.handshakes.Load(), f.refusedEarly.Load(), f.storedBytes.Load())
		}
		useQuiet()
		<-pace.C
	}
	t.Logf("%d rounds during %d handshakes and %d bytes of history", sent, f.handshakes.Load(), f.storedBytes.Load())

	s.awaitUsage(t, n, "noisy", "refusals by each limit", func(u api.TenantUsage) bool {
		return u.Connections <= 20 && u.Refused["connections"] > 0 && u.Refused["messages_per_second"] > 0 &&
			u.HistoryBytes <= 128<<10
	})
	s.awaitUsage(t, n, "quiet", "no refusal", func(u api.TenantUsage) bool { return len(u.Refused) == 0 })
	metrics := n.Metrics()
	for _, name := range []string{
		"hawser_fabric_requests_refused_total",
		"hawser_fabric_history_fetches_refused_total",
		"hawser_fabric_publishes_refused_total",
		"hawser_fabric_dropped_total",
	} {
		if got, ok := metrics[name]; !ok || got != 0 {
			t.Errorf("%s is %v (present: %t), want 0", name, got, ok)
		}
	}
}
