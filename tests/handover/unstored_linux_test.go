//go:build slow

package handover

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric"
	"hawser/edge/client"
	"hawser/proto/support/ticks"
	"hawser/tests/testkit"
)

// A flow is a series of numbered messages without history from one backend to one client.
type flow struct {
	subject string
	// send reports whether the message was confirmed. An unconfirmed message may arrive too.
	send func(data []byte) bool

	// Owned by run.
	confirmed []int
	attempts  map[int]attempt // by number

	mu       sync.Mutex
	received []int // guarded by mu
}

// An attempt records when a message was sent, and to which NATS server.
type attempt struct {
	server string
	at     time.Time
}

// mayOvertake reports whether a message may arrive before an earlier one. That is possible only just after
// the backend has reconnected to another server, because the previous server may still be passing on its
// last messages. A server that stalls for longer than the heartbeat timeout counts as failed.
func (a attempt) mayOvertake(earlier attempt) bool {
	return a.server != earlier.server && a.at.Sub(earlier.at) < fabric.DefaultCanaryTimeout
}

// flows holds the flows of all clients, by subject.
type flows struct{ all sync.Map }

type numbered struct {
	Subject string
	Number  int
}

func (fs *flows) receive(data []byte) {
	var m numbered
	_ = json.Unmarshal(data, &m) // a damaged message counts as missing
	if found, ok := fs.all.Load(m.Subject); ok {
		f := found.(*flow)
		f.mu.Lock()
		defer f.mu.Unlock()
		f.received = append(f.received, m.Number)
	}
}

// start sends publications and direct messages to a client through a NATS server, until the returned function is
// called. That function verifies that each confirmed message has arrived once and in order.
func (fs *flows) start(t *testing.T, c *client.Client, url string) (check func()) {
	backend, err := nats.Connect(url, nats.MaxReconnects(-1), nats.ReconnectWait(20*time.Millisecond),
		nats.ReconnectBufSize(-1))
	must(t, err)
	t.Cleanup(backend.Close)
	channel, direct := "fire."+c.Session().ID, "hw.session.demo."+c.Session().ID
	_, err = c.Subscribe(testkit.Context(t), channel, func(_ context.Context, p client.Publication) {
		fs.receive(p.Data)
	})
	must(t, err)
	own := []*flow{
		{subject: channel, send: func(data []byte) bool {
			before := backend.Stats().Reconnects
			return backend.Publish("hw.fire.demo."+channel, data) == nil && backend.FlushTimeout(time.Second) == nil &&
				backend.Stats().Reconnects == before
		}},
		{subject: direct, send: func(data []byte) bool {
			m, err := backend.Request(direct, data, time.Second)
			return err == nil && strings.Contains(string(m.Data), "delivered")
		}},
	}
	ctx, stop := context.WithCancel(t.Context())
	var sending sync.WaitGroup
	t.Cleanup(sending.Wait)
	for _, f := range own {
		fs.all.Store(f.subject, f)
		sending.Go(func() { f.run(ctx, backend) })
	}
	return func() {
		stop()
		sending.Wait()
		for _, f := range own {
			f.check(t)
		}
	}
}

func (f *flow) run(ctx context.Context, backend *nats.Conn) {
	f.attempts = make(map[int]attempt)
	for n := 1; ticks.Sleep(ctx, 40*time.Millisecond); n++ {
		f.attempts[n] = attempt{server: backend.ConnectedServerName(), at: time.Now()}
		if f.send(fmt.Appendf(nil, `{"subject":%q,"number":%d}`, f.subject, n)) {
			f.confirmed = append(f.confirmed, n)
		}
	}
}

func (f *flow) check(t *testing.T) {
	var missing, received []int
	testkit.Poll(func() bool {
		f.mu.Lock()
		defer f.mu.Unlock()
		received = slices.Clone(f.received)
		missing = slices.DeleteFunc(slices.Clone(f.confirmed), func(n int) bool { return slices.Contains(received, n) })
		return len(missing) == 0
	})
	if len(f.confirmed) == 0 || len(missing) > 0 {
		t.Errorf("%s: of %d confirmed messages, these are missing: %v", f.subject, len(f.confirmed), missing)
	}
	for i, n := range received {
		for _, ahead := range received[:i] {
			if ahead >= n && !f.attempts[ahead].mayOvertake(f.attempts[n]) {
				t.Errorf("%s: message %d, sent to %q, came after message %d, sent to %q",
					f.subject, n, f.attempts[n].server, ahead, f.attempts[ahead].server)
				break
			}
		}
	}
}
