//go:build slow

package machines

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/edge/client"
	"hawser/sim/testbed/ledger"
)

const (
	tenant  = "acme"
	channel = "news.1" // has history in hawser-cluster.yml
	// payloadMark is part of every publication, so that a packet capture can be searched for it.
	payloadMark = "confidential-payload"
	// each is the number of clients that connect through the load balancer. The same number
	// connect directly.
	each = 6
	// interval is the time between publications. At this rate, the history holds two
	// minutes of publications, so a client that reconnects within that time loses nothing.
	interval = 500 * time.Millisecond
)

// crowd holds the clients of a scenario and the backend that publishes to them.
type crowd struct {
	clients  []*listener
	press    *press
	wantsGap bool // every client must be told of a gap
}

// listener is a client and a record of the disruptions that its user would notice.
type listener struct {
	client *client.Client
	way    string // "balancer", or "node" for a client that dials nodes directly
	since  int64  // Unix nanoseconds; earlier publications are ignored

	mu       sync.Mutex
	heard    ledger.Sequence // begins with the first publication that the client receives
	gaps     int             // number of gaps reported
	latest   time.Duration   // longest delay from the first publish attempt to delivery
	cuts     int             // number of lost connections
	why      string          // why the last connection was lost
	away     time.Duration   // longest time without a connection
	gone     time.Time       // when the current disconnection began
	degraded int             // number of degradation notices
}

// gather connects the clients and starts publishing. Everything stops when the test ends.
// Clients that dial nodes directly also get the URLs of the nodes that join later.
func (c *cluster) gather(t *testing.T, joiners ...int) *crowd {
	t.Helper()
	w := new(crowd)
	token := c.clientToken(t)
	for i := range 2 * each {
		l := &listener{way: "balancer", since: time.Now().UnixNano()}
		cfg := client.Config{URL: "wss://" + balancer + "/ws/" + tenant, TLS: c.trust(t),
			Token: func(context.Context, client.TokenReason) (string, error) { return token, nil }}
		if i >= each {
			l.way = "node"
			for j := range c.members {
				cfg.MoreURLs = append(cfg.MoreURLs, direct(c.members[(i+j)%len(c.members)].address()))
			}
			for _, n := range joiners {
				cfg.MoreURLs = append(cfg.MoreURLs, direct(fmt.Sprintf("10.0.0.%d", n)))
			}
			// Avoid waiting the default 10 s for each machine that is down.
			cfg.URL, cfg.MoreURLs, cfg.ConnectTimeout = cfg.MoreURLs[0], cfg.MoreURLs[1:], 3*time.Second
		}
		l.connect(t, cfg)
		w.clients = append(w.clients, l)
	}
	w.press = c.startPress(t)
	return w
}

func (c *cluster) clientToken(t *testing.T) string {
	t.Helper()
	return strings.TrimSpace(run(t, c.hawser, "token", "gen", "--secret-file", c.file("secrets/hmac.secret"),
		"--tenant", tenant, "--user", "ann", "--sub", ">"))
}

// connect connects and subscribes the client, which stays open until the test ends.
func (l *listener) connect(t *testing.T, cfg client.Config) {
	t.Helper()
	cfg.OnState, cfg.OnDegraded = l.changed, l.warned
	var err error
	if l.client, err = client.New(cfg); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		_ = l.client.Close(ctx) // may time out if the client's node is down
	})
	if err := l.client.Connect(bounded(t)); err != nil {
		t.Fatalf("connect to %s: %v", cfg.URL, err)
	}
	if _, err := l.client.SubscribeWith(bounded(t), client.SubscriptionConfig{
		Channel: channel,
		Handler: l.hear,
		Recover: l.missed,
	}); err != nil {
		t.Fatal(err)
	}
}

// direct returns the client URL of the node at the given address.
func direct(address string) string { return "ws://" + address + ":8080/ws/" + tenant }

func (l *listener) hear(_ context.Context, p client.Publication) {
	var n uint64
	var at int64
	_, _ = fmt.Sscan(string(p.Data), &n, &at) // press always writes this format
	if at < l.since {
		return // from the previous scenario; the node was down then and has just caught up
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.heard.Last == 0 {
		l.heard.Last = n - 1
	}
	if l.heard.Record(n) == ledger.InOrder {
		l.latest = max(l.latest, time.Since(time.Unix(0, at)))
	}
}

func (l *listener) missed(context.Context, client.Gap) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.gaps++
	return nil
}

func (l *listener) changed(_ context.Context, change client.StateChange) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case change.From == client.Connected && change.To != client.Closed:
		l.cuts++
		l.gone = time.Now()
		l.why = fmt.Sprintf("%s on %s: %v",
			l.gone.UTC().Format(time.TimeOnly+".000"), l.client.Session().Node, change.Err)
	case change.To == client.Connected && !l.gone.IsZero():
		l.away = max(l.away, time.Since(l.gone))
		l.gone = time.Time{}
	}
}

func (l *listener) warned(_ context.Context, d client.Degraded) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if d.On {
		l.degraded++
	}
}

// read returns the number of the last publication that the client received.
func (l *listener) read() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.heard.Last
}

