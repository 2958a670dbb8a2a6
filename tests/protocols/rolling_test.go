//go:build slow

package protocols

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"hawser/edge/node/config"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

const (
	rollingClients = 300 // for each protocol
	rollingRoom    = 10  // members of a presence channel
	rollingSecret  = "the-secret-of-both-protocols-in-this-test"

	rollingPatience = 4 * testkit.Patience
)

// rollingConfig keeps the default drain rate. All clients share one process, which can stall on a
// busy machine, so the timeouts are long.
const rollingConfig = `
auth: {resume_secret: "` + harness.Secret + `"}
node: {drain_timeout: 2m}
edge: {accept_rate: 0, header_timeout: 1m, connect_timeout: 5m, ping_interval: 60s, pong_timeout: 59s}
centrifugo: {tenant: demo, token_secret: ` + rollingSecret + `, api_key: ` + serverAPIKey + `}
pusher: {apps: [{id: demo, key: key, secret: ` + rollingSecret + `}]}
channels:
  - {pattern: "kept:*", subscribe: allow, class: history, history_messages: 10000}
  - {pattern: "room:*", subscribe: allow, presence: true}
`

// TestRollingRestart restarts three nodes one at a time under steady traffic. Centrifugo clients
// must receive every publication once and in order, Pusher clients must all return, the closes
// must be spread over time, and no member may be missing from a presence channel. The grace
// period outlasts the test, so that the lists must contain every closed session.
func TestRollingRestart(t *testing.T) {
	requireNode(t)
	t.Parallel()
	harness.NeedFiles(t, 4096)
	c := harness.StartCluster(t, harness.ClusterSetup{
		Nodes:  3,
		Config: rollingConfig,
		Args:   []string{"--edge.presence_grace=1h"},
	})
	front := startBalancer(t, c)
	clients := startRollingClients(t, front, rollingClients, time.Hour)
	clients.awaitReady(0)
	awaitRooms(t, front, rollingClients, 0)
	feed := startFeed(t, front)

	closed := 0
	for i, n := range c.Nodes {
		hosted, log, began := countSessions(t, c)[i], n.Log, time.Now()
		c.Restart(n)
		checkDrainTime(t, n.ID, hosted, log)
		c.AwaitRing()
		clients.awaitReady(closed + hosted)
		publishUntilStored(t.Context(), front, "feed", i+1)
		published := int(feed.published.Load())
		r := clients.await("all clients receive new publications", func(r rollingReport) bool {
			return r.Pusher.LeastReceived == i+1 && r.Centrifugo.LeastReceived > published
		})
		checkCloses(t, n.ID, hosted, began, r.Closes[closed:])
		closed += hosted
		awaitRooms(t, front, rollingClients, closed)
	}

	feed.stop()
	published := int(feed.published.Load())
	r := clients.await("Centrifugo clients receive the last publication", func(r rollingReport) bool {
		return r.Centrifugo.LeastReceived == published
	})
	if r.Centrifugo.LeastCloses == 0 || r.Pusher.LeastCloses == 0 || r.Recoveries < rollingClients {
		t.Errorf("every client must reconnect, and every Centrifugo client must recover: %v", r)
	}
	t.Logf("%d publications; %v", published, r)
}

// TestRollingRestartWithDefaultGrace verifies that a user who returns within the default grace
// period never appears to leave, and that the closed sessions leave after that period.
func TestRollingRestartWithDefaultGrace(t *testing.T) {
	requireNode(t)
	t.Parallel()
	const count = 3 * rollingRoom
	c := harness.StartCluster(t, harness.ClusterSetup{Nodes: 3, Config: rollingConfig})
	front := startBalancer(t, c)
	clients := startRollingClients(t, front, count, config.Default().Edge.PresenceGrace)
	clients.awaitReady(0)
	awaitRooms(t, front, count, 0)
	for _, n := range c.Nodes {
		c.Restart(n)
		c.AwaitRing()
		clients.awaitReady(0)
	}
	awaitRooms(t, front, count, 0)
	r := clients.await("closed sessions leave", func(r rollingReport) bool { return r.Expired > 0 })
	if r.Centrifugo.LeastCloses == 0 || r.Pusher.LeastCloses == 0 {
		t.Errorf("every client must reconnect: %v", r)
	}
	t.Logf("%d of %d Pusher clients may have returned too late; %v", r.Late, count, r)
}

