//go:build slow

package integration

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric"
	"hawser/cluster/fabric/core"
	"hawser/cluster/fabric/embedded"
	"hawser/cluster/fabric/fabrictest"
	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/natstest"
	"hawser/cluster/fabric/streams"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/ticks"
	"hawser/tests/testkit"
)

// trio is a NATS cluster of three servers with JetStream enabled.
type trio struct {
	t       *testing.T
	options [3]*server.Options
	servers [3]*server.Server
	latest  [3]atomic.Pointer[server.Server] // like servers, for other goroutines; never cleared
}

func newTrio(t *testing.T) *trio {
	c := &trio{t: t}
	var routes []*url.URL
	for i := range c.options {
		routes = append(routes, &url.URL{Scheme: "nats", Host: fabrictest.FreeAddress(t)})
		c.options[i] = &server.Options{
			ServerName:         fmt.Sprintf("s%d", i),
			Host:               testkit.Host(t),
			Port:               -1,
			NoSigs:             true,
			NoLog:              true,
			JetStream:          true,
			StoreDir:           t.TempDir(),
			JetStreamMaxMemory: 64 << 20,
			JetStreamMaxStore:  1 << 30,
		}
	}
	for i, o := range c.options {
		host, port, err := embedded.SplitListen(routes[i].Host)
		if err != nil {
			t.Fatal(err)
		}
		o.Cluster = server.ClusterOpts{Name: "trio", Host: host, Port: port}
		o.Routes = routes
		c.start(i)
	}
	t.Cleanup(func() {
		for i := range c.servers {
			c.stop(i)
		}
	})
	c.whole()
	return c
}

func (c *trio) start(i int) {
	s, err := server.NewServer(c.options[i].Clone())
	if err != nil {
		c.t.Fatal(err)
	}
	s.Start()
	if !s.ReadyForConnections(natstest.Patience) {
		c.t.Fatal("server does not listen")
	}
	c.options[i].Port = fabrictest.Port(s) // reuse the port after a restart
	c.servers[i] = s
	c.latest[i].Store(s)
}

// replicasOf lets a node serve the tables of server i, as if that server were embedded.
func (c *trio) replicasOf(i int) func(string) map[string]history.Replica {
	return func(live string) map[string]history.Replica {
		all := map[string]history.Replica{}
		for name, r := range embedded.ReplicasOf(c.latest[i].Load(), live) {
			all[name] = r
		}
		return all
	}
}

func (c *trio) stop(i int) {
	if c.servers[i] != nil {
		natstest.StopServer(c.servers[i])
		c.servers[i] = nil
	}
}

// whole waits until all servers are up and the streams have leaders.
func (c *trio) whole() {
	c.t.Helper()
	natstest.Eventually(c.t, "the cluster is whole", func() bool {
		for _, s := range c.servers {
			if s == nil || s.Healthz(&server.HealthzOptions{JSMetaOnly: true}).Status != "ok" || s.NumRoutes() < 2 {
				return false
			}
		}
		return true
	})
}

func (c *trio) urls() string {
	var all []string
	for _, o := range c.options {
		all = append(all, fmt.Sprintf("nats://%s:%d", o.Host, o.Port))
	}
	return strings.Join(all, ",")
}

// record records one event on a channel, which is either a call to a node's Receiver or an
// action of the test.
type record struct {
	kind byte // 'a' subscribed at a position, 'd' delivery, 'l' loss, 'e' unsubscribed
	inc  string
	seq  uint64
	text string
}

// ledger is a Receiver that records every call, for later comparison with the stream's
// contents.
type ledger struct {
	fabrictest.Sink
	mu      sync.Mutex
	entries map[string][]record // keyed by channel
}

func newLedger() *ledger { return &ledger{entries: make(map[string][]record)} }

func (l *ledger) note(channel string, e record) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.entries[channel] = append(l.entries[channel], e)
}

func (l *ledger) Deliver(_ string, p *clientv1.Publication) {
	l.note(p.Channel, record{'d', "", p.Seq, string(p.Data)})
}

func (l *ledger) Lost(_, channel string, p *clientv1.Position) {
	l.note(channel, record{'l', p.Incarnation, p.Seq, ""})
}

