//go:build slow

package handover

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"hawser/cluster/admin/api"
	"hawser/cluster/ring"
	"hawser/edge/backend/webhook"
	"hawser/edge/client"
	"hawser/proto/support/ticks"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// clusterConfig has a short grace period, so that a false leave would be reported quickly. Its
// heartbeat is slow, because an idle SDK client would otherwise reconnect during a long pause. Each
// node serves the clients that it accepts, because relayed SDK clients would move.
// The arguments are the webhook's URL and secret, the storage of history and state, and the hash of apiKey.
const clusterConfig = `
auth: {allow_anonymous: true, resume_secret: "` + harness.Secret + `"}
edge: {accept_rate: 0, presence_grace: 100ms, ping_interval: 2m, pong_timeout: 1m}
cluster: {placement: accept}
nats: {max_memory: 1GiB}
applications: {listen: "127.0.0.1:0", keys: ["test:demo:publish+users:%[4]x"]}
centrifugo: {tenant: demo, api_key: ` + apiKey + `}
channels:
  - {pattern: "fire.>", subscribe: allow}
  - {pattern: "board.*", subscribe: allow, publish: allow, class: state, storage: %[3]s}
  - {pattern: "lobby.*", subscribe: allow, presence: true}
  - {pattern: "room.>", subscribe: allow, publish: allow, publish_to: channel, class: history, history_messages: 5000, storage: %[3]s}
webhooks:
  - name: app
    url: %[1]q
    batch: 20
    secrets: [%[2]s]
    channels: ["lobby.*"]
    events: [session.opened, session.closed, session.moved, session.replaced, channel.occupied, channel.vacated, member.joined, member.left]
`

// lobbies is the number of presence channels. With this many, each node owns some of them.
const lobbies = 8

// sessionEvents reduces the types of session events to the two kinds of journal records.
var sessionEvents = strings.NewReplacer("session.moved", "session.opened", "session.replaced", "session.closed")

// witness records everything by which an application could notice an upgrade.
type witness struct {
	flows flows

	mu     sync.Mutex
	ids    map[string]bool // webhook events, which may be delivered more than once
	counts map[string]int
}

func (w *witness) add(what string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.counts[what]++
}

func (w *witness) ServeHTTP(_ http.ResponseWriter, r *http.Request) {
	var events []struct{ Type, ID string }
	body, _ := io.ReadAll(r.Body) // the node repeats an incomplete request
	_ = json.Unmarshal(body, &events)
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, e := range events {
		if !w.ids[e.ID] {
			w.ids[e.ID] = true
			w.counts[sessionEvents.Replace(e.Type)]++
		}
	}
}

// await waits until the counts are exactly as given.
func (w *witness) await(t *testing.T, want map[string]int) {
	t.Helper()
	var got string
	if !testkit.Poll(func() bool {
		w.mu.Lock()
		defer w.mu.Unlock()
		got = fmt.Sprint(w.counts)
		return got == fmt.Sprint(want)
	}) {
		t.Fatalf("the application saw\n%s, want\n%v", got, want)
	}
}

// join connects a client to a node. The client enters every lobby and sets an ephemeral key.
func (w *witness) join(t *testing.T, n *harness.Node) (*client.Client, *client.SharedState) {
	t.Helper()
	ctx := testkit.Context(t)
	c := harness.DialSDK(t, n.Process, client.Config{
		OnDirect:   func(_ context.Context, data []byte) { w.flows.receive(data) },
		OnDegraded: func(_ context.Context, d client.Degraded) { w.add("degraded by " + d.Reason) }})
	for i := range lobbies {
		_, err := c.SubscribeWith(ctx, client.SubscriptionConfig{
			Channel:        fmt.Sprint("lobby.", i),
			MemberData:     []byte(`"here"`),
			Handler:        func(context.Context, client.Publication) {},
			OnJoin:         func(context.Context, client.Member) { w.add("join") },
			OnLeave:        func(context.Context, client.Member) { w.add("leave") },
			OnMemberChange: func(context.Context, client.Member) { w.add("change") },
		})
		must(t, err)
	}
	board, err := c.Watch(ctx, "board.1")
	must(t, err)
	_, err = board.Update(ctx, client.Set(c.Session().ID, []byte("1")).Ephemeral())
	must(t, err)
	return c, board
}

// site is a cluster whose nodes are started through links that the test can change.
type site struct {
	*harness.Cluster
	*witness
	programs map[string]*node
}