// countSessions waits until the cluster has one session for each client, and returns the number of
// sessions on each node.
func countSessions(t *testing.T, c *harness.Cluster) []int {
	t.Helper()
	counts := make([]int, len(c.Nodes))
	if !testkit.PollFor(rollingPatience, func() bool {
		total := 0
		for i, n := range c.Nodes {
			counts[i] = int(n.Metric("hawser_actors_sessions"))
			total += counts[i]
		}
		return total == 2*rollingClients
	}) {
		t.Fatalf("the nodes have %v sessions, want %d in total", counts, 2*rollingClients)
	}
	return counts
}

// checkDrainTime checks that a node did not close its connections much faster than the default
// rate of 50 per second. It complements checkCloses, because on a busy machine the clients notice
// even immediate closes late.
func checkDrainTime(t *testing.T, node string, hosted int, log *harness.Log) {
	t.Helper()
	timeOf := func(message string) time.Time {
		at, err := time.Parse(time.RFC3339Nano, fmt.Sprint(log.Find(message)["time"]))
		if err != nil {
			t.Fatalf("%s did not log %q: %v", node, message, err)
		}
		return at
	}
	took, least := timeOf("drained").Sub(timeOf("draining")), time.Duration(hosted)*15*time.Millisecond
	if took < least {
		t.Errorf("%s closed %d connections in %v, want at least %v", node, hosted, took, least)
	}
}

// checkCloses checks the times, in Unix milliseconds, at which clients noticed that a restart had
// closed their connections. A busy machine can only delay them, so it cannot fail the check.
func checkCloses(t *testing.T, node string, hosted int, began time.Time, closes []int64) {
	t.Helper()
	if len(closes) != hosted || hosted == 0 {
		t.Fatalf("the restart of %s closed %d connections, but the node had %d", node, len(closes), hosted)
	}
	t.Logf("%s closed %d connections in %d ms", node, hosted, closes[hosted-1]-closes[0])
	// At the default rate of 50 per second, the first half of the closes takes 10 ms per connection.
	half, least := time.UnixMilli(closes[hosted/2]).Sub(began), time.Duration(hosted)*5*time.Millisecond
	if half < least {
		t.Errorf("%s closed half of its %d connections within %v, want at least %v", node, hosted, half, least)
	}
}

// awaitRooms waits until every presence channel lists all of its users, and the channels together list
// every current and every closed session. The closed sessions are in their grace period, so they
// are listed only if each new owner of a channel has learned about them.
func awaitRooms(t *testing.T, front string, clients, closed int) {
	t.Helper()
	rooms := 2 * clients / rollingRoom
	batch := batchOf(rooms, func(i int) string {
		return fmt.Sprintf(`{"presence_stats":{"channel":"%s%d"}}`, []string{"room:", "presence-room-"}[i%2], i/2)
	})
	stats := regexp.MustCompile(fmt.Sprintf(`{"num_clients":(\d+),"num_users":%d}`, rollingRoom))
	var response string
	var sessions int
	if !testkit.PollFor(rollingPatience, func() bool {
		_, response = serverAPI{t, front}.post("/api/batch", batch)
		complete := stats.FindAllStringSubmatch(response, -1)
		sessions = 0
		for _, room := range complete {
			n, _ := strconv.Atoi(room[1]) // the pattern matches only digits
			sessions += n
		}
		return len(complete) == rooms && sessions == 2*clients+closed
	}) {
		t.Fatalf("want %d users in each room and %d sessions in total, got %d in %s",
			rollingRoom, 2*clients+closed, sessions, response)
	}
}

// rollingReport is the output of js/rolling.js.
type rollingReport struct {
	Problems                   []string
	Closes                     []int64
	Recoveries, LongestStallMs int
	Expired, Late              int
	Centrifugo, Pusher         struct{ Ready, LeastReceived, LeastCloses int }
}