// last returns the newest position in a channel. ok is false if the channel is not
// subscribed.
func (l *ledger) last(channel string) (p *clientv1.Position, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	p = &clientv1.Position{}
	for _, e := range l.entries[channel] {
		switch e.kind {
		case 'a', 'l':
			p.Incarnation, p.Seq, ok = e.inc, e.seq, true
		case 'd':
			p.Seq = max(p.Seq, e.seq)
		case 'e':
			ok = false
		}
	}
	return p, ok
}

// truth holds the publications that the stream stored, by channel and sequence number.
type truth struct {
	mu    sync.Mutex
	texts map[string]map[uint64]string
	order map[string][]uint64
}

func newTruth() *truth {
	return &truth{texts: make(map[string]map[uint64]string), order: make(map[string][]uint64)}
}

func (r *truth) add(channel string, seq uint64, text string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.texts[channel] == nil {
		r.texts[channel] = make(map[uint64]string)
	}
	r.texts[channel][seq] = text
	r.order[channel] = append(r.order[channel], seq)
}

// next returns the channel's first sequence number after seq, or 0 if there is none.
func (r *truth) next(channel string, seq uint64) uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, s := range r.order[channel] {
		if s > seq {
			return s
		}
	}
	return 0
}

// check verifies the entries that a node recorded for a channel. It returns an error if
// there is a gap, a duplicate or an out-of-order message, or if the entries end before the
// stream does.
func (r *truth) check(channel string, entries []record) (lost int, err error) {
	at, on := uint64(0), false
	for i, e := range entries {
		switch e.kind {
		case 'a':
			at, on = e.seq, true
		case 'e':
			on = false
		case 'l':
			lost++
			if on && e.seq < at {
				return lost, fmt.Errorf("%s: record %d: lost up to %d after %d", channel, i, e.seq, at)
			}
			at = max(at, e.seq)
		case 'd':
			precedesStart := e.seq <= at && i > 0 && entries[i-1].kind == 'a'
			if !on || precedesStart {
				continue // predates the subscription
			}
			if want := r.next(channel, at); e.seq != want || e.text != r.texts[channel][want] {
				return lost, fmt.Errorf("%s: record %d: got %d %q after %d, want %d %q",
					channel, i, e.seq, e.text, at, want, r.texts[channel][want])
			}
			at = e.seq
		}
	}
	if on && r.next(channel, at) != 0 {
		return lost, fmt.Errorf("%s: ends at %d, and %d is missing", channel, at, r.next(channel, at))
	}
	return lost, nil
}

// resumed records one Fetch call and its result.
type resumed struct {
	node      int
	channel   string
	since, at uint64 // the at field is the node's position before the call
	seqs      []uint64
	recovered bool
}

// checkResume compares the result of a Fetch with the stored publications.
func (r *truth) checkResume(q resumed) error {
	if !q.recovered {
		return nil
	}
	at := q.since
	for _, seq := range q.seqs {
		if want := r.next(q.channel, at); seq != want {
			return fmt.Errorf("%s: resume since %d: got %d after %d, want %d", q.channel, q.since, seq, at, want)
		}
		at = seq
	}
	if at < q.at && r.next(q.channel, at) != 0 && r.next(q.channel, at) <= q.at {
		return fmt.Errorf("%s: resume since %d ends at %d, but the node had delivered %d", q.channel, q.since, at, q.at)
	}
	return nil
}

// model is one test run in which two nodes use a NATS cluster under random faults.
type model struct {
	t        *testing.T
	rng      *rand.Rand
	cluster  *trio
	gates    [2]*fabrictest.Dialer
	loss     [2]*atomic.Uint64 // number of live messages dropped out of every 256
	ledgers  [2]*ledger
	nodes    [2]*fabric.Fabric
	channels []string
	truth    *truth

	mu      sync.Mutex
	resumes []resumed
	failed  int // number of resumes that returned an error
}

// withEachModel runs a test with and without tables of ends. The stream keeps that many messages per channel.
func withEachModel(t *testing.T, keep int, test func(*testing.T, *model)) {
	t.Parallel()
	for name, hasTables := range map[string]bool{"external": false, "tables": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			seed := uint64(time.Now().UnixNano())
			t.Logf("seed %d", seed)
			test(t, newModel(t, seed, keep, hasTables))
		})
	}
}

