package actors

import (
	"fmt"
	"runtime"
	"strings"
	"sync"
	"testing"

	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
)

func subscribeLatest(id uint32, channel string, since *clientv1.Position) *clientv1.ClientMessage {
	m := subscribeSince(id, channel, since)
	m.GetSubscribe().Recover = "latest"
	return m
}

// subscribeIn returns a subscribe command that selects publications whose "in" tag has the
// given value.
func subscribeIn(id uint32, channel, value string, since *clientv1.Position) *clientv1.ClientMessage {
	m := subscribeSince(id, channel, since)
	m.GetSubscribe().Filter = []*clientv1.Condition{{Tag: "in", Is: "in", Values: []string{value}}}
	return m
}

// publishIn stores and delivers a publication whose "in" tag has the given value.
func (w *world) publishIn(channel, value string) {
	p := w.broker.streams[channel].publish(channel, 0)
	p.Tags = map[string]string{"in": value}
	w.system.DeliverPublication("acme", p)
}

func (c *client) asks(m *clientv1.ClientMessage, want string) *client {
	c.w.t.Helper()
	c.take()
	c.say(m)
	c.w.settle()
	c.hears(want)
	return c
}

// TestLatest verifies that a recover:latest subscription starts with the newest
// publication, no matter how many were missed. That publication is read from the broker
// once and then served from memory.
func TestLatest(t *testing.T) {
	w := newWorld(t, nil)
	w.stream("price")
	first := w.dial("").asks(subscribeLatest(2, "price", nil), "s2(a1/0 true)")
	w.publish("price", 5)
	w.settle()
	first.hears("1 2 3 4 5")
	w.forget()
	asked := len(w.broker.paged)
	for range 3 {
		w.dial("").asks(subscribeLatest(2, "price", nil), "s2(a1/4 true) 5")
	}
	w.dial("").asks(subscribeLatest(2, "price", at(2)), "s2(a1/4 true) 5")
	w.dial("").asks(subscribeLatest(2, "price", at(5)), "s2(a1/5 true)")
	w.dial("").asks(subscribeLatest(2, "price", &clientv1.Position{Incarnation: "x", Seq: 900}), "s2(a1/4 true) 5")
	if n := len(w.broker.paged) - asked; n != 1 {
		t.Errorf("asked the broker %d times, want once", n)
	}
	w.dial("").asks(subscribeLatest(2, "fire", nil), "s2(/0 false)") // a channel without history

	w.broker.fetchErr = errFake503
	w.forget()
	w.dial("").asks(subscribeLatest(2, "price", nil), "e2(503)")
}

// TestLatestAfterLoss verifies that recover:latest subscribers receive the newest
// publication after the node has lost publications. No gap is reported to them.
func TestLatestAfterLoss(t *testing.T) {
	w := newWorld(t, nil)
	f := w.stream("price")
	newest, all := w.dial("").asks(subscribeLatest(2, "price", nil), "s2(a1/0 true)"), w.dial("").subscribe("price")
	all.take()
	w.publish("price", 1)
	f.publish("price", 3) // seq 5, never delivered
	w.system.Lost("acme", "price", at(5))
	w.settle()
	newest.hears("1 s0(a1/4 true) 5")
	all.hears("1 s0(a1/5 false)")
	w.publish("price", 1)
	w.settle()
	newest.hears("6")
}