// startSite starts a site whose nodes have the given extra arguments.
func startSite(t *testing.T, nodes int, storage string, args ...string) *site {
	s := &site{witness: &witness{ids: map[string]bool{}, counts: map[string]int{}}, programs: map[string]*node{}}
	receiver := httptest.NewServer(s.witness)
	t.Cleanup(receiver.Close)
	s.Cluster = harness.StartCluster(t, harness.ClusterSetup{
		Nodes:  nodes,
		Errors: slices.Concat(harness.EvictionErrors, []string{"nats server", "nats error"}),
		Config: fmt.Sprintf(clusterConfig, receiver.URL, webhook.NewSecret(), storage, sha256.Sum256([]byte(apiKey))),
		Args:   append([]string{"--edge.ebpf=off"}, args...),
		Binary: func(n *harness.Node) string {
			p := &node{t: t, program: filepath.Join(t.TempDir(), "hawser")}
			p.install(harness.HawserBinary(t))
			s.programs[n.ID] = p
			return p.program
		},
	})
	testkit.Within(t, harness.DrainTime, "the streams are replicated and the webhook has begun", func() bool {
		c, err := s.Admin().Cluster(t.Context())
		return err == nil && c.NATS != nil && len(c.NATS.Streams) == 4 &&
			!slices.ContainsFunc(c.NATS.Streams, func(stream api.NATSStream) bool {
				return stream.Missing > 0 || stream.Replicas != nodes
			}) &&
			s.countLogs("new webhook started; it will receive only events that occur from now on") > 0
	})
	return s
}

func (s *site) countLogs(message string) (count int) {
	for _, n := range s.Nodes {
		count += n.Log.Count(message)
	}
	return count
}

// upgrade upgrades one node, which must not close any connection.
func (s *site) upgrade(n *harness.Node) api.Upgrade {
	s.T.Helper()
	p := s.programs[n.ID]
	p.Process = n.Process
	defer s.watchReadiness(n)()
	u, stderr, code := p.tryUpgrade(n.ID)
	if code != 0 || u.State != api.UpgradeDone || u.Carried == 0 || u.Closed != 0 {
		s.T.Fatalf("upgrade of %s: exit code %d, %+v, %s; want no connection closed", n.ID, code, u, stderr)
	}
	s.T.Logf("%s paused for %d ms and moved %d clients: %v",
		n.ID, u.PauseMs, u.Moved, n.Log.Find("upgraded in place")["steps"])
	return u
}

// watchReadiness checks a node like a load balancer until stop is called. The new process must not report
// that it is starting.
func (s *site) watchReadiness(n *harness.Node) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var checking sync.WaitGroup
	checking.Go(func() {
		for range ticks.Each(ctx, 20*time.Millisecond) {
			status, body, err := harness.Get("http://" + n.Process.Admin + "/readyz")
			if strings.Contains(body, "node: starting") {
				s.T.Errorf("/readyz of %s: got %d %s", n.ID, status, body)
			} else if status != http.StatusOK { // a busy machine can cause other failures
				s.T.Logf("/readyz of %s: got %d %s, %v", n.ID, status, body, err)
			}
		}
	})
	return func() {
		cancel()
		checking.Wait()
	}
}

// delayStart makes the next process of a node run a shell command before it starts.
func (s *site) delayStart(n *harness.Node, command string) {
	s.programs[n.ID].installScript(fmt.Sprintf("case \"$*\" in *check-upgrade*) ;; *) %s ;; esac\nexec %s \"$@\"",
		command, harness.HawserBinary(s.T)))
}

