package homes_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"hawser/actors/ports"
	"hawser/cluster/fabric"
	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/natstest"
	"hawser/cluster/fabric/status"
	"hawser/cluster/optional/regions/homes"
	"hawser/cluster/regions/regionstest"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/channelrule"
	"hawser/proto/support/conditions"
	"hawser/tests/testkit"
)

var _ ports.States = (*homes.Service)(nil)

func TestMain(m *testing.M) { os.Exit(natstest.RunTests(m)) }

const (
	tenant   = "acme"
	room     = "chat.room"
	board    = "board.main"
	retained = 20 // publications per channel
)

// world is a set of linked regions, each with its own NATS server.
type world struct {
	regionstest.Network
	t    *testing.T
	dir  string
	urls map[string]string                 // by region
	wrap func(*fabric.Fabric) homes.Fabric // applies to the nodes that start later
}

func newWorld(t *testing.T) *world {
	t.Parallel()
	unchanged := func(f *fabric.Fabric) homes.Fabric { return f }
	return &world{t: t, dir: t.TempDir(), urls: map[string]string{}, wrap: unchanged}
}

// node is a fabric with a Service. It records the events that the Service passes to its Receiver.
type node struct {
	*homes.Service
	t         *testing.T
	fabric    *fabric.Fabric
	stop      func()
	suspended atomic.Bool // the tenant is not admitted
	stall     sync.Mutex  // blocks deliveries while it is held

	mu       sync.Mutex
	events   map[string][]string // by channel: payloads, "gap" and "purge"
	position *clientv1.Position  // of the last gap
}

// classesOf returns the classes that the configuration produces in a region.
func classesOf(region, home string, generation int) history.Classes {
	all := history.Classes{
		{Rule: channelrule.Rule{Pattern: "chat.local"}},
		{Rule: channelrule.Rule{
			Pattern:         "chat.>",
			Class:           channelrule.History,
			HistoryMessages: retained,
			HistoryAge:      time.Hour,
			HistoryBytes:    256 << 20,
			Home:            home,
			HomeGeneration:  generation,
		}},
		{Rule: channelrule.Rule{
			Pattern:        "board.>",
			Class:          channelrule.State,
			StateAge:       time.Hour,
			StateBytes:     64 << 20,
			StateLease:     time.Hour,
			Home:           home,
			HomeGeneration: generation,
		}},
	}
	for i, c := range all {
		if c.Home != "" && region != home {
			all[i] = history.Class{Rule: channelrule.Rule{Pattern: c.Pattern, Home: home, HomeGeneration: generation}}
		}
	}
	if region == "site" { // has no stream at all unless it is the home
		return all
	}
	return append(all, history.Class{Rule: channelrule.Rule{
		Pattern:         ">",
		Class:           channelrule.History,
		HistoryMessages: retained,
		HistoryAge:      time.Hour,
		HistoryBytes:    8 << 20,
	}})
}

// start starts a node whose rules name the given home. If home is "", its channels are local. The
// classes in first precede the usual ones.
func (w *world) start(region, id, home string, generation int, first ...history.Class) *node {
	t := w.t
	t.Helper()
	if w.urls[region] == "" {
		w.urls[region] = natstest.RunServer(t, -1, func(o *server.Options) { o.JetStream, o.StoreDir = true, t.TempDir() }).ClientURL()
	}
	n, links, log := &node{t: t, events: map[string][]string{}}, w.Add(region, id), conditions.NewLog(slog.New(slog.DiscardHandler))
	cfg := fabric.DefaultConfig()
	cfg.NodeID, cfg.URL, cfg.PendingMessages, cfg.Classes = id, w.urls[region], 4096, append(first, classesOf(region, home, generation)...)
	healthy := func() error { return nil }
	n.Service = homes.New(homes.Deps{Node: id, Links: links, Classes: cfg.Classes, File: filepath.Join(w.dir, region+id), Log: log, Receiver: receiver{n},
		Admit: n.admit, Ready: healthy, Outage: healthy, Changed: func() {}, MaxChannels: 100, MaxStateBytes: 1 << 20,
		CheckRoute: func(channel string) error { return n.fabric.CheckRoute(channel) }})
	cfg.Divert, cfg.OnStateChange = n.Divert, receiver{n}.StateChanged
	var err error
	if n.fabric, err = fabric.Open(t.Context(), cfg, receiver{n}); err != nil {
		t.Fatal(err)
	}
	n.Attach(w.wrap(n.fabric), n.fabric.States())
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	n.stop = sync.OnceFunc(func() {
		links.Stop()
		cancel()
		running.Wait()
		ctx, cancel := context.WithTimeout(context.Background(), testkit.Patience)
		defer cancel()
		_ = n.fabric.Close(ctx) // the leak check finds a fabric that has not stopped
		log.Close()
	})
	t.Cleanup(n.stop)
	testkit.Eventually(t, "the streams are usable", func() bool { return n.fabric.HistoryReady() == nil })
	running.Go(func() { n.Run(ctx) })
	return n
}

