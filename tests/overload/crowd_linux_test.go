//go:build slow

package overload

import (
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"hawser/edge/auth"
	"hawser/edge/client"
	"hawser/tests/harness"
)

const roomSize = 20

// The kinds of events that a test counts.
const (
	closed      = "established client closed"
	gap         = "gap in the history"
	degraded    = "degraded notice"
	moved       = "client moved"
	dialed      = "dial"
	delivered   = "publication with history delivered"
	published   = "publication confirmed"
	unpublished = "publication failed"
)

// events counts events by their kind and cause. It is safe for concurrent use.
type events struct {
	mu     sync.Mutex
	counts map[string]int
}

var numbers = regexp.MustCompile(`[0-9][0-9.:]{4,}`)

// add counts an event. Causes that differ only in addresses or other long numbers count as one.
func (e *events) add(kind string, cause any) {
	if cause != nil {
		kind += ": " + numbers.ReplaceAllString(fmt.Sprint(cause), "#")
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.counts[kind]++
}

func (e *events) all() map[string]int {
	e.mu.Lock()
	defer e.mu.Unlock()
	return maps.Clone(e.counts)
}

func (e *events) count(kind string) (sum int) {
	for name, n := range e.all() {
		if strings.HasPrefix(name, kind) {
			sum += n
		}
	}
	return sum
}

// crowd is a group of SDK clients. Each has a token, a room without history, and personal channels with history.
type crowd struct {
	// Immutable after connect.
	cluster  *harness.Cluster
	tls      *tls.Config
	events   *events
	users    []*user
	channels int // personal channels per user

	established atomic.Int64 // the users that have all their subscriptions
	balancer    sync.RWMutex // locked while the load balancer restarts
}

// user is one client of a crowd.
type user struct {
	crowd    *crowd
	channels []string

	mu      sync.Mutex
	missing map[string]bool // guarded by mu; the channels that are not subscribed now
	sockets []*net.TCPConn  // guarded by mu; includes closed sockets
}

func personalChannel(user, number int) string { return fmt.Sprintf("user.%d-%d", user, number) }

func roomOf(user int) string { return fmt.Sprintf("fire.room.%d", user/roomSize) }

// connect connects and subscribes the users, a few at a time.
func (c *crowd) connect(count int) {
	t := c.cluster.T
	var clients []*client.Client
	for i := range count {
		u := &user{crowd: c, channels: []string{roomOf(i)}, missing: map[string]bool{}}
		for number := range c.channels {
			u.channels = append(u.channels, personalChannel(i, number))
		}
		u.forgetSubscriptions()
		token, err := auth.Mint(auth.MintOptions{
			Tenant:    "demo",
			User:      fmt.Sprint("u", i),
			Subscribe: u.channels,
			Secret:    harness.Secret,
			TTL:       time.Hour,
		})
		if err != nil {
			t.Fatal(err)
		}
		c.users, clients = append(c.users, u), append(clients, harness.NewSDK(t, nil, u.config(token)))
	}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	harness.InParallel(t, count, 48, func(i int) error { return c.users[i].subscribe(ctx, clients[i]) })
}

func (c *crowd) isComplete() bool { return int(c.established.Load()) == len(c.users) }

// resetSockets resets all sockets, as a restart of the load balancer does. No client can connect in the meantime.
func (c *crowd) resetSockets() {
	c.balancer.Lock()
	defer c.balancer.Unlock()
	var closing sync.WaitGroup
	defer closing.Wait()
	for _, u := range c.users {
		u.forgetSubscriptions()
		u.mu.Lock()
		for _, s := range u.sockets {
			closing.Go(func() { _, _ = s.SetLinger(0), s.Close() }) // both fail if the socket is already closed
		}
		u.mu.Unlock()
	}
}

func (u *user) config(token string) client.Config {
	events := u.crowd.events
	return client.Config{
		URL:    "wss://" + harness.FrontAddress + "/ws/demo",
		TLS:    u.crowd.tls,
		Token:  harness.TokenFunc(token),
		Dial:   u.dial,
		Logger: slog.New(slog.DiscardHandler),
		OnState: func(_ context.Context, change client.StateChange) {
			if change.From == client.Connected && u.forgetSubscriptions() {
				events.add(closed, change.Err)
			}
		},
		OnResubscribed: func(_ context.Context, r client.Resubscribed) { u.recordSubscription(r.Channel) },
		OnMove:         func(context.Context, client.Session) { events.add(moved, nil) },
		OnGap: func(_ context.Context, g client.Gap) error {
			if g.Channel != u.channels[0] {
				events.add(gap, nil)
			}
			return nil
		},
		OnDegraded: func(_ context.Context, d client.Degraded) {
			if d.On {
				events.add(degraded, d.Reason)
			}
		},
	}
}

func (u *user) dial(ctx context.Context, network, address string) (net.Conn, error) {
	u.crowd.balancer.RLock()
	defer u.crowd.balancer.RUnlock()
	u.crowd.events.add(dialed, nil)
	conn, err := u.crowd.cluster.Front.Dial(ctx, network, address)
	if err == nil {
		u.mu.Lock()
		defer u.mu.Unlock()
		u.sockets = append(u.sockets, conn.(*net.TCPConn))
	}
	return conn, err
}

func (u *user) subscribe(ctx context.Context, c *client.Client) error {
	if err := c.Connect(ctx); err != nil {
		return err
	}
	for i, channel := range u.channels {
		_, err := c.Subscribe(ctx, channel, func(context.Context, client.Publication) {
			if i > 0 {
				u.crowd.events.add(delivered, nil)
			}
		})
		if err != nil {
			return fmt.Errorf("subscribe to %s: %w", channel, err)
		}
		u.recordSubscription(channel)
	}
	return nil
}

func (u *user) recordSubscription(channel string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.missing[channel] && len(u.missing) == 1 {
		u.crowd.established.Add(1)
	}
	delete(u.missing, channel)
}

// forgetSubscriptions records the end of a connection, and reports whether the user had all subscriptions.
func (u *user) forgetSubscriptions() (wasEstablished bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if wasEstablished = len(u.missing) == 0 && len(u.sockets) > 0; wasEstablished {
		u.crowd.established.Add(-1)
	}
	for _, channel := range u.channels {
		u.missing[channel] = true
	}
	return wasEstablished
}