func (r rollingReport) String() string {
	return fmt.Sprintf(
		"Centrifugo %+v, Pusher %+v, %d closes, %d recoveries; the clients' process stalled for up to %d ms",
		r.Centrifugo,
		r.Pusher,
		len(r.Closes),
		r.Recoveries,
		r.LongestStallMs,
	)
}

// rollingProcess is the Node.js process that runs the clients.
type rollingProcess struct {
	t       *testing.T
	count   int // clients of each protocol
	input   io.Writer
	reports *json.Decoder
	log     *harness.Log
}

func startRollingClients(t *testing.T, front string, count int, grace time.Duration) *rollingProcess {
	t.Helper()
	host, port, _ := net.SplitHostPort(front)
	command := nodeCommand(t.Context(), t, []string{
		"HOST=" + host,
		"PORT=" + port,
		"SECRET=" + rollingSecret,
		fmt.Sprint("CLIENTS=", count),
		fmt.Sprint("GRACE_MS=", grace.Milliseconds()),
		fmt.Sprint("ROOM_SIZE=", rollingRoom),
	},
		"rolling.js")
	input, err := command.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	output, err := command.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	p := &rollingProcess{t: t, count: count, input: input, reports: json.NewDecoder(output), log: new(harness.Log)}
	command.Stderr = p.log
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = command.Wait() }) // the process is killed when the test ends
	return p
}

// report returns the clients' state. It fails the test if a client has noticed a problem.
func (p *rollingProcess) report() (r rollingReport) {
	p.t.Helper()
	_, _ = fmt.Fprintln(p.input) // if the process has exited, decoding fails
	if err := p.reports.Decode(&r); err != nil {
		p.t.Fatalf("rolling.js: %v\n%s", err, p.log)
	}
	if len(r.Problems) > 0 {
		p.t.Fatalf("%v\n%s", r, strings.Join(r.Problems, "\n"))
	}
	return r
}

func (p *rollingProcess) await(what string, condition func(rollingReport) bool) (r rollingReport) {
	p.t.Helper()
	if !testkit.PollFor(rollingPatience, func() bool { r = p.report(); return condition(r) }) {
		p.t.Fatalf("timed out waiting until %s: %v", what, r)
	}
	return r
}

// awaitReady waits until the clients have noticed the given number of closes and are all subscribed.
func (p *rollingProcess) awaitReady(closes int) {
	p.t.Helper()
	p.await("all clients are subscribed", func(r rollingReport) bool {
		return len(r.Closes) >= closes && r.Centrifugo.Ready == p.count && r.Pusher.Ready == p.count
	})
}

// steadyFeed publishes consecutive numbers to the history channel.
type steadyFeed struct {
	published atomic.Int64
	stop      func() // waits until the last publication is stored
}

func startFeed(t *testing.T, front string) *steadyFeed {
	stopped, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	f := &steadyFeed{stop: func() { cancel(); running.Wait() }}
	running.Go(func() {
		ticker := time.NewTicker(500 * time.Millisecond) // about as long as a client's reconnect delay
		defer ticker.Stop()
		for n := 1; ; n++ {
			select {
			case <-stopped.Done():
				return
			case <-ticker.C:
			}
			publishUntilStored(t.Context(), front, "kept:feed", n)
			f.published.Store(int64(n))
		}
	})
	t.Cleanup(f.stop)
	return f
}

// publishUntilStored publishes a number through the load balancer and retries, as a backend would.
func publishUntilStored(ctx context.Context, front, channel string, n int) {
	body := fmt.Sprintf(`{"channel":%q,"data":{"n":%d},"idempotency_key":"%[2]d"}`, channel, n)
	testkit.PollFor(rollingPatience, func() bool { // if it gives up, the clients report the missing number
		// The URL is valid.
		request, _ := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+front+"/api/publish",
			strings.NewReader(body))
		request.Header.Set("X-API-Key", serverAPIKey)
		request.Header.Set("X-Centrifugo-Error-Mode", "transport")
		response, err := harness.Web.Do(request)
		if err != nil {
			return ctx.Err() != nil
		}
		response.Body.Close()
		return response.StatusCode == http.StatusOK
	})
}
