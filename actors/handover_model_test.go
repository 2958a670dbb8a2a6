package actors

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
)

// TestHandoverAgainstModel hands over at random points, while clients read slowly, the broker
// fails or is slow, and commands are in flight. Each client checks every message that it receives.
func TestHandoverAgainstModel(t *testing.T) {
	for seed := range uint64(8) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { runHandoverModel(t, rand.New(rand.NewPCG(seed, 36))) })
	}
}

var (
	modelHistories = []string{"kept.a", "kept.b"}
	modelChannels  = append([]string{"live", "state.a", "state.b"}, modelHistories...)
	redOnly        = []*clientv1.Condition{{Tag: "color", Is: "in", Values: []string{"red"}}}
)

type handoverModel struct {
	*lineage
	random  *rand.Rand
	states  *fakeStates
	clients []*modelClient
	trims   bool // if true, publications may be deleted before clients have received them
}

// modelClient is what a client knows.
type modelClient struct {
	*peer
	lastID     uint32
	unanswered map[uint32]*clientv1.ClientMessage
	subs       map[string]*modelSubscription
	copies     replicas
}

type modelSubscription struct {
	seq      uint64
	filtered bool
}

func runHandoverModel(t *testing.T, r *rand.Rand) {
	m := &handoverModel{random: r, trims: r.IntN(4) == 0}
	m.lineage = newLineage(t, func() *world { return m.startProcess(t) })
	m.w.broker.streams = map[string]*fakeStream{"kept.a": {epoch: "a"}, "kept.b": {epoch: "b"}}
	m.states.fill("state.a", 12, 9000) // a snapshot has several parts
	for range 5 {
		m.clients = append(m.clients, &modelClient{peer: m.dial("ann"), unanswered: map[uint32]*clientv1.ClientMessage{}, subs: map[string]*modelSubscription{}, copies: replicas{}})
	}
	for range 250 {
		m.step()
	}
	for _, c := range m.clients {
		c.allow(math.MaxInt)
	}
	for range 8 {
		m.answerBroker()
		m.w.tick(m.w.system.config.TickInterval() / 100)
	}
	for _, c := range m.clients {
		m.read(c)
		if len(c.unanswered) > 0 {
			t.Errorf("unanswered commands: %v", c.unanswered)
		}
		for channel, sub := range c.subs {
			if next := m.next(channel, sub); next != 0 {
				t.Errorf("%s: the client is at %d and lacks %d", channel, sub.seq, next)
			}
			if strings.HasPrefix(channel, "state.") && !c.copies.isCurrent(channel, m.states) {
				t.Errorf("%s has not converged", channel)
			}
		}
	}
	if n := m.w.system.rejoins.count.Load(); n != 0 {
		t.Errorf("%d subscriptions have not been restored", n)
	}
}

func (m *handoverModel) startProcess(t *testing.T) *world {
	w, f := newStateWorld(t, func(c *Config) {
		c.Shards, c.HotMessages, c.OutboxBytes = 1+m.random.IntN(3), m.random.IntN(6), 128<<10
	})
	for _, sh := range w.system.shards {
		sh.slice = 1 + m.random.IntN(4)
	}
	if f.versions = map[string]map[string]string{}; m.states != nil {
		f.epoch, f.seq, f.channels, f.versions = m.states.epoch, m.states.seq, m.states.channels, m.states.versions
	}
	m.states = f
	return w
}

func (m *handoverModel) step() {
	r, c := m.random, m.clients[m.random.IntN(len(m.clients))]
	switch n := r.IntN(100); {
	case n < 30:
		m.change()
	case n < 60:
		m.command(c)
	case n < 70:
		c.allow([]int{0, 7, 500, 20_000, math.MaxInt}[r.IntN(5)])
	case n < 76:
		m.disturbBroker()
	case n < 84:
		m.answerBroker()
	case n < 88:
		m.w.tick(m.w.system.config.TickInterval() / 100)
	case n < 91:
		h := m.freeze()
		m.answerBroker()
		if r.IntN(2) == 0 {
			m.export(h)
		}
		m.resume(h)
	default:
		h := m.freeze()
		if r.IntN(2) == 0 {
			m.answerBroker()
		}
		state := m.export(h)
		m.replace(h)
		for range r.IntN(10) {
			m.change()
		}
		m.disturbBroker()
		m.load(state)
	}
	m.read(c)
}