// checkInvisible runs the given upgrades under traffic. It verifies that they leave no trace in
// the journal, webhooks, presence, state and history, and that all of these still work afterward.
// Messages without history must not be lost either.
func (s *site) checkInvisible(t *testing.T, upgrades func(awaitTraffic func())) {
	nodes, channels := len(s.Nodes), harness.ChannelNames(3)
	crowd := s.Gather(10*nodes, channels)
	publisher := harness.StartPublisher(t, s.Nodes[0].NATS, channels, 50*time.Millisecond)
	var clients []*client.Client
	var boards []*client.SharedState
	for _, n := range s.Nodes {
		c, board := s.join(t, n)
		clients, boards = append(clients, c), append(boards, board)
	}
	crowd.AwaitNews(publisher)
	crowd.ResetEvents()
	start, err := s.Admin().Audit(testkit.Context(t)) // on a busy machine, some clients have needed two attempts
	must(t, err)
	want := map[string]int{
		"session.opened":   int(start.Opened),
		"channel.occupied": lobbies,
		"member.joined":    nodes * lobbies,
		"join":             nodes * nodes * lobbies,
	}
	if start.Closed > 0 {
		want["session.closed"] = int(start.Closed)
	}
	s.await(t, want)
	before := s.Nodes[0].MustView()

	var checks []func()
	for i, c := range clients {
		checks = append(checks, s.flows.start(t, c, s.Nodes[(i+1)%nodes].NATS))
	}
	upgrades(func() { crowd.AwaitNews(publisher) })
	for _, check := range checks {
		check()
	}

	// The events of a new client come after any false events, on the same paths.
	_, board := s.join(t, s.Nodes[0])
	want["session.opened"]++
	want["member.joined"] += lobbies
	want["join"] = (nodes + 1) * (nodes + 1) * lobbies
	s.await(t, want)
	awaitKeys := func(board *client.SharedState, want int) {
		t.Helper()
		testkit.Eventually(t, fmt.Sprint("there are ", want, " ephemeral keys"), func() bool {
			keys, _ := board.Snapshot()
			return len(keys) == want
		})
	}
	for _, b := range boards {
		awaitKeys(b, nodes+1)
	}
	publisher.Stop()
	crowd.AwaitLast(publisher)
	crowd.CheckHistory(publisher)
	crowd.CheckUndisturbed()

	must(t, clients[0].Close(testkit.Context(t)))
	want["session.closed"]++
	want["member.left"], want["leave"] = lobbies, nodes*lobbies
	s.await(t, want)
	awaitKeys(board, nodes)
	audit, err := s.Admin().Audit(testkit.Context(t))
	must(t, err)
	if !audit.Exact || audit.Opened != start.Opened+1 || audit.Closed != start.Closed+1 {
		t.Errorf("got the audit %+v, want one more open and one more close than in %+v", audit, start)
	}
	for _, n := range s.Nodes {
		testkit.Eventually(t, n.ID+" has ended its pause", func() bool {
			return n.MustView().Node(n.ID).GetPausedAtMs() == 0
		})
		got := n.MustView().Node(n.ID)
		if got.GetIncarnation() != before.Node(n.ID).GetIncarnation() || !ring.IsUp(got) {
			t.Errorf("got the record %v, want the same incarnation as before", got)
		}
	}
}

// TestLoneNode upgrades a node that keeps its history and state in memory.
func TestLoneNode(t *testing.T) {
	t.Parallel()
	s := startSite(t, 1, "memory")
	s.checkInvisible(t, func(awaitTraffic func()) {
		s.upgrade(s.Nodes[0])
		awaitTraffic()
		s.Leader() // the node serves clients before it has elected itself again
		stdout, stderr, code := harness.Run(t, nil, "cluster", "restart", "--upgrade",
			"--admin=http://"+s.Nodes[0].Process.Admin)
		if code != 0 || !strings.Contains(stdout, "11 kept open, 0 moved, 0 closed") {
			t.Errorf("hawser cluster restart --upgrade: exit code %d\n%s%s", code, stdout, stderr)
		}
		awaitTraffic()
	})
}

// TestCluster upgrades each of three nodes with embedded NATS, and then one that never returns.
func TestCluster(t *testing.T) {
	t.Parallel()
	s := startSite(t, 3, "file")
	s.checkInvisible(t, func(awaitTraffic func()) {
		leader := s.Leader()
		s.delayStart(leader, "sleep 5") // the cluster would evict a silent node by then
		for _, n := range append([]*harness.Node{leader}, harness.Without(s.Nodes, leader)...) {
			s.upgrade(n)
			awaitTraffic()
			if n == leader && s.Leader() == leader {
				t.Errorf("%s is still the leader", n.ID)
			}
		}
	})
	for _, n := range s.Nodes {
		text := n.Log.String()
		if strings.Contains(text, `"event":"down"`) || strings.Contains(text, `"event":"duplicate"`) {
			t.Errorf("%s has evicted a node or seen one twice:\n%s", n.ID, text)
		}
	}
	s.checkRevocations(t)

	leader := s.Leader()
	lost := harness.Without(s.Nodes, leader)[0]
	s.delayStart(lost, "exec sleep 600")
	began := time.Now()
	_, err := lost.AdminClient().UpgradeNode(testkit.Context(t), lost.ID, api.UpgradeNode{})
	must(t, err)
	testkit.Eventually(t, "the status shows the pause", func() bool {
		c, err := leader.AdminClient().Cluster(t.Context())
		return err == nil && slices.Equal(c.Paused, []string{lost.ID})
	})
	testkit.Within(t, harness.DrainTime, lost.ID+" is evicted", func() bool {
		return !ring.IsUp(leader.MustView().Node(lost.ID))
	})
	if took := time.Since(began); took < ring.MaxPause {
		t.Errorf("%s was evicted after %v, before its deadline", lost.ID, took)
	}
	s.Crash(lost)
}
