//go:build slow

package actors

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"sync"
	"testing"
	"time"

	"hawser/actors/ports"
	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
	"hawser/tests/testkit"
)

// TestHistoryAgainstModel makes clients subscribe, leave and resume at random during sliced
// fan-outs. Meanwhile, buffers are evicted, the stream is trimmed and recreated, deliveries
// are lost, and the broker responds late. Each client tracks its position like an SDK. The
// test verifies that a client always receives either the next publication or a notice of
// the gap.
func TestHistoryAgainstModel(t *testing.T) {
	r := testkit.Random(t)
	for round := range 15 {
		m := newHistoryModel(t, r)
		for range 8 {
			m.phase()
		}
		m.w.close()
		if t.Failed() {
			t.Fatalf("in round %d", round)
		}
	}
}

type historyModel struct {
	w       *world
	r       *rand.Rand
	streams map[string]*fakeStream
	readers []*reader
	births  int // number of epochs so far
	between int // number of steps left to run between slices
}

// reader is a client that tracks its position in each channel.
type reader struct {
	*client
	stands map[string]*clientv1.Position
	in     map[string]bool               // subscriptions that the client has requested
	live   map[string]bool               // subscriptions that the server has confirmed
	asked  map[uint32]*clientv1.Position // requested position, by command id
	id     uint32
}

func newHistoryModel(t *testing.T, r *rand.Rand) *historyModel {
	m := &historyModel{r: r, streams: map[string]*fakeStream{}}
	m.w = newWorld(t, func(c *Config) {
		c.Shards, c.HotMessages = 1, 1+r.IntN(20)
		c.HotBytes = 200 + r.IntN(20_000)
		c.HotTotalBytes = c.HotBytes
		c.Linger = time.Duration(r.IntN(2)) * DefaultLinger
	}).sliced(1 + r.IntN(4))
	for _, channel := range []string{"a", "b"} {
		m.streams[channel] = m.w.stream(channel)
	}
	for range 10 {
		m.readers = append(m.readers, m.dial(map[string]*clientv1.Position{}))
	}
	return m
}

// dial connects a reader that starts at the given positions.
func (m *historyModel) dial(stands map[string]*clientv1.Position) *reader {
	k := &reader{
		client: m.w.dial("ann"),
		stands: stands,
		in:     map[string]bool{},
		live:   map[string]bool{},
		asked:  map[uint32]*clientv1.Position{},
	}
	k.onFlush = m.flushed
	return k
}

// phase queues random steps while the shard is blocked. It then unblocks the shard, runs
// more steps between slices, waits until the shard is idle, and checks what each client
// received.
func (m *historyModel) phase() {
	block := m.w.block(0)
	for range 40 {
		m.step()
	}
	m.between = 60
	close(block)
	m.w.idle()
	block = m.w.block(0)
	m.between = 0
	m.w.broker.holdFetch = false
	close(block)
	m.w.broker.answerFetches()
	m.w.idle()
	for _, k := range m.readers {
		m.read(k)
		m.arrived(k)
	}
}

// flushed runs one random step on the shard's goroutine if m.between is positive. It clears
// m.between during the step to prevent recursion.
func (m *historyModel) flushed() {
	if left := m.between; left > 0 {
		m.between = 0
		m.step()
		m.between = left - 1
	}
}

func (m *historyModel) step() {
	i, channel := m.r.IntN(len(m.readers)), []string{"a", "b"}[m.r.IntN(2)]
	k, f := m.readers[i], m.streams[channel]
	switch p := m.r.IntN(200); {
	case p < 90:
		pub := f.publish(channel, uint64(m.r.IntN(3)))
		m.w.system.Deliver("acme", channel, pub.Seq, pub.Data)
	case p < 140:
		k.id++
		k.asked[k.id] = m.since(k, channel)
		k.say(subscribeSince(k.id, channel, k.asked[k.id]))
		k.in[channel] = true
	case p < 170:
		k.say(unsubscribeMessage(0, channel))
		k.in[channel] = false
	case p < 180:
		m.read(k)
		k.conn.SocketClosed(cause.PeerLost)
		m.readers[i] = m.dial(k.stands)
	case p < 185:
		m.w.broker.holdFetch = true
	case p < 189:
		m.w.broker.holdFetch = false
		m.w.broker.answerFetches()
	case p < 193:
		f.mu.Lock()
		f.trimmed = max(f.trimmed, len(f.pubs)-m.r.IntN(10))
		f.mu.Unlock()
	case p < 194:
		m.w.system.topics.expire(m.w.system.millis.Load() + uint32(DefaultLinger.Milliseconds()))
	case p < 198: // the node misses some publications
		f.publish(channel, 0)
		m.w.system.Lost("acme", channel, f.position())
	default:
		m.births++
		f.mu.Lock()
		f.epoch, f.pubs, f.trimmed, f.seq = fmt.Sprint("b", m.births), nil, 0, uint64(m.r.IntN(3))
		f.mu.Unlock()
		m.w.system.Lost("acme", channel, f.position())
	}
}

// since returns the position to subscribe from, which is either nil or the position that k
// has read up to. Frames that k has not read yet are then delivered again, as they would be
// to a client that resubscribes without waiting.
func (m *historyModel) since(k *reader, channel string) *clientv1.Position {
	if m.r.IntN(6) == 0 {
		return nil
	}
	return k.stands[channel]
}