// change publishes to a channel with history or updates a state channel.
func (m *handoverModel) change() {
	r := m.random
	if r.IntN(2) == 0 {
		m.states.write([]string{"state.a", "state.b"}[r.IntN(2)], setOp(fmt.Sprint("k", r.IntN(12)), `"`+strings.Repeat("y", r.IntN(9000))+`"`))
		return
	}
	// Without a hot buffer, each publication during a fetch requires another fetch, and the client is told
	// of a gap after maxFetches. The model does not allow that gap, so let the running fetches finish.
	if m.w.system.config.HotMessages == 0 {
		m.w.settle()
	}
	channel := modelHistories[r.IntN(2)]
	stream := m.w.broker.streams[channel]
	stream.mu.Lock()
	stream.seq += 1 + uint64(r.IntN(2))
	p := &clientv1.Publication{Channel: channel, Seq: stream.seq, Data: []byte("1"), Tags: map[string]string{"color": []string{"red", "blue"}[r.IntN(2)]}}
	if stream.pubs = append(stream.pubs, p); m.trims && r.IntN(5) == 0 {
		stream.trimmed = len(stream.pubs) - 1
	}
	stream.mu.Unlock()
	m.w.system.DeliverPublication("acme", p)
}

func (m *handoverModel) command(c *modelClient) {
	r, channel := m.random, modelChannels[m.random.IntN(len(modelChannels))]
	c.lastID++
	var command *clientv1.ClientMessage
	switch n := r.IntN(10); {
	case n < 6:
		command = subscribeMessage(c.lastID, channel)
		if stream := m.w.broker.streams[channel]; stream != nil {
			if r.IntN(2) == 0 {
				command.GetSubscribe().Filter = redOnly
			}
			if r.IntN(2) == 0 {
				command.GetSubscribe().Since = &clientv1.Position{Incarnation: stream.epoch}
			}
		}
	case n < 8:
		command = unsubscribeMessage(c.lastID, channel)
	case n < 9:
		command = rpcMessage(c.lastID, "shop.order", "1")
	default:
		command = publishMessage(c.lastID, "kept.a", "1")
	}
	c.unanswered[c.lastID] = command
	c.say(command)
}

func (m *handoverModel) disturbBroker() {
	b, r := m.w.broker, m.random
	b.mu.Lock()
	defer b.mu.Unlock()
	b.hold, b.holdFetch, b.fail, b.fetchErr = r.IntN(3) == 0, r.IntN(3) == 0, nil, nil
	switch r.IntN(6) {
	case 0:
		b.fail = errFake503
	case 1:
		b.fetchErr = errFake503
	}
}

// answerBroker repairs the broker and completes everything that is waiting for it.
func (m *handoverModel) answerBroker() {
	b := m.w.broker
	b.mu.Lock()
	requests, acks := b.requests, b.slowAcks
	b.hold, b.holdFetch, b.fail, b.fetchErr, b.requests, b.slowAcks = false, false, nil, nil, nil, nil
	b.mu.Unlock()
	b.answerAll(nil)
	b.answerFetches()
	for _, q := range requests {
		q.done([]byte("1"), nil)
	}
	for _, ack := range acks {
		ack(nil, nil)
	}
}

// next returns the sequence number of the next publication for a subscription, or 0.
func (m *handoverModel) next(channel string, sub *modelSubscription) uint64 {
	if stream := m.w.broker.streams[channel]; stream != nil {
		if i := slices.IndexFunc(stream.pubs, func(p *clientv1.Publication) bool {
			return p.Seq > sub.seq && (!sub.filtered || p.Tags["color"] == "red")
		}); i >= 0 {
			return stream.pubs[i].Seq
		}
	}
	return 0
}

func (m *handoverModel) read(c *modelClient) {
	frames := c.take()
	for _, frame := range frames {
		decoded, err := codec.DecodeServer(codec.JSON, []byte(frame))
		if err != nil || !m.accept(c, decoded[0]) {
			m.t.Fatalf("unexpected frame %.200s (%v)", frame, err)
		}
	}
	c.copies.read(&client{w: m.w, frames: frames}, m.states)
}

// accept applies a message, and reports whether the protocol allows it.
func (m *handoverModel) accept(c *modelClient, message *clientv1.ServerMessage) bool {
	command, subscribed := c.unanswered[message.Id], message.GetSubscribed()
	delete(c.unanswered, message.Id)
	switch {
	case command != nil && subscribed != nil:
		isNew := c.subs[subscribed.Channel] == nil
		c.subs[subscribed.Channel] = &modelSubscription{seq: subscribed.GetPosition().GetSeq(), filtered: command.GetSubscribe().Filter != nil}
		return isNew
	case command != nil:
		delete(c.subs, message.GetUnsubscribed().GetChannel())
		return true
	case message.Id != 0:
		return false // a second response
	case subscribed != nil:
		sub, seq := c.subs[subscribed.Channel], subscribed.GetPosition().GetSeq()
		if sub == nil || seq < sub.seq {
			return false
		}
		next := m.next(subscribed.Channel, sub)
		sub.seq = seq
		return !subscribed.Recovered && m.trims || subscribed.Recovered && sub.filtered && (next == 0 || next > seq)
	case message.GetPublication() != nil:
		p := message.GetPublication()
		sub := c.subs[p.Channel]
		if sub == nil || m.next(p.Channel, sub) != p.Seq {
			return false
		}
		sub.seq = p.Seq
		return true
	}
	return message.GetState() != nil // replicas.read checks the contents
}