// startPair starts the home "east" and the region "west".
func (w *world) startPair() (east, west *node) {
	return w.start("east", "e1", "east", 0), w.start("west", "w1", "east", 0).awaitHome()
}

func (n *node) awaitHome() *node {
	n.t.Helper()
	testkit.Eventually(n.t, "the home is available", func() bool { s := n.Stats().Homes[0]; return s.Available && s.Stale == 0 })
	return n
}

func (n *node) admit(_, _ string) error {
	if n.suspended.Load() {
		return status.ErrTenantRemoved
	}
	return nil
}

// receiver forwards events in the same way as a real node.
type receiver struct{ n *node }

func (r receiver) record(channel, event string) {
	r.n.mu.Lock()
	defer r.n.mu.Unlock()
	r.n.events[channel] = append(r.n.events[channel], event)
}

func (r receiver) Deliver(tenant string, p *clientv1.Publication) {
	r.n.Deliver(tenant, p)
	r.n.stall.Lock()
	defer r.n.stall.Unlock()
	r.record(p.Channel, strings.TrimRight(string(p.Data[:min(len(p.Data), 16)]), " "))
}

func (r receiver) Lost(tenant, channel string, p *clientv1.Position) {
	r.n.Lost(tenant, channel, p)
	r.n.mu.Lock()
	r.n.position = p
	r.n.mu.Unlock()
	r.record(channel, "gap")
}

func (r receiver) Purged(tenant, channel string, seq uint64, final bool) {
	if r.n.Purged(tenant, channel, seq, final); final {
		r.record(channel, "purge")
	}
}

func (r receiver) StateChanged(tenant string, change *clientv1.State) {
	r.n.StateChanged(tenant, change)
	r.record(change.Channel, formatKeys(change.Ops))
}

func (receiver) DeliverUser(string, string, []byte) int     { return 0 }
func (receiver) DeliverSession(string, string, []byte) bool { return false }

func formatKeys(ops []*clientv1.Operation) string {
	var all []string
	for _, op := range ops {
		all = append(all, fmt.Sprintf("%s=%s%s", op.Key, op.Data, op.Text))
	}
	return strings.Join(all, " ")
}

func (n *node) received(channel string) []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Clone(n.events[channel])
}

// expect waits until the node has received exactly the given events on a channel.
func (n *node) expect(channel string, want ...string) {
	n.t.Helper()
	testkit.Poll(func() bool { return len(n.received(channel)) >= len(want) })
	if got := n.received(channel); !slices.Equal(got, want) {
		n.t.Fatalf("%s: got %q, want %q", channel, got, want)
	}
}

// await returns the result of an asynchronous call.
func await[T any](t *testing.T, call func(done func(T, error))) (result T, err error) {
	t.Helper()
	finished := make(chan struct{})
	call(func(v T, e error) {
		result, err = v, e
		close(finished)
	})
	natstest.Take(t, "the result", finished)
	return result, err
}

func must[T any](t *testing.T, call func(done func(T, error))) T {
	t.Helper()
	result, err := await(t, call)
	if err != nil {
		t.Fatal(err)
	}
	return result
}

type positionFunc = func(*clientv1.Position, error)

func (n *node) subscribing(channel string) func(positionFunc) {
	return func(done positionFunc) { n.Subscribe(tenant, channel, done) }
}

func (n *node) publishing(channel, data string) func(positionFunc) {
	return func(done positionFunc) {
		n.PublishChannel(tenant, &clientv1.Publication{Channel: channel, Data: []byte(data)}, done)
	}
}

func (n *node) subscribe(channel string) *clientv1.Position {
	n.t.Helper()
	return must(n.t, n.subscribing(channel))
}

func (n *node) publish(channel string, payloads ...string) (at *clientv1.Position) {
	n.t.Helper()
	for _, data := range payloads {
		at = must(n.t, n.publishing(channel, data))
	}
	return at
}

// refuses checks that a call fails with the given code and a message that contains text.
func (n *node) refuses(call func(positionFunc), code uint32, text string) {
	n.t.Helper()
	if _, err := await(n.t, call); codeOf(err) != code || !strings.Contains(err.Error(), text) {
		n.t.Fatalf("got %v, want error %d with %q", err, code, text)
	}
}

func codeOf(err error) (code uint32) {
	if e := ports.StatusError(nil); errors.As(err, &e) {
		code, _, _ = e.Status()
	}
	return code
}

func (n *node) awaitCutOff(channel string, want bool) {
	n.t.Helper()
	testkit.Eventually(n.t, fmt.Sprintf("%s is cut off: %v", channel, want), func() bool { return n.IsCutOff(tenant, channel) == want })
}

func (n *node) awaitTrouble(text string) {
	n.t.Helper()
	if !testkit.Poll(func() bool { return strings.Contains(fmt.Sprint(n.Trouble()), text) }) {
		n.t.Fatalf("got the trouble %v, want %q", n.Trouble(), text)
	}
}

func numbers(from, to int) (all []string) {
	for i := from; i <= to; i++ {
		all = append(all, fmt.Sprint(i))
	}
	return all
}

func fileExists(name string) bool {
	_, err := os.Stat(name)
	return err == nil
}
