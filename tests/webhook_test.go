package tests

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"hawser/edge/backend/webhook"
	"hawser/edge/client"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// hook is a webhook receiver. It deduplicates events by ID.
type hook struct {
	mu       sync.Mutex
	known    map[string]bool     // this and the following fields are guarded by mu
	sessions map[string][]string // events received for each session, in order
	online   map[string]bool     // online status, tracked the way that an application would track it
	repeated int
	changes  int               // number of channel events
	channels map[string]string // last event of each channel
	twice    []string          // channels that were occupied or vacated twice in a row
}

func newHook() *hook {
	return &hook{known: make(map[string]bool), sessions: make(map[string][]string), online: make(map[string]bool), channels: make(map[string]string)}
}

type hookEvent struct {
	Type      string    `json:"type"`
	ID        string    `json:"id"`
	Timestamp time.Time `json:"timestamp"`
	Data      struct {
		Session    string `json:"session"`
		Channel    string `json:"channel"`
		Generation uint64 `json:"generation"`
		Node       string `json:"node"`
		Code       uint32 `json:"code"`
	} `json:"data"`
}

func (h *hook) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	var events []hookEvent
	if err != nil || json.Unmarshal(body, &events) != nil {
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, e := range events {
		if h.known[e.ID] {
			h.repeated++
			continue
		}
		h.known[e.ID] = true
		if c := e.Data.Channel; c != "" {
			if h.channels[c] == e.Type {
				h.twice = append(h.twice, c+" "+e.Type)
			}
			h.channels[c] = e.Type
			h.changes++
			continue
		}
		s := e.Data.Session
		h.sessions[s] = append(h.sessions[s], hookLine(e.Type == "session.opened" || e.Type == "session.moved", e.Data.Node, e.Data.Generation, e.Timestamp.UnixMilli(), e.Data.Code))
		if e.Type != "session.replaced" {
			h.online[s] = e.Type != "session.closed"
		}
	}
}

func hookLine(opened bool, node string, generation uint64, at int64, code uint32) string {
	return fmt.Sprintf("opened %v on %s generation %d at %d code %d", opened, node, generation, at, code)
}

func (h *hook) count() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.known) - h.changes
}

// story holds the journal's events for each session.
type story struct {
	stream   nats.JetStreamContext
	batches  *nats.Subscription
	read     uint64              // number of batches read
	records  int                 // number of records in those batches
	sessions map[string][]string // same format as hook.sessions
	up       map[string]int      // number of nodes that each session is connected to
}

func openStory(t *testing.T, url string) *story {
	t.Helper()
	js, err := harness.ConnectApp(t, url).JetStream()
	if err != nil {
		t.Fatal(err)
	}
	batches, err := js.SubscribeSync("_hw.journal.>", nats.OrderedConsumer())
	if err != nil {
		t.Fatal(err)
	}
	return &story{stream: js, batches: batches, sessions: make(map[string][]string), up: make(map[string]int)}
}

// readOn reads the journal entries that were written since the previous call.
func (s *story) readOn(t *testing.T) {
	t.Helper()
	info, err := s.stream.StreamInfo("HW_hw_JOURNAL")
	if err != nil {
		t.Fatal(err)
	}
	for ; s.read < info.State.Msgs; s.read++ {
		b := new(clusterv1.JournalBatch)
		if err := proto.Unmarshal(harness.NextMessage(t, s.batches).Data, b); err != nil {
			t.Fatal(err)
		}
		for _, r := range b.GetRecords() {
			s.records++
			opened, id := r.GetKind() == clusterv1.JournalKind_JOURNAL_KIND_OPEN, r.GetSession()
			s.sessions[id] = append(s.sessions[id], hookLine(opened, b.GetNode(), r.GetGeneration(), r.GetTimeMs(), r.GetCause()))
			if opened {
				s.up[id]++
			} else {
				s.up[id]--
			}
		}
	}
}

// differences describes where the receiver is out of date. The receiver must have the same
// events as the journal for each session, and must show each of the given channels as
// occupied.
func (h *hook) differences(s *story, channels []string) (all []string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for id, want := range s.sessions {
		if got := h.sessions[id]; !slices.Equal(got, want) || h.online[id] != (s.up[id] > 0) {
			all = append(all, fmt.Sprintf("session %s: the application has it online %v after\n\t%s\nwant %v after\n\t%s",
				id, h.online[id], strings.Join(got, "\n\t"), s.up[id] > 0, strings.Join(want, "\n\t")))
		}
	}
	for id, got := range h.sessions {
		if s.sessions[id] == nil {
			all = append(all, fmt.Sprintf("session %s is not in the journal, and the application has\n\t%s", id, strings.Join(got, "\n\t")))
		}
	}
	for _, channel := range channels {
		if last := h.channels[channel]; last != "channel.occupied" {
			all = append(all, fmt.Sprintf("%s has subscribers, and the last event is %q", channel, last))
		}
	}
	return all
}

