//go:build slow

package overload

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	appv1 "hawser/proto/app/v1"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/ticks"
	"hawser/tests/testkit"
)

const (
	callTimeout = 5 * time.Second
	roomEvery   = 20 // one of this many publications goes to a room
)

var payload = fmt.Appendf(nil, `"%0170d"`, 0)

// publish makes one attempt to publish through the application API of a node.
func (l *lab) publish(node int, channel string) (*clientv1.Position, error) {
	ctx, cancel := context.WithTimeout(l.T.Context(), callTimeout)
	defer cancel()
	request := &appv1.PublishRequest{Tenant: "demo", Channel: channel, Data: payload}
	var response appv1.PublishResponse
	err := l.apis[node%len(l.apis)].Call(ctx, "publish", request, &response)
	return response.Position, err
}

func (l *lab) pickPersonalChannel(random *rand.Rand) string {
	return personalChannel(random.IntN(len(l.crowd.users)), random.IntN(l.crowd.channels))
}

// startTraffic publishes through all nodes at the given rate per second, without waiting for earlier calls. The
// returned function stops the traffic and waits for the calls in progress.
func (l *lab) startTraffic(rate int) (stop func()) {
	ctx, cancel := context.WithCancel(l.T.Context())
	random := testkit.Random(l.T)
	var calls sync.WaitGroup
	calls.Go(func() {
		for i, due := 0, time.Now(); ticks.Sleep(ctx, time.Until(due)); i++ {
			due = due.Add(time.Second / time.Duration(rate))
			channel := l.pickPersonalChannel(random)
			if random.IntN(roomEvery) == 0 {
				channel = roomOf(random.IntN(len(l.crowd.users)))
			}
			calls.Go(func() {
				if _, err := l.publish(i, channel); err != nil {
					l.events.add(unpublished, err)
				} else {
					l.events.add(published, nil)
				}
			})
		}
	})
	stop = func() {
		cancel()
		calls.Wait()
	}
	l.T.Cleanup(stop)
	return stop
}

// flood publishes on the NATS ports of all nodes at the given rate per second, and asks for no confirmations.
func (l *lab) flood(rate int, during time.Duration) {
	const interval = 100 * time.Millisecond
	var backends []*nats.Conn
	for _, n := range l.Nodes {
		backend, err := nats.Connect(n.NATS, nats.Timeout(testkit.Patience), nats.NoReconnect())
		if err != nil {
			l.T.Fatal(err)
		}
		defer backend.Close()
		backends = append(backends, backend)
	}
	random, began := testkit.Random(l.T), time.Now()
	var err error
	for due := interval; due <= during && err == nil; due += interval {
		for i := range rate / int(time.Second/interval) {
			err = cmp.Or(err, backends[i%len(backends)].Publish("hw.pub.demo."+l.pickPersonalChannel(random), payload))
		}
		ticks.Sleep(l.T.Context(), due-time.Since(began))
	}
	for _, backend := range backends {
		err = cmp.Or(err, backend.FlushTimeout(patience))
	}
	if err != nil {
		l.T.Fatalf("the connection of a backend has failed: %v", err)
	}
}