func newModel(t *testing.T, seed uint64, keep int, hasTables bool) *model {
	m := &model{t: t, rng: rand.New(rand.NewPCG(seed, 0)), cluster: newTrio(t), truth: newTruth()}
	for i := range 8 {
		m.channels = append(m.channels, fmt.Sprintf("h.c%d", i))
	}
	for i := range m.nodes {
		m.gates[i], m.loss[i], m.ledgers[i] = fabrictest.NewDialer(), new(atomic.Uint64), newLedger()
		cfg := fabrictest.ExternalConfig(m.cluster.urls())
		cfg.NodeID, cfg.Dialer = fmt.Sprintf("n%d", i+1), m.gates[i]
		cfg.Classes = history.Classes{fabrictest.HistoryClass("h.>")}
		cfg.Classes[0].HistoryMessages = keep
		cfg.RecoveryMessages = 1_000_000 // on a busy machine, a node may fall far behind
		dice, loss := rand.New(rand.NewPCG(seed, uint64(i+1))), m.loss[i]
		cfg.DataConns = 1 // the random source is not safe for concurrent use
		cfg.Hooks.DropLive = func(*nats.Msg) bool { return dice.Uint64N(256) < loss.Load() }
		if i == 0 {
			cfg.Hooks.DigestThreshold = 1
		}
		if hasTables {
			cfg.Hooks.OwnReplicas = m.cluster.replicasOf(i)
		}
		m.nodes[i] = fabrictest.Open(t, cfg, m.ledgers[i])
		fabrictest.EventuallyStored(t, m.nodes[i])
	}
	sweepAlways(m.nodes[1])
	for i := range m.nodes {
		for _, channel := range m.channels {
			m.subscribe(i, channel)
		}
	}
	return m
}

// subscribe retries the subscription until it succeeds.
func (m *model) subscribe(node int, channel string) {
	m.t.Helper()
	ok := natstest.Poll(func() bool {
		ready := make(chan error, 1)
		m.nodes[node].Subscribe("acme", channel, func(p *clientv1.Position, err error) {
			if err == nil {
				m.ledgers[node].note(channel, record{'a', p.Incarnation, p.Seq, ""})
			}
			ready <- err
		})
		return natstest.Take(m.t, "ready", ready) == nil
	})
	if !ok {
		m.t.Fatalf("node %d does not get %s", node, channel)
	}
}

// publishLoop publishes until ctx is done. It retries each message until the message is
// stored.
func (m *model) publishLoop(ctx context.Context, nc *nats.Conn, channel string, rng *rand.Rand) {
	js, err := jetstream.New(nc)
	if err != nil {
		m.t.Error(err)
		return
	}
	for n := 0; ctx.Err() == nil; n++ {
		text := fmt.Sprintf("%s-%d", channel, n)
		msg := &nats.Msg{
			Subject: "hw.pub.acme." + channel,
			Data:    []byte(text),
			Header:  nats.Header{"Nats-Msg-Id": {text}},
		}
		store := func() bool {
			once, cancel := context.WithTimeout(context.Background(), time.Second)
			defer cancel()
			var ack *jetstream.PubAck
			if ack, err = js.PublishMsg(once, msg); err == nil {
				m.truth.add(channel, ack.Sequence, text)
			}
			return err == nil
		}
		// A NATS server that loses and regains the leadership can keep the ID of a message that it has
		// dropped (processStreamLeaderChange in 2.15.3). A backend must then retry until the ID expires.
		if !natstest.Poll(store) && isDuplicatePending(err) {
			testkit.PollFor(streams.DuplicateWindow+natstest.Patience, store)
		}
		if err != nil {
			m.t.Errorf("%s was never stored: %v", text, err)
			return
		}
		if rng.IntN(8) == 0 {
			ticks.Sleep(ctx, time.Duration(rng.IntN(40))*time.Millisecond) // makes the load bursty
		}
	}
}

// isDuplicatePending reports whether err is "duplicate message id is in process".
func isDuplicatePending(err error) bool {
	refusal, ok := errors.AsType[*jetstream.APIError](err)
	return ok && refusal.ErrorCode == 10158
}

