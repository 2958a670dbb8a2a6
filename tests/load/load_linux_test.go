//go:build slow

package load

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/streams"
	"hawser/edge/client"
	"hawser/proto/cause"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// unlimited holds the flags that disable the accept rate limit.
var unlimited = []string{"--edge.accept_rate=0", "--nats.interest_linger=0s"}

// questions repeatedly queries a node's health until stop is called. Each round sends as
// many concurrent requests as one connection allows.
type questions struct {
	t       *testing.T
	address string
	web     *http.Client
	dials   atomic.Int32
	ended   chan struct{} // closed by stop
	asking  sync.WaitGroup

	rounds  int           // owned by run until the asking group is done
	slowest time.Duration // duration of the slowest round; same owner as rounds
}

const questionsAtOnce = 1024

func askOn(t *testing.T, address string) *questions {
	transport := &http.Transport{Protocols: new(http.Protocols)}
	transport.Protocols.SetUnencryptedHTTP2(true)
	q := &questions{
		t:       t,
		address: address,
		web:     &http.Client{Transport: transport, Timeout: testkit.Patience},
		ended:   make(chan struct{}),
	}
	transport.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		q.dials.Add(1)
		return new(net.Dialer).DialContext(ctx, network, address)
	}
	q.ask() // establishes the connection
	q.asking.Go(q.run)
	return q
}

func (q *questions) run() {
	pause := time.NewTicker(time.Second) // leaves CPU time for the clients
	defer pause.Stop()
	for {
		began := time.Now()
		var round sync.WaitGroup
		for range questionsAtOnce {
			round.Go(q.ask)
		}
		round.Wait()
		q.rounds++
		q.slowest = max(q.slowest, time.Since(began))
		select {
		case <-q.ended:
			return
		case <-pause.C:
		}
	}
}

func (q *questions) ask() {
	r, err := http.NewRequest("HEALTH", "http://"+q.address+"/", nil)
	if err != nil {
		q.t.Error(err)
		return
	}
	answer, err := q.web.Do(r)
	if err != nil {
		q.t.Error(err)
		return
	}
	answer.Body.Close()
	if answer.StatusCode != http.StatusOK || answer.Header.Get("X-Health-State") != "ready" {
		q.t.Errorf("HEALTH: got %s, %v", answer.Status, answer.Header)
	}
}

// stop waits for the last round and verifies that all rounds used a single connection.
func (q *questions) stop() {
	q.t.Helper()
	close(q.ended)
	q.asking.Wait()
	q.web.CloseIdleConnections()
	if n := q.dials.Load(); n != 1 {
		q.t.Errorf("got %d connections for questions, want 1", n)
	}
	q.t.Logf("meanwhile, %d times %d questions at once on one connection, all answered within %v",
		q.rounds, questionsAtOnce, q.slowest.Round(time.Millisecond))
}

