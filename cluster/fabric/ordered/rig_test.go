package ordered

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/embedded"
	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/natstest"
	"hawser/cluster/fabric/streams"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/channelrule"
	"hawser/proto/support/conditions"
	"hawser/tests/testkit"
)

// TestMain runs the tests and fails if they leak goroutines.
func TestMain(m *testing.M) { os.Exit(natstest.RunTests(m)) }

// A rig is a node with one lane, connected as in ../parts.go, and a JetStream client that publishes.
// Its channels belong to the tenant acme and match h.>.
type rig struct {
	*Channels
	*story
	js     jetstream.JetStream
	lane   *bus.Lane
	toDrop atomic.Int64 // number of live messages that the node has yet to lose
	close  func()       // stops the node; may be called more than once
}

// newRig starts a NATS server and a leader node. If change is not nil, it edits the node's configuration.
func newRig(t testing.TB, change func(*history.Config)) *rig {
	t.Helper()
	return openNode(t, bus.Access{NodeID: "n1", URL: startServer(t).ClientURL()}, nil, change)
}

// startServer returns a new server with JetStream.
func startServer(t testing.TB) *server.Server {
	t.Helper()
	return natstest.RunServer(t, -1, func(o *server.Options) {
		o.JetStream, o.StoreDir = true, t.TempDir()
	})
}

// ownReplicas is the type of history.Node.OwnReplicas.
type ownReplicas func(live string) map[string]history.Replica

// asCore makes a node serve the tables of a server.
func asCore(s *server.Server) ownReplicas {
	return func(live string) map[string]history.Replica {
		all := map[string]history.Replica{}
		for name, r := range embedded.ReplicasOf(s, live) {
			all[name] = r
		}
		return all
	}
}

// asClient makes a node use the tables of other nodes.
func asClient(string) map[string]history.Replica { return nil }

// awaitTable waits until a server's stream has a table.
func (r *rig) awaitTable(s *server.Server) {
	r.t.Helper()
	testkit.Eventually(r.t, "the table is served", func() bool {
		return s.GlobalAccount().SubscriptionInterest("_hw.ends." + r.stream().Name)
	})
}

// openNode starts a node and waits until its stream is usable. If role is nil, NATS counts as external.
func openNode(t testing.TB, access bus.Access, role ownReplicas, change func(*history.Config)) *rig {
	t.Helper()
	cfg := history.Config{
		Prefix: "hw",
		Classes: history.Classes{{
			Rule: channelrule.Rule{
				Pattern:         "h.>",
				Class:           channelrule.History,
				HistoryMessages: 100,
				HistoryBytes:    16 << 20,
			},
		}},
		RecoveryMessages: 1000,
		RecoveryBytes:    1 << 20,
		FetchRate:        2000,
		PendingFetches:   16384,
		IsLeader:         func() bool { return true },
		Now:              time.Now,
	}
	if change != nil {
		change(&cfg)
	}
	ctx, cancel := context.WithCancel(t.Context())
	log := conditions.NewLog(slog.New(slog.DiscardHandler))
	r := &rig{story: &story{t: t, logs: map[string]channelLog{}}}
	tuning := bus.LaneConfig{Wait: natstest.Patience, Pending: 1 << 16, Now: time.Now}
	r.lane = bus.NewLane(ctx, tuning, &bus.Link{Name: "data", Log: log}, &bus.InterestCount{Max: 1 << 20})
	h := history.New(cfg, history.Node{
		Log: log,
		Replicas: func(*bus.Link) streams.ReplicaPolicy {
			return streams.ReplicaPolicy{Number: func() int { return 1 }}
		},
		OnChange:    func(s *history.Stream) { r.HandleEpochChange(s) },
		OnRouting:   func() {},
		OwnReplicas: role,
		OnElection:  func(s *history.Stream) { r.CheckStream(s) },
	})
	r.Channels = New(Config{
		Endpoint: &bus.Endpoint{Subjects: bus.NewSubjects(cfg.Prefix, access.NodeID), Lanes: bus.Lanes{r.lane}},
		History:  h,
		Receiver: r.story,
		Drops:    func(*nats.Msg) bool { return r.toDrop.Add(-1) >= 0 },
	})
	var loops, dispatch sync.WaitGroup
	r.close = sync.OnceFunc(func() {
		cancel()
		log.Close()
		loops.Wait()
		h.Stop()
		r.lane.Link.Close()
		h.Link.Close()
		r.lane.In <- nil
		dispatch.Wait()
	})
	t.Cleanup(r.close)

	must(t, r.lane.Link.Open(access))
	must(t, h.Link.Open(access))
	must(t, h.Open())
	r.lane.ConfirmInterests()
	loops.Go(r.lane.InterestLoop)
	dispatch.Go(r.dispatchLoop)
	h.Run(ctx)
	r.Start()

	nc, err := nats.Connect(access.URL, nats.Timeout(natstest.Patience))
	must(t, err)
	t.Cleanup(nc.Close)
	r.js, err = jetstream.New(nc, jetstream.WithDefaultTimeout(natstest.Patience))
	must(t, err)
	testkit.Eventually(t, "the node is ready", func() bool { return r.lane.Link.IsConfirmed() && h.Ready() == nil })
	return r
}

func (r *rig) dispatchLoop() {
	for m := range r.lane.In {
		r.lane.RunPosts()
		switch m {
		case nil:
			r.lane.EndPosts()
			return
		case bus.WakeMessage:
		default:
			r.lane.History.Receive(m)
		}
	}
}

func (r *rig) stream() *history.Stream { return r.history.All()[0] }