// resume fetches the publications after a random earlier position from a random node.
func (m *model) resume() {
	node, channel := m.rng.IntN(len(m.nodes)), m.channels[m.rng.IntN(len(m.channels))]
	m.ledgers[node].mu.Lock()
	entries := m.ledgers[node].entries[channel]
	e := entries[m.rng.IntN(len(entries))]
	m.ledgers[node].mu.Unlock()
	p, on := m.ledgers[node].last(channel)
	if e.kind == 'e' || !on {
		return
	}
	at := p.Seq
	m.nodes[node].Fetch("acme", channel, &clientv1.Position{Incarnation: p.Incarnation, Seq: e.seq},
		func(pubs []*clientv1.Publication, recovered bool, err error) {
			q := resumed{node, channel, e.seq, at, nil, recovered}
			for _, pub := range pubs {
				q.seqs = append(q.seqs, pub.Seq)
			}
			m.mu.Lock()
			defer m.mu.Unlock()
			if err != nil {
				m.failed++
				return
			}
			m.resumes = append(m.resumes, q)
		})
}

// churn unsubscribes from a random channel and subscribes again.
func (m *model) churn() {
	node, channel := m.rng.IntN(len(m.nodes)), m.channels[m.rng.IntN(len(m.channels))]
	m.ledgers[node].note(channel, record{kind: 'e'})
	m.nodes[node].Unsubscribe("acme", channel)
	m.subscribe(node, channel)
}

// fault injects one random fault, which must not cause any message to be lost.
func (m *model) fault() string {
	node, i := m.rng.IntN(len(m.nodes)), m.rng.IntN(3)
	switch m.rng.IntN(7) {
	case 0:
		m.gates[node].Cut()
		return "cut"
	case 1:
		m.loss[node].Store(64)
		return "loss"
	case 2:
		m.loss[node].Store(0)
		return "no loss"
	case 3:
		m.cluster.whole()
		m.cluster.stop(i)
		m.cluster.start(i)
		return "server restart"
	case 4:
		nc := natstest.Connect(m.t, m.cluster.urls())
		_, _ = nc.Request("$JS.API.STREAM.LEADER.STEPDOWN.HW_hw_h_all", nil, time.Second)
		nc.Close()
		return "new leader"
	case 5:
		m.churn()
		return "churn"
	}
	m.gates[node].Hold()
	m.resume()
	m.gates[node].Cut()
	return "stall"
}

// run injects faults for the given number of steps and then verifies the results.
func (m *model) run(steps int) (lost int) {
	ctx, cancel := context.WithCancel(m.t.Context())
	var publishers sync.WaitGroup
	for i, channel := range m.channels {
		nc := natstest.Connect(m.t, m.cluster.urls())
		rng := rand.New(rand.NewPCG(m.rng.Uint64(), uint64(i)))
		publishers.Go(func() { m.publishLoop(ctx, nc, channel, rng) })
	}
	for range steps {
		m.fault()
		for range m.rng.IntN(20) {
			m.resume()
		}
		ticks.Sleep(ctx, time.Duration(m.rng.IntN(200))*time.Millisecond)
	}
	cancel()
	publishers.Wait()
	for i := range m.nodes {
		m.loss[i].Store(0)
	}
	m.cluster.whole()
	for _, f := range m.nodes {
		fabrictest.EventuallyReady(m.t, f)
		fabrictest.EventuallyStored(m.t, f)
		f.Parts().CheckChannels()
		natstest.Eventually(m.t, "all resumes are answered", func() bool { return f.Stats().FetchesPending == 0 })
	}
	return m.verdict()
}

// verdict waits until every node has caught up on every channel, and then verifies the
// deliveries. It returns the number of reported losses.
func (m *model) verdict() (lost int) {
	for i := range m.nodes {
		for _, channel := range m.channels {
			check := func() (int, error) {
				m.ledgers[i].mu.Lock()
				defer m.ledgers[i].mu.Unlock()
				return m.truth.check(channel, m.ledgers[i].entries[channel])
			}
			_ = natstest.Poll(func() bool {
				_, err := check()
				return err == nil || !strings.Contains(err.Error(), "ends at")
			})
			n, err := check()
			lost += n
			if err != nil {
				m.t.Errorf("node %d: %v", i+1, err)
			}
		}
	}
	for _, q := range m.resumes {
		if err := m.truth.checkResume(q); err != nil {
			m.t.Errorf("node %d: %v", q.node+1, err)
		}
	}
	return lost
}

// TestModel runs two nodes and eight channels on a NATS cluster under random faults. It
// verifies that no publication is missing, duplicated or out of order. The stream retains
// everything, so no loss may be reported and every resume must succeed.
func TestModel(t *testing.T) {
	withEachModel(t, 1_000_000, func(t *testing.T, m *model) {
		lost := m.run(30)
		unproven := 0
		for _, q := range m.resumes {
			if !q.recovered {
				unproven++
				t.Errorf("node %d: %s since %d: not recovered", q.node+1, q.channel, q.since)
			}
		}
		if lost != 0 {
			t.Errorf("%d channels were told lost", lost)
		}
		m.report(lost, unproven)
	})
}