// TestFilter verifies that a subscriber with a filter receives only matching publications,
// whether they are live or recovered from memory or the broker. A subscriber without a
// filter receives all publications.
func TestFilter(t *testing.T) {
	w := newWorld(t, nil)
	w.stream("trades")
	all := w.dial("").subscribe("trades")
	all.take()
	eu, too := w.dial("").asks(subscribeIn(2, "trades", "eu", nil), "s2(a1/0 false)"), w.dial("").asks(subscribeIn(2, "trades", "eu", nil), "s2(a1/0 false)")
	for _, value := range []string{"eu", "us", "us", "eu", "us"} {
		w.publishIn("trades", value)
	}
	w.settle()
	all.hears("1 2 3 4 5")
	eu.hears("1 4")
	too.hears("1 4")
	if n := len(w.system.topics.find(channelKey{"acme", "trades"}).viewList()); n != 1 {
		t.Errorf("%d views, want one for equal filters", n)
	}
	w.dial("").asks(subscribeIn(2, "trades", "us", at(2)), "s2(a1/2 true) 3 5 s0(a1/5 true)")
	w.dial("").asks(subscribeIn(2, "trades", "eu", at(4)), "s2(a1/4 true) s0(a1/5 true)") // the position update avoids rereading the excluded publications
	w.forget()
	w.dial("").asks(subscribeIn(2, "trades", "us", at(1)), "s2(a1/1 true) 2 3 5 s0(a1/5 true)")
	for range maxSkipped - 1 {
		w.publishIn("trades", "us")
	}
	w.settle()
	eu.hears("s0(a1/104 true)") // the 100th consecutive excluded publication
	if f := w.system.DeliveryStatsOf("acme", "trades", 104); f.Reached != 3 || f.Missed != 0 || f.Filtered != 3 {
		t.Errorf("104: got %+v, want it with the 3 without a filter and with \"us\", and not with the 3 with \"eu\"", f)
	}
	eu.say(unsubscribeMessage(3, "trades"))
	w.publishIn("trades", "eu")
	w.settle()
	eu.hears("u3")
	too.hears("s0(a1/104 true) 105")
}

// TestManyFilters verifies that the number of distinct filters per channel is limited, and
// that a filter no longer counts once it is unused.
func TestManyFilters(t *testing.T) {
	w := newWorld(t, nil)
	clients := make([]*client, maxViews)
	for i := range clients {
		clients[i] = w.dial("")
		clients[i].say(subscribeIn(2, "trades", fmt.Sprint(i), nil))
	}
	w.settle()
	late := w.dial("").asks(subscribeIn(2, "trades", "more", nil), "e2(503)")
	clients[7].say(unsubscribeMessage(3, "trades"))
	w.settle()
	late.asks(subscribeIn(4, "trades", "more", nil), "s4(/0 false)")
}

// TestViewsUnderContention has clients subscribe and leave while publications arrive. It
// verifies that each client receives every matching publication after its position, exactly
// once and in order. A recover:latest subscription must start with a single publication.
func TestViewsUnderContention(t *testing.T) {
	const clients, rounds, kinds = 6, 100, 3
	w := newWorld(t, func(c *Config) { c.HotMessages = 8 })
	f := w.stream("trades")
	due := make(chan struct{}, 64) // one element per publication to send; closed when the clients are done
	var background, all sync.WaitGroup
	background.Go(func() {
		for range due {
			f.mu.Lock()
			next := f.seq + 1
			f.mu.Unlock()
			w.publishIn("trades", fmt.Sprint(next%kinds))
			runtime.Gosched()
		}
	})
	for n := range clients {
		all.Go(func() {
			c := w.dial("")
			c.take()
			for i := range rounds {
				latest := (n+i)%2 == 0
				m := subscribeIn(1, "trades", fmt.Sprint(n%kinds), nil)
				if latest {
					m = subscribeLatest(1, "trades", nil)
				}
				due <- struct{}{}
				c.say(m)
				due <- struct{}{}
				w.waitFor(c, "subscribed")
				for range kinds {
					due <- struct{}{}
				}
				w.waitFor(c, "publication")
				c.say(unsubscribeMessage(2, "trades"))
				w.waitFor(c, "unsubscribed")
				if latest {
					checkPart(t, c.take(), func(uint64) bool { return true })
				} else {
					checkPart(t, c.take(), func(seq uint64) bool { return seq%kinds == uint64(n%kinds) })
				}
			}
		})
	}
	all.Wait()
	close(due)
	background.Wait()
}

// checkPart checks a subscription's frames, tracking the position like an SDK.
func checkPart(t *testing.T, frames []string, fits func(seq uint64) bool) {
	var stands uint64
	for _, frame := range frames {
		messages, err := codec.DecodeServer(codec.JSON, []byte(frame))
		if err != nil {
			continue
		}
		if s := messages[0].GetSubscribed(); s != nil {
			stands = max(stands, s.GetPosition().GetSeq())
		}
		if p := messages[0].GetPublication(); p != nil {
			for stands++; !fits(stands); stands++ {
			}
			if p.Seq != stands {
				t.Errorf("got %d, want %d, in %s", p.Seq, stands, strings.Join(frames[:min(len(frames), 4)], " "))
				return
			}
		}
	}
}