// read processes the frames that k has received.
func (m *historyModel) read(k *reader) {
	for _, frame := range k.take() {
		messages, err := codec.DecodeServer(codec.JSON, []byte(frame))
		if err != nil {
			continue
		}
		if s := messages[0].GetSubscribed(); s != nil {
			m.subscribed(k, messages[0].Id, s)
		} else if p := messages[0].GetPublication(); p != nil {
			m.publication(k, p)
		} else if u := messages[0].GetUnsubscribed(); u != nil {
			k.live[u.Channel] = false
		}
	}
}

// arrived fails the test unless k has reached the end of every channel that it subscribed
// to.
func (m *historyModel) arrived(k *reader) {
	for channel, in := range k.in {
		if k.live[channel] != in {
			m.w.t.Errorf("%s: subscribed %v, want %v", channel, k.live[channel], in)
		}
		end := m.streams[channel].position()
		if in && !isSamePosition(k.stands[channel], end) {
			m.w.t.Errorf("%s: the reader stands at %v, the channel at %v", channel, k.stands[channel], end)
		}
	}
}

func (m *historyModel) subscribed(k *reader, id uint32, s *clientv1.Subscribed) {
	since := k.asked[id]
	if !s.Recoverable || s.Position == nil {
		m.w.t.Errorf("%s: subscribed without a position: %v", s.Channel, s)
	}
	if s.Recovered && !isSamePosition(since, s.Position) {
		m.w.t.Errorf("%s: recovered at %v, the reader asked for %v", s.Channel, s.Position, since)
	}
	k.stands[s.Channel], k.live[s.Channel] = s.Position, true
}

func isSamePosition(got, want *clientv1.Position) bool {
	return got.GetIncarnation() == want.Incarnation && got.GetSeq() == want.Seq
}

func (m *historyModel) publication(k *reader, p *clientv1.Publication) {
	stands := k.stands[p.Channel]
	f := m.streams[p.Channel]
	f.mu.Lock()
	defer f.mu.Unlock()
	if !k.live[p.Channel] || stands == nil {
		m.w.t.Errorf("%s/%d outside of a subscription", p.Channel, p.Seq)
		return
	}
	if stands.Incarnation == f.epoch { // publications of earlier epochs can no longer be looked up
		i := slices.IndexFunc(f.pubs, func(q *clientv1.Publication) bool { return q.Seq > stands.Seq })
		if i < 0 || f.pubs[i].Seq != p.Seq {
			m.w.t.Errorf("%s: got %d after %d, which is not the next", p.Channel, p.Seq, stands.Seq)
		}
	}
	k.stands[p.Channel] = &clientv1.Position{Incarnation: stands.Incarnation, Seq: p.Seq}
}

// TestHistoryUnderContention is a concurrent version of TestHistoryAgainstModel. The
// publisher, the broker and each client run on separate goroutines. The clients are spread
// over two shards and repeatedly subscribe and leave, triggering a few publications each
// time.
func TestHistoryUnderContention(t *testing.T) {
	const clients, rounds = 6, 150
	w := newWorld(t, func(c *Config) { c.HotMessages = 8 })
	f := w.stream("news")
	f.publish("news", 0)
	w.broker.holdFetch = true
	due := make(chan struct{}, 64) // one element per publication to send; closed when the clients are done
	stop := make(chan struct{})    // closed at the same time as due
	var background, all sync.WaitGroup
	background.Go(func() {
		for range due {
			p := f.publish("news", 1)
			w.system.Deliver("acme", "news", p.Seq, p.Data)
		}
	})
	background.Go(func() {
		for {
			select {
			case <-stop:
				return
			default:
				w.broker.answerFetches()
				runtime.Gosched()
			}
		}
	})
	for n := range clients {
		all.Go(func() {
			stands := at(1)
			c := w.dial("ann")
			for i := range rounds {
				for range n {
					due <- struct{}{}
				}
				c.say(subscribeSince(1, "news", stands))
				due <- struct{}{}
				w.waitFor(c, "subscribed")
				if i%3 == 0 {
					due <- struct{}{}
					w.waitFor(c, "publication")
				}
				c.say(unsubscribeMessage(2, "news"))
				w.waitFor(c, "unsubscribed")
				stands = follow(t, stands, c.take())
			}
		})
	}
	all.Wait()
	close(due)
	close(stop)
	background.Wait()
	w.broker.answerFetches()
	w.recorder.mu.Lock()
	defer w.recorder.mu.Unlock()
	if w.recorder.recovered[ports.RecoveredHot] == 0 || w.recorder.recovered[ports.RecoveredFetched] == 0 {
		t.Errorf("recovered %v: want some from memory and some from the broker", w.recorder.recovered)
	}
}

// follow reads frames like an SDK and returns the new position. It expects consecutive odd
// sequence numbers.
func follow(t *testing.T, stands *clientv1.Position, frames []string) *clientv1.Position {
	for _, frame := range frames {
		messages, err := codec.DecodeServer(codec.JSON, []byte(frame))
		if err != nil {
			continue
		}
		if s := messages[0].GetSubscribed(); s != nil {
			if s.Recovered && s.Position.Seq != stands.Seq {
				t.Errorf("recovered at %d, stood at %d", s.Position.Seq, stands.Seq)
			}
			stands = s.Position
		} else if p := messages[0].GetPublication(); p != nil {
			if p.Seq != stands.Seq+2 {
				t.Errorf("got %d after %d", p.Seq, stands.Seq)
			}
			stands = at(p.Seq)
		}
	}
	return stands
}