// TestWebhookReceiver runs the example receiver in deploy/manual/apps/webhooks.md.
func TestWebhookReceiver(t *testing.T) {
	t.Parallel()
	python, err := exec.LookPath("python3")
	if err != nil {
		t.Skip("there is no python3")
	}
	_, program, _ := strings.Cut(harness.MustRead(t, "../deploy/manual/apps/webhooks.md"), "```python\n")
	program, _, ok := strings.Cut(program, "```")
	if !ok {
		t.Fatal("webhooks.md has no receiver")
	}
	address, secret := harness.FreeAddresses(t, 1)[0], webhook.NewSecret()
	host, port, _ := net.SplitHostPort(address)
	command := exec.Command(python, "-c", strings.Replace(program, "127.0.0.1", host, 1))
	command.Env = append(os.Environ(), "WEBHOOK_SECRET="+secret, "PORT="+port)
	printed, told := new(harness.Log), new(harness.Log)
	command.Stdout, command.Stderr = printed, told
	harness.Tie(command)
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = command.Process.Kill(); _ = command.Wait() }()
	n := harness.Start(t, harness.Setup{Config: harness.OpenConfig + fmt.Sprintf("webhooks: [{name: app, url: 'http://%s/', secrets: [%s, %s]}]\n", address, webhook.NewSecret(), secret)})
	testkit.Eventually(t, "the webhook begins", func() bool { return n.Log.Find(webhookBegins) != nil })
	c := harness.NewSDK(t, n, client.Config{})
	if err := c.Connect(testkit.Context(t)); err != nil {
		t.Fatal(err)
	}
	id := c.Session().ID
	if err := c.Close(testkit.Context(t)); err != nil {
		t.Fatal(err)
	}
	if !testkit.Poll(func() bool { return strings.Contains(printed.String(), "'session.closed'") }) {
		t.Fatalf("the receiver has not printed that the session was closed, but\n%s%s", printed, told)
	}
	if text := printed.String(); strings.Count(text, id) != 2 || !strings.Contains(text, "'session.opened'") || !strings.Contains(text, "'cause': 'client_closed'") {
		t.Errorf("the receiver printed\n%s\nwant session %s opened and closed", text, id)
	}
}

// webhookBegins is the message that a node logs when it starts a new webhook.
const webhookBegins = "new webhook started; it will receive only events that occur from now on"

// TestWebhooksAreExact repeatedly kills the node that sends webhooks while sessions connect
// and disconnect. It verifies that the receiver gets every journal event, in order within
// each session, and ends up with the correct set of connected sessions.
func TestWebhooksAreExact(t *testing.T) {
	t.Parallel()
	checkWebhooks(t, harness.Repeated(t, 20), func(config string) *harness.Cluster {
		return harness.StartCluster(t, harness.ClusterSetup{Nodes: 3, Errors: harness.EvictionErrors, Config: config})
	})
}

// TestWebhooksWithNATSInside repeats TestWebhooksAreExact with embedded NATS, so each kill
// also takes down a replica of the journal.
func TestWebhooksWithNATSInside(t *testing.T) {
	t.Parallel()
	checkWebhooks(t, 4, func(config string) *harness.Cluster { return startInsidersWith(t, 3, config).Cluster })
}

func checkWebhooks(t *testing.T, kills int, start func(config string) *harness.Cluster) {
	t.Helper()
	h := newHook()
	server := httptest.NewServer(h)
	defer server.Close()
	c := start(harness.ClusterConfig + fmt.Sprintf("webhooks: [{name: app, url: %q, secrets: [%s], batch: 20, channels: ['>']}]\n", server.URL, webhook.NewSecret()))
	testkit.Eventually(t, "the webhook begins", func() bool {
		return slices.ContainsFunc(c.Nodes, func(n *harness.Node) bool {
			return n.Log.Find(webhookBegins) != nil
		})
	})
	w := c.Gather(harness.Scaled(t, 200), harness.ChannelNames(3))
	ctx, stop := context.WithCancel(t.Context())
	var guests sync.WaitGroup
	for range 3 {
		guests.Go(func() {
			next := time.NewTicker(20 * time.Millisecond)
			defer next.Stop()
			for ; ctx.Err() == nil; <-next.C {
				guest := harness.NewSDK(t, nil, client.Config{URL: "ws://" + harness.FrontAddress + "/ws/demo", Dial: c.Front.Dial})
				_ = guest.Connect(ctx) // may fail if the node is being killed
				_ = guest.Close(context.Background())
			}
		})
	}
	for range kills {
		victim, before := c.Leader(), h.count()
		testkit.Eventually(t, victim.ID+" sends", func() bool { return h.count() > before })
		c.Crash(victim)
		c.Start(victim)
	}
	stop()
	guests.Wait()
	w.AwaitConnected()
	awaitAccounts(c, testkit.Patience, len(w.Listeners))
	var channels []string
	for _, channel := range harness.ChannelNames(3) {
		channels = append(channels, channel, "fire."+channel)
	}
	journal, wrong := openStory(t, c.Nodes[0].Process.NATS), []string(nil)
	if !testkit.Poll(func() bool {
		journal.readOn(t)
		wrong = h.differences(journal, channels)
		return len(wrong) == 0
	}) {
		t.Errorf("%d differences; the first:\n%s", len(wrong), strings.Join(wrong[:min(3, len(wrong))], "\n"))
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.twice) > 0 {
		t.Errorf("twice in a row: %q", h.twice)
	}
	t.Logf("%d kills: %d events of %d sessions and %d of channels, each once; %d came again", kills, journal.records, len(journal.sessions), h.changes, h.repeated)
}