// TestTenThousand verifies that 10,000 connections on one node receive each publication
// from NATS exactly once and in order, and that they leak nothing. The node must respond to
// load balancers while the clients connect.
func TestTenThousand(t *testing.T) {
	const connections, channels, rounds = 10_000, 100, 10
	harness.NeedFiles(t, 20_000)
	asked, dataDir := harness.FreePort(t), filepath.Join(t.TempDir(), "data")
	h := harness.Start(t, harness.Setup{
		Plain:   true,
		DataDir: dataDir,
		Args:    append(slices.Clone(unlimited), "--edge.balancer_listen="+asked),
	})
	nc := harness.ConnectApp(t, h.NATS)
	harness.First(harness.ConnectRaw(t, h, "")).Goodbye() // the first connection makes one-time allocations
	awaitTrustedReplica(t, nc, "HW_hw_JOURNAL")
	testkit.Eventually(t, "the disk probe has opened its file, which stays open", func() bool {
		_, err := os.Stat(filepath.Join(dataDir, "disk.probe"))
		return err == nil
	})
	before := h.Footprint()

	balancers, began := askOn(t, asked), time.Now()
	s := harness.NewSwarm(t, h, connections, func(i int) []string {
		return []string{"all", fmt.Sprintf("room.%d", i%channels)}
	})
	t.Logf("%d connections in %v", connections, harness.Since(began))
	balancers.stop()
	if up := h.Metric("hawser_actors_connections"); up != connections {
		t.Errorf("%v connections are up, want %d", up, connections)
	}

	began = time.Now()
	harness.PublishFire(t, nc, "all", harness.Number(0))
	s.Await(connections)
	t.Logf("one publication to each in %v", harness.Since(began))

	began = time.Now()
	var want []string
	for round := range rounds {
		want = append(want, string(harness.Number(round)))
		for c := range channels {
			publish(t, nc, fmt.Sprintf("room.%d", c), harness.Number(round))
		}
	}
	s.Await(connections + connections*rounds)
	t.Logf("%d publications over %d channels, %d deliveries, in %v",
		rounds*channels, channels, connections*rounds, harness.Since(began))

	// Publish a final message on each channel. Any duplicate would arrive before that
	// message.
	harness.PublishFire(t, nc, "all", []byte(`"last"`))
	for c := range channels {
		publish(t, nc, fmt.Sprintf("room.%d", c), []byte(`"last"`))
	}
	s.Await(connections*(1+rounds) + 2*connections)
	s.Check("all", []string{string(harness.Number(0)), `"last"`})
	for c := range channels {
		s.Check(fmt.Sprintf("room.%d", c), append(want, `"last"`))
	}

	s.CloseAll(func(i int, p *harness.SwarmPeer) {
		switch i % 3 {
		case 0:
			p.SayGoodbye()
		case 1:
			p.Reset()
		}
	})
	testkit.Eventually(t, "all connections have ended", func() bool {
		return h.Metric("hawser_actors_connections") == 0
	})
	h.AwaitFootprint(before)
	h.CheckAccounts()
	all := h.Metrics()
	if opened := all["hawser_actors_opened_total"]; opened != connections+1 {
		t.Errorf("%v connections were opened, want %d", opened, connections+1)
	}
	for _, gauge := range []string{
		"hawser_edge_sockets", "hawser_actors_sessions", "hawser_actors_channels", "hawser_fabric_interests",
	} {
		if all[gauge] != 0 {
			t.Errorf("%s is %v, want 0", gauge, all[gauge])
		}
	}
}

// awaitTrustedReplica waits until a single node has judged its replica of a stream. The goroutine that does so stays,
// and can start up to a second after the node has become ready.
func awaitTrustedReplica(t *testing.T, nc *nats.Conn, stream string) {
	t.Helper()
	query, _ := json.Marshal(streams.ReplicaQuery{Stream: stream})
	testkit.Eventually(t, "the replica of "+stream+" is trusted", func() bool {
		var report streams.ReplicaReport
		response, err := nc.Request(streams.ReplicaSubject("hw", nc.ConnectedServerName()), query, time.Second)
		return err == nil && json.Unmarshal(response.Data, &report) == nil && report.Verdict == streams.Trusted
	})
}

// publish is like harness.PublishFire but does not wait for the NATS server.
func publish(t *testing.T, nc *nats.Conn, channel string, data []byte) {
	t.Helper()
	if err := nc.Publish("hw.fire.demo."+channel, data); err != nil {
		t.Fatal(err)
	}
}