// awaitNews waits until every client has received a publication that was made after the
// call. It returns how long that took.
func (w *crowd) awaitNews(t *testing.T) time.Duration {
	t.Helper()
	began := time.Now()
	before := w.press.printed()
	eventually(t, "publishing works", func() bool { return w.press.printed() > before })
	n := w.press.printed()
	eventually(t, "every client has the news", func() bool {
		return !slices.ContainsFunc(w.clients, func(l *listener) bool { return l.read() < n })
	})
	return time.Since(began)
}

// report ends the scenario. It verifies that all clients received every publication exactly
// once and in order, and logs the disruptions that they saw.
func (w *crowd) report(t *testing.T) {
	t.Helper()
	w.press.stop()
	n := w.press.printed()
	eventually(t, "every client has the last publication", func() bool {
		return !slices.ContainsFunc(w.clients, func(l *listener) bool { return l.read() < n })
	})
	for _, way := range []string{"balancer", "node"} {
		cut, degraded, away, latest := 0, 0, time.Duration(0), time.Duration(0)
		if !slices.ContainsFunc(w.clients, func(l *listener) bool { return l.way == way }) {
			continue
		}
		for i, l := range w.clients {
			if l.way != way {
				continue
			}
			l.mu.Lock()
			lost, doubled, isTold := l.heard.Skipped(), l.heard.Late+l.heard.Twice, l.gaps > 0
			if lost > 0 && !isTold || doubled > 0 || isTold != w.wantsGap {
				t.Errorf("client %d: %d publications lost, %d doubled, told of %d gaps; want a gap: %v",
					i, lost, doubled, l.gaps, w.wantsGap)
			}
			if l.cuts > 0 {
				cut++
				t.Logf("client %d was cut at %s", i, l.why)
			}
			if l.degraded > 0 {
				degraded++
			}
			away, latest = max(away, l.away), max(latest, l.latest)
			l.mu.Unlock()
		}
		t.Logf("by %-8s %d of %d clients lost their connection, for %v at most; %d were told degraded; "+
			"the latest publication came after %v", way+":", cut, each,
			away.Round(10*time.Millisecond), degraded, latest.Round(10*time.Millisecond))
	}
	t.Logf("application: %d publications, each acknowledged within %v", n, w.press.longest().Round(10*time.Millisecond))
}

// cut returns the number of clients that have lost a connection.
func (w *crowd) cut() (n int) {
	for _, l := range w.clients {
		l.mu.Lock()
		if l.cuts > 0 {
			n++
		}
		l.mu.Unlock()
	}
	return n
}

// press is a backend that publishes consecutive numbers. It retries each number until it is
// acknowledged.
type press struct {
	cancel context.CancelFunc
	done   chan struct{}

	mu     sync.Mutex
	number uint64
	waited time.Duration
}

func (c *cluster) startPress(t *testing.T) *press {
	t.Helper()
	// Use the recommended short PingInterval, so that the client leaves a hung server
	// quickly.
	nc, err := nats.Connect(c.urls("tls://", ":4222"), nats.RootCAs(c.file("pki/ca.crt")),
		nats.UserInfo("hawser", c.secret(t, "nats")), nats.RetryOnFailedConnect(true), nats.MaxReconnects(-1),
		nats.ReconnectWait(100*time.Millisecond), nats.PingInterval(time.Second), nats.Timeout(time.Second))
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	p := &press{cancel: cancel, done: make(chan struct{})}
	go p.run(ctx, t, nc) // the stop method waits for this goroutine
	t.Cleanup(func() { p.stop(); nc.Close() })
	return p
}

func (p *press) run(ctx context.Context, t *testing.T, nc *nats.Conn) {
	defer close(p.done)
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	id := rand.Text() // the JetStream stream retains the message IDs of earlier scenarios
	for n := uint64(1); ; n++ {
		began := time.Now()
		m := nats.NewMsg("hw.pub." + tenant + "." + channel)
		m.Header.Set(nats.MsgIdHdr, fmt.Sprintf("%s/%d", id, n)) // lets JetStream discard duplicates
		m.Data = fmt.Appendf(nil, "%d %d %s", n, began.UnixNano(), payloadMark)
		for !store(t, nc, m) {
			if ctx.Err() != nil {
				return
			}
			<-ticker.C
		}
		p.mu.Lock()
		p.number, p.waited = n, max(p.waited, time.Since(began))
		p.mu.Unlock()
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
	}
}

// store makes one attempt to publish m and reports whether JetStream stored it. An error
// response also has a "seq" field, with the value 0.
func store(t *testing.T, nc *nats.Conn, m *nats.Msg) bool {
	answer, err := nc.RequestMsg(m, time.Second)
	if err != nil {
		return false
	}
	var ack nats.PubAck
	if json.Unmarshal(answer.Data, &ack) != nil || ack.Sequence == 0 {
		t.Logf("publication %s was refused: %s", m.Data, answer.Data)
		return false
	}
	return true
}

func (p *press) stop() {
	p.cancel()
	<-p.done
}

func (p *press) printed() uint64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.number
}

// longest returns the longest time that a publication waited for its acknowledgment.
func (p *press) longest() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.waited
}