// TestModelWithTrimming is like TestModel, but the stream retains very few messages. It
// verifies that every resulting loss is reported.
func TestModelWithTrimming(t *testing.T) {
	withEachModel(t, 2, func(_ *testing.T, m *model) { m.report(m.run(15), 0) })
}

func (m *model) report(lost, unproven int) {
	recovered := 0
	for _, q := range m.resumes {
		if q.recovered {
			recovered++
		}
	}
	published := 0
	for _, order := range m.truth.order {
		published += len(order)
	}
	for i, f := range m.nodes {
		s := f.Stats()
		m.t.Logf(
			"node %d: heals %d, healed %d, lost %d, held dropped %d, checks %d, reads %d, errors %d, reconnects %d",
			i+1,
			s.Heals,
			s.Healed,
			s.LostChannels,
			s.HeldDropped,
			s.HistoryChecks,
			s.StreamReads,
			s.StreamReadErrors,
			s.Reconnects,
		)
		fabrictest.Close(m.t, f) // close before the servers stop
	}
	m.t.Logf("%d published; %d resumes, %d recovered, %d unproven, %d with an error; %d losses told",
		published, len(m.resumes), recovered, unproven, m.failed, lost)
}

// TestHistoryInAClusterOfEmbeddedServers verifies that three embedded servers form one NATS
// cluster, and that history survives the loss of one server.
func TestHistoryInAClusterOfEmbeddedServers(t *testing.T) {
	t.Parallel()
	name, routes := fabrictest.ClusterName(), []string(nil)
	for range 3 {
		routes = append(routes, fabrictest.FreeAddress(t))
	}
	var nodes [3]*fabric.Fabric
	var stories [3]*fabrictest.Story
	for i := range nodes {
		cfg := fabrictest.StoredConfig(t)
		cfg.NodeID = fmt.Sprintf("n%d", i+1)
		cfg.Reconcile = func() bool { return i == 0 }
		cfg.Embedded.Cluster = embedded.Cluster{Name: name, Listen: routes[i]}
		for j, route := range routes {
			if j != i {
				cfg.Embedded.Cluster.Routes = append(cfg.Embedded.Cluster.Routes, "nats://"+route)
			}
		}
		stories[i] = fabrictest.NewStory(t)
		nodes[i] = fabrictest.Open(t, cfg, stories[i])
	}
	for i, f := range nodes {
		fabrictest.EventuallyReady(t, f)
		fabrictest.EventuallyStored(t, f)
		fabrictest.Follow(t, f, stories[i], "h.room")
	}
	nc := natstest.Connect(t, nodes[0].URL())
	if n := natstest.StreamOf(t, nc, "HW_hw_h_all").CachedInfo().Config.Replicas; n != 3 {
		t.Errorf("got %d replicas, want 3", n)
	}
	nc.Close()
	fabrictest.Say(t, nodes[0], "h.room", "1", "2")
	for _, s := range stories {
		s.Wait("h.room", "1", "2")
	}
	wantCheckAfterSilence(t, nodes[2], "n2")
	fabrictest.Close(t, nodes[0])
	fabrictest.Say(t, nodes[1], "h.room", "3")
	for i := range 2 {
		stories[i+1].Wait("h.room", "1", "2", "3")
	}
	at := stories[2].Snapshot("h.room").At
	fabrictest.WantFetch(t, fabrictest.CatchUp(t, nodes[2], "h.room", at), "1", "2", "3")
}

// wantCheckAfterSilence simulates a network partition in which another node's server sends
// no peer heartbeats, although not for so long that f forgets it. It verifies that f compares its
// channels with their streams when the heartbeats resume.
func wantCheckAfterSilence(t *testing.T, f *fabric.Fabric, other string) {
	t.Helper()
	before := f.Parts().Ordered.Counters.CheckAlls.Load()
	core.ServerOf(f.Role()).Servers().RecordHeartbeat(other, "", time.Now().Add(-2*f.Parts().Config.CanaryTimeout))
	natstest.Eventually(t, "the channels are checked", func() bool {
		return f.Parts().Ordered.Counters.CheckAlls.Load() > before
	})
}