// TestSlowConsumer verifies that a client that stops reading is disconnected. A thousand
// other clients must receive every publication, including some clients on the slow client's
// channel.
func TestSlowConsumer(t *testing.T) {
	const healthy, readers = 1000, 5
	h := harness.Start(t, harness.Setup{Plain: true, Args: unlimited})
	s := harness.NewSwarm(t, h, healthy, func(i int) []string {
		if i < readers {
			return []string{"news", "bulk"}
		}
		return []string{"news"}
	})
	slow, _ := harness.ConnectRaw(t, h, "")
	slow.Subscribe("bulk")
	nc := harness.ConnectApp(t, h.NATS)

	// The socket buffers must fill up before the outbox does.
	chunk := []byte(`"` + strings.Repeat("x", 60<<10) + `"`)
	var bulk, news []string
	closed := func() bool { return h.Metric(harness.ClosedBy("slow_consumer")) == 1 }
	for n := 0; !closed(); n++ {
		if n == 1000 {
			t.Fatalf("the slow client is still there after %d MiB", n*len(chunk)>>20)
		}
		harness.PublishFire(t, nc, "bulk", chunk)
		bulk = append(bulk, string(chunk))
		if n%10 == 0 {
			harness.PublishFire(t, nc, "news", harness.Number(n))
			news = append(news, string(harness.Number(n)))
		}
		s.Await(readers*len(bulk) + healthy*len(news))
	}
	t.Logf("the slow client was closed within %d messages of 60 KiB", len(bulk))
	s.Check("bulk", bulk)
	s.Check("news", news)
	if n := h.Metric(`hawser_actors_dropped_total{reason="slow_consumer"}`); n == 0 {
		t.Error("nothing was counted as dropped")
	}
	if up := h.Metric("hawser_actors_connections"); up != healthy {
		t.Errorf("%v connections are up, want the %d healthy ones", up, healthy)
	}
	if n := h.Metric(`hawser_fabric_dropped_total`); n != 0 {
		t.Errorf("the node lost %v messages from NATS, want 0", n)
	}
	h.CheckAccounts()
}

// TestHalfOpen verifies that a missing pong reveals a peer that has disappeared silently,
// for example because of a cut cable.
func TestHalfOpen(t *testing.T) {
	t.Parallel()
	// Leaves time for the healthy client on a busy machine.
	h := harness.Start(t, harness.Setup{Args: []string{"--edge.ping_interval=2s", "--edge.pong_timeout=1500ms",
		"--edge.close_timeout=200ms", "--nats.rpc_timeout=400ms"}})
	healthy := harness.SubscribeSDK(t, harness.DialSDK(t, h, client.Config{}), "news")
	dead, _ := harness.ConnectRaw(t, h, "")
	testkit.Eventually(t, "the dead peer is closed", func() bool {
		return h.Metric(harness.ClosedBy("pong_timeout")) == 1
	})
	for { // read the frames in flight: pings and the disconnect message
		r, code, err := dead.ReadSilently()
		if err != nil {
			t.Fatalf("read: %v, want a close frame", err)
		}
		isExpected := r.Disconnect != nil && r.Disconnect.Code == int(cause.PongTimeout) && r.Disconnect.Reconnect
		if r.Disconnect != nil && !isExpected {
			t.Errorf("got %s, want %d with reconnect", r.Text, cause.PongTimeout)
		}
		if code != 0 {
			if code != cause.PongTimeout {
				t.Errorf("closed with %d, want %d", code, cause.PongTimeout)
			}
			break
		}
	}
	harness.PublishFire(t, harness.ConnectApp(t, h.NATS), "news", harness.Number(1))
	healthy.Want(t, harness.Number(1))
	if up := h.Metric("hawser_actors_connections"); up != 1 {
		t.Errorf("%v connections are up, want the healthy one", up)
	}
	h.CheckAccounts()
}

// TestFlood verifies that a client that exceeds its rate limit gets an error and is
// disconnected if it continues. Another client must be unaffected.
func TestFlood(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Setup{Args: []string{"--edge.rate_messages=10", "--edge.rate_burst=20"}})
	neighbour, _ := harness.ConnectRaw(t, h, "")
	flood, _ := harness.ConnectRaw(t, h, "")
	for range 100 {
		flood.Send(`{"id":3,"ping":{}}`)
	}
	told := 0
	for {
		r, code, err := flood.Read()
		if err != nil {
			t.Fatalf("read: %v, want a close frame", err)
		}
		if r.Error != nil && r.Error.Code == 429 && r.Error.Temporary {
			told++
		}
		if code != 0 {
			flood.Conn.Close()
			if code != cause.RateLimited || told == 0 {
				t.Errorf("closed with %d after %d errors 429, want %d after some", code, told, cause.RateLimited)
			}
			break
		}
	}
	neighbour.Alive()
	testkit.Eventually(t, "the flood is accounted for", func() bool {
		return h.Metric(harness.ClosedBy("rate_limited")) == 1
	})
	h.CheckAccounts()
}
