package homes_test

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"hawser/cluster/fabric"
	"hawser/cluster/fabric/natstest"
	"hawser/cluster/fabric/status"
	"hawser/cluster/optional/regions/homes"
	clientv1 "hawser/proto/client/v1"
	"hawser/tests/testkit"
)

func TestOneOrderInAllRegions(t *testing.T) {
	w := newWorld(t)
	east, west := w.startPair()
	all := []*node{east, west, w.start("site", "s1", "east", 0).awaitHome()}
	for _, n := range all {
		n.subscribe(room)
	}
	const each = 40
	var stored sync.WaitGroup
	for i := range each * len(all) {
		stored.Add(1)
		all[i%len(all)].publishing(room, fmt.Sprint(i%len(all), " ", i))(func(_ *clientv1.Position, err error) {
			if err != nil {
				t.Error(err)
			}
			stored.Done()
		})
	}
	stored.Wait()
	testkit.Eventually(t, "the home has all publications", func() bool { return len(east.received(room)) >= each*len(all) })
	order, last := east.received(room), map[int]int{}
	for _, n := range all {
		n.expect(room, order...)
	}
	for _, event := range order {
		var origin, i int
		if _, err := fmt.Sscan(event, &origin, &i); err != nil || i < last[origin] {
			t.Fatalf("%q is out of order in %q", event, order)
		}
		last[origin] = i
	}
}

func TestCallsAwayFromHome(t *testing.T) {
	east, west := newWorld(t).startPair()
	start := west.subscribe(room)
	sent := &clientv1.Publication{Channel: room, Data: []byte("1"), Event: "said", Tags: map[string]string{"k": "v"}}
	first := must(t, func(done positionFunc) { west.Publish(tenant, "key", sent, done) })
	if again := must(t, func(done positionFunc) { east.Publish(tenant, "key", sent, done) }); !proto.Equal(first, again) {
		t.Errorf("one idempotency key has the positions %v and %v", first, again)
	}
	east.publish(room, "2")
	west.expect(room, "1", "2")
	pubs := must(t, func(done func([]*clientv1.Publication, error)) {
		west.Fetch(tenant, room, start, func(pubs []*clientv1.Publication, _ bool, err error) { done(pubs, err) })
	})
	if len(pubs) != 2 || pubs[0].Event != "said" || pubs[0].Tags["k"] != "v" {
		t.Errorf("fetch: got %v", pubs)
	}
	local := west.publish("local", "x")
	if must(t, func(done func(bool, error)) {
		west.Fetch(tenant, room, local, func(_ []*clientv1.Publication, recovered bool, err error) { done(recovered, err) })
	}) {
		t.Error("the position of a local channel was accepted for a shared channel")
	}
	page := func() []*clientv1.Publication {
		return must(t, func(done func(*clientv1.History, error)) {
			west.History(tenant, &clientv1.GetHistory{Channel: room, Limit: 10, Newest: true}, done)
		}).Publications
	}
	if err := west.PurgeCopies(t.Context(), tenant, room); err != nil {
		t.Errorf("purge of the copies: %v", err)
	}
	if got := page(); len(got) != 2 {
		t.Errorf("history: got %v", got)
	}
	if err := west.Purge(t.Context(), tenant, room); err != nil || len(page()) != 0 {
		t.Errorf("purge: got %v and the history %v", err, page())
	}
	testkit.Eventually(t, "the purge is reported", func() bool { return slices.Contains(west.received(room), "purge") })

	west.Unsubscribe(tenant, room)
	testkit.Eventually(t, "the home releases the channel", func() bool { return east.Stats().Subscriptions == 0 })
}

// failingCopies is a fabric with a stream that does not respond.
type failingCopies struct{ *fabric.Fabric }

func (failingCopies) Purge(context.Context, string, string) error {
	return status.Unavailable("a stream is not responding")
}

func TestPurgeWaitsForLocalCopies(t *testing.T) {
	w := newWorld(t)
	east := w.start("east", "e1", "east", 0)
	w.wrap = func(f *fabric.Fabric) homes.Fabric { return failingCopies{f} }
	west := w.start("west", "w1", "east", 0).awaitHome()
	east.publish(room, "1")
	if err := west.Purge(t.Context(), tenant, room); codeOf(err) != 503 {
		t.Errorf("got %v, want error 503", err)
	}
	page := must(t, func(done func(*clientv1.History, error)) {
		east.History(tenant, &clientv1.GetHistory{Channel: room, Limit: 10}, done)
	})
	if len(page.Publications) != 1 {
		t.Errorf("got the history %v, want the publication", page.Publications)
	}
}

func TestBackendsOnNATS(t *testing.T) {
	w := newWorld(t)
	east, west := w.startPair()
	w.start("site", "s1", "east", 0).awaitHome()
	west.subscribe(room)
	send := func(region, subject, data string) (ack string) {
		nc := natstest.Connect(t, w.urls[region])
		testkit.Eventually(t, "the publication is acknowledged", func() bool {
			m, err := nc.RequestMsg(&nats.Msg{Subject: subject, Data: []byte(data), Header: nats.Header{"Nats-Msg-Id": {data}}}, testkit.Patience)
			if err == nil {
				ack = string(m.Data)
			}
			return err == nil
		})
		return ack
	}
	for i, c := range []struct{ region, kind, data, want string }{
		{"west", "pub", "1", `"seq":1`}, {"site", "fire", "2", `"seq":2`}, {"east", "pub", "3", `"seq":3`}, {"east", "fire", "4", `"seq":4`}, {"west", "pub", "3", `"duplicate"`},
	} {
		if ack := send(c.region, "hw."+c.kind+".acme."+room, c.data); !strings.Contains(ack, c.want) {
			t.Errorf("publication %d: got %s, want %s", i, ack, c.want)
		}
	}
	west.expect(room, "1", "2", "3", "4")
	w.Cut("east", "west")
	west.awaitCutOff(room, true)
	if ack := send("west", "hw.pub.acme."+room, "5"); !strings.Contains(ack, `"code":503`) {
		t.Errorf("in a partition: got %s, want error 503", ack)
	}
	if ack := send("west", "hw.pub.acme.local", "6"); !strings.Contains(ack, `"seq":1`) {
		t.Errorf("a local channel in a partition: got %s", ack)
	}
	if at := east.subscribe(room); at.Seq != 4 {
		t.Errorf("the home is at %v, want 4", at)
	}
}