// onTracker calls fn on the dispatch goroutine, and waits for it.
func (r *rig) onTracker(fn func(*tracker)) { r.lane.Call(func() { fn(r.trackers[0]) }) }

// onChannel is like onTracker, but also passes the named channel, which must be subscribed.
func (r *rig) onChannel(name string, fn func(*tracker, *channel)) {
	r.t.Helper()
	var c *channel
	r.onTracker(func(l *tracker) {
		c = l.channels["hw.live.acme."+name]
		if c != nil {
			fn(l, c)
		}
	})
	if c == nil {
		r.t.Fatalf("%s is not subscribed", name)
	}
}

// follow subscribes to a channel, records its publications, and returns its starting position.
func (r *rig) follow(name string) (at *clientv1.Position) {
	r.t.Helper()
	ready := make(chan error, 1)
	r.Subscribe(r.stream(), "acme", name, func(p *clientv1.Position, err error) {
		r.update(name, func(c *channelLog) { c.at = p })
		at = p
		ready <- err
	})
	must(r.t, natstest.Take(r.t, "the subscription", ready))
	if at == nil {
		r.t.Fatalf("subscribe %s: got no position", name)
	}
	return at
}

// subscribeMany subscribes to the channels h.idle.<i>, for i from "from" up to but excluding "to".
func (r *rig) subscribeMany(from, to int) {
	r.t.Helper()
	ready := make(chan error, to-from)
	for i := from; i < to; i++ {
		r.Subscribe(r.stream(), "acme", fmt.Sprintf("h.idle.%d", i), func(_ *clientv1.Position, err error) {
			ready <- err
		})
	}
	for range to - from {
		must(r.t, natstest.Take(r.t, "the subscription", ready))
	}
}

// say stores publications, and returns the sequence number of the last one.
func (r *rig) say(name string, texts ...string) (seq uint64) {
	r.t.Helper()
	for _, text := range texts {
		ack, err := r.js.Publish(r.t.Context(), "hw.pub.acme."+name, []byte(text))
		must(r.t, err)
		seq = ack.Sequence
	}
	return seq
}

// fetched is the result of one Fetch call.
type fetched struct {
	recovered bool
	err       error
}

func (r *rig) catchUp(name string, since *clientv1.Position) fetched {
	r.t.Helper()
	done := make(chan fetched, 1)
	r.Fetch(r.stream(), "acme", name, since, func(_ []*clientv1.Publication, recovered bool, err error) {
		done <- fetched{recovered, err}
	})
	return natstest.Take(r.t, "the history", done)
}

// stopChecks marks a channel as being checked, which prevents further checks. Only a live message
// can then reveal a gap.
func (r *rig) stopChecks(name string) {
	r.t.Helper()
	testkit.Eventually(r.t, "no check is under way", func() (stopped bool) {
		r.onChannel(name, func(_ *tracker, c *channel) { stopped, c.checking = !c.checking, true })
		return stopped
	})
}

// isSettled reports whether the lane has only its periodic work left.
func (r *rig) isSettled() (settled bool) {
	r.onTracker(func(l *tracker) {
		settled = true
		for _, a := range l.audits {
			settled = settled && len(a.queued) == 0 && a.repeatAt.IsZero() && !a.isBusy && !a.isUrgent && a.due.After(l.now)
		}
		for _, c := range l.channels {
			settled = settled && c.state == stateLive && !c.checking && !c.awaiting
		}
	})
	return settled
}

// auditNow completes an urgent audit without a digest, and cancels the scheduled checks.
func auditNow(c *channel) {
	c.audit.apply(auditRun{isUrgent: true}, new(history.Digest))
	cancelChecks(c)
}

func cancelChecks(c *channel) {
	c.audit.queued, c.audit.due, c.isQueued = nil, c.tracker.now.AddDate(1, 0, 0), false
}

// sink is a Receiver that discards everything.
type sink struct{}

func (sink) Deliver(string, *clientv1.Publication)   {}
func (sink) Lost(string, string, *clientv1.Position) {}
func (sink) Purged(string, string, uint64, bool)     {}

// A story is a Receiver that records each channel. It fails the test if publications are out of order.
type story struct {
	sink
	t testing.TB

	mu   sync.Mutex
	logs map[string]channelLog
}

type channelLog struct {
	at    *clientv1.Position // the starting position, or that of the last loss
	texts []string           // the publications after that position
	last  uint64             // sequence number of the last text
	lost  int                // number of losses
}

func (s *story) Deliver(_ string, p *clientv1.Publication) {
	s.update(p.Channel, func(c *channelLog) {
		if c.at == nil || p.Seq <= c.at.Seq {
			return
		}
		if p.Seq <= c.last {
			s.t.Errorf("%s: got %d after %d", p.Channel, p.Seq, c.last)
		}
		c.last, c.texts = p.Seq, append(c.texts, string(p.Data))
	})
}

func (s *story) Lost(_, name string, p *clientv1.Position) {
	s.update(name, func(c *channelLog) { *c = channelLog{at: p, lost: c.lost + 1} })
}

func (s *story) update(name string, fn func(*channelLog)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := s.logs[name]
	fn(&c)
	s.logs[name] = c
}

func (s *story) snapshot(name string) channelLog {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.logs[name]
}

// wait waits until the channel's publications since its last loss are exactly the given texts.
func (s *story) wait(name string, want ...string) {
	s.t.Helper()
	if !natstest.Poll(func() bool { return slices.Equal(s.snapshot(name).texts, want) }) {
		s.t.Fatalf("%s: got %q, want %q", name, s.snapshot(name).texts, want)
	}
}

func numbers(from, to int) (texts []string) {
	for i := from; i <= to; i++ {
		texts = append(texts, strconv.Itoa(i))
	}
	return texts
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