func TestPartitions(t *testing.T) {
	w := newWorld(t)
	east, west := w.startPair()
	const busy = "chat.busy"
	for _, channel := range []string{room, busy, "local"} {
		west.subscribe(channel)
		west.publish(channel, "0")
		west.expect(channel, "0")
	}
	w.Cut("east", "west")
	west.awaitCutOff(room, true)
	west.refuses(west.publishing(room, "refused"), 503, "home region east cannot be reached")
	west.refuses(west.subscribing("chat.other"), 503, "cannot be reached")
	west.publish("local", "1")
	west.expect("local", "0", "1")
	if west.IsCutOff(tenant, "local") || east.IsCutOff(tenant, room) {
		t.Error("a channel that is stored in the node's own region is cut off")
	}
	east.publish(room, numbers(1, retained/2)...)
	// The gap ends at the last publication that the home has delivered, which can lag behind the acknowledgments.
	east.subscribe(busy)
	end := east.publish(busy, numbers(1, 2*retained)...)
	east.expect(busy, numbers(0, 2*retained)...)

	w.Heal("east", "west")
	west.awaitHome().awaitCutOff(room, false)
	west.publish(room, "after")
	west.publish(busy, "after")
	west.expect(room, append(numbers(0, retained/2), "after")...)
	west.expect(busy, "0", "gap", "after")
	if gaps := west.Stats().Homes[0].Gaps; gaps != 1 || !proto.Equal(west.position, end) {
		t.Errorf("got %d gaps, the last at %v; want one at %v", gaps, west.position, end)
	}
}

// checkSequence publishes consecutive numbers at the home until the node n receives one. It fails
// the test if n has missed a number without a reported gap, or has received numbers out of order.
func checkSequence(t *testing.T, home, n *node, sent int) {
	t.Helper()
	testkit.Eventually(t, "a new publication arrives", func() bool {
		sent++
		home.publish(room, strconv.Itoa(sent))
		return testkit.PollFor(time.Second, func() bool { return slices.Contains(n.received(room), strconv.Itoa(sent)) })
	})
	previous, excused := 0, false
	for _, event := range n.received(room) {
		if event == "gap" {
			excused = true
			continue
		}
		i, _ := strconv.Atoi(event)
		if i <= previous || i > previous+1 && !excused {
			t.Fatalf("%d follows %d in %q", i, previous, n.received(room))
		}
		previous, excused = i, false
	}
}

// TestFlappingLink replaces the node of the home, and then cuts the link at random points in a sequence.
func TestFlappingLink(t *testing.T) {
	w, random := newWorld(t), testkit.Random(t)
	spare, west := w.startPair()
	west.subscribe(room)
	east, sent := w.start("east", "e2", "east", 0), 0
	publishSome := func() {
		count := 1 + random.IntN(retained)
		east.publish(room, numbers(sent+1, sent+count)...)
		sent += count
	}
	publishSome()
	spare.stop()
	for range 10 {
		publishSome()
		w.Cut("east", "west")
		publishSome()
		w.Heal("east", "west")
		if random.IntN(2) == 0 {
			west.awaitHome()
		}
	}
	checkSequence(t, east, west, sent)
}

func TestSlowRegionDoesNotBlockTheHome(t *testing.T) {
	east, west := newWorld(t).startPair()
	west.subscribe(room)
	west.stall.Lock()
	release := sync.OnceFunc(west.stall.Unlock)
	defer release()
	sent := 0
	for deadline := time.Now().Add(testkit.Patience); east.Stats().Overflows == 0; {
		if sent++; time.Now().After(deadline) {
			t.Fatal("the queue for the slow region has no limit")
		}
		east.publish(room, strconv.Itoa(sent)+strings.Repeat(" ", 500<<10))
	}
	release()
	checkSequence(t, east, west, sent)
}

func TestSuspendedTenant(t *testing.T) {
	east, west := newWorld(t).startPair()
	west.subscribe(room)
	west.suspended.Store(true)
	west.refuses(west.publishing(room, "refused"), 403, "tenant")
	west.suspended.Store(false)
	east.suspended.Store(true)
	west.refuses(west.publishing(room, "refused"), 403, "tenant")
	east.publish(room, "1")
	west.awaitCutOff(room, true)
	west.expect(room)
	east.suspended.Store(false)
	west.expect(room, "1")
	west.awaitCutOff(room, false)
}

func TestChannelLimit(t *testing.T) {
	_, west := newWorld(t).startPair()
	for i := range 100 {
		west.subscribe(fmt.Sprint("chat.", i))
	}
	west.refuses(west.subscribing(room), 503, "channel limit")
	west.Unsubscribe(tenant, "chat.0")
	west.subscribe(room)
}
