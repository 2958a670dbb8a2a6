package broadcast

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"hawser/cluster/fabric/live"
	"hawser/cluster/regions"
	"hawser/cluster/regions/regionstest"
	clientv1 "hawser/proto/client/v1"
	"hawser/tests/testkit"
)

func TestMain(m *testing.M) { os.Exit(testkit.Run(m)) }

// node records what its Service delivers.
type node struct {
	*Service
	links   *regionstest.Node
	close   func()
	changes atomic.Int64
	busy    atomic.Bool                   // subscribers are being notified
	stall   atomic.Pointer[chan struct{}] // deliveries wait until the channel is closed

	mu     sync.Mutex
	got    []string
	gaps   []string                 // "tenant/channel"
	delays map[string]time.Duration // by event
}

func startNode(t *testing.T, w *regionstest.Network, region, id string, beforeOpen ...func(*Service)) *node {
	n := &node{links: w.Add(region, id), delays: map[string]time.Duration{}}
	n.Service = New(Deps{Links: n.links, Deliver: n.record, Changed: func() { n.changes.Add(1) },
		Lost:        n.recordGap,
		IsNotifying: n.busy.Load,
		CheckTenant: func(other, tenant string) error {
			if tenant == "unknown-in-"+other {
				return regions.ErrTenantDiffers
			}
			return nil
		},
		Admits: func(tenant string) bool { return tenant != "suspended-in-"+region }})
	for _, prepare := range beforeOpen {
		prepare(n.Service)
	}
	n.Open()
	n.close = sync.OnceFunc(func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		n.Close(ctx)
	})
	t.Cleanup(n.close)
	return n
}

func (n *node) record(imports []live.Import) (rejected int) {
	if stall := n.stall.Load(); stall != nil {
		<-*stall
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, in := range imports {
		if in.Publication.Channel != "room" {
			rejected++
			continue
		}
		n.got = append(n.got, in.Publication.Event)
		n.delays[in.Publication.Event] = in.Delay
	}
	return rejected
}

func (n *node) recordGap(tenant, channel string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.gaps = append(n.gaps, tenant+"/"+channel)
}

// wantGaps checks and forgets the known losses so far. It ignores repetitions.
func (n *node) wantGaps(t *testing.T, gaps ...string) {
	t.Helper()
	synctest.Wait()
	n.mu.Lock()
	defer n.mu.Unlock()
	slices.Sort(n.gaps)
	if !slices.Equal(slices.Compact(n.gaps), gaps) {
		t.Errorf("%s got the gaps %q, want %q", n.links.Self(), n.gaps, gaps)
	}
	n.gaps = nil
}

// stop ends the node's process.
func (n *node) stop() {
	n.close()
	n.links.Stop()
}

func resume(s *Service) { s.Resume(nil) }

func (n *node) publish(tenant string, events ...string) {
	for _, event := range events {
		n.Send(tenant, &clientv1.Publication{Channel: "room", Event: event})
	}
}

// want checks and forgets the deliveries so far.
func (n *node) want(t *testing.T, events ...string) {
	t.Helper()
	synctest.Wait()
	n.mu.Lock()
	defer n.mu.Unlock()
	if !slices.Equal(n.got, events) {
		t.Errorf("%s got %.200s, want %.200s", n.links.Self(), strings.Join(n.got, " "), strings.Join(events, " "))
	}
	n.got = nil
}

func (n *node) wantInterrupted(t *testing.T, want bool) {
	t.Helper()
	synctest.Wait()
	if got := n.Interrupted(); got != want {
		t.Errorf("%s: Interrupted() = %v, want %v", n.links.Self(), got, want)
	}
}

// pass advances virtual time.
func pass(d time.Duration) { <-time.After(d) }

func TestEveryNodeReceivesOnceAndInOrder(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		w := new(regionstest.Network)
		sender, neighbor := startNode(t, w, "east", "e1"), startNode(t, w, "east", "e2")
		var events []string
		for i := range 3000 {
			events = append(events, fmt.Sprint(i))
		}
		sender.publish("t", events[:10]...) // before any link is up
		others := []*node{startNode(t, w, "west", "w1"), startNode(t, w, "west", "w2"), startNode(t, w, "north", "n1")}
		sender.publish("t", events[10:]...)
		sender.publish("suspended-in-east", "not sent")
		pass(time.Second)
		for _, n := range others {
			n.want(t, events...)
			n.wantInterrupted(t, false)
		}
		sender.publish("suspended-in-west", "only north")
		others[0].want(t)
		others[2].want(t, "only north")
		sender.want(t)
		neighbor.want(t)
		if st := others[0].Stats()[0]; st.Received != 3001 || st.Rejected != 1 || st.Losses != 0 {
			t.Errorf("got %+v, want 3001 received and 1 rejected", st)
		}
	})
}

func TestPartition(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		w := new(regionstest.Network)
		east, west := startNode(t, w, "east", "e1"), startNode(t, w, "west", "w1")
		pass(2 * sweepInterval)
		w.Cut("east", "west")
		synctest.Wait()
		east.publish("t", "during")
		pass(time.Minute)
		east.wantInterrupted(t, true)
		west.wantInterrupted(t, true)
		w.Heal("east", "west")
		east.wantInterrupted(t, true)
		pass(2 * noticeTime)
		west.wantInterrupted(t, false)
		east.publish("t", "after")
		west.want(t, "during", "after")
		west.wantGaps(t)
		if during, after := west.delays["during"], west.delays["after"]; during < time.Minute || after != 0 {
			t.Errorf("got the delays %v and %v, want at least a minute and 0", during, after)
		}
		if st := east.Stats()[0]; st.Dropped != 0 || st.Sent != 2 || west.changes.Load() < 2 {
			t.Errorf("got %+v and %d calls of Changed, want none dropped, 2 sent and at least 2 calls",
				st, west.changes.Load())
		}
	})
}

func TestInterruptionOutlastsItsNotices(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		w := new(regionstest.Network)
		east, west := startNode(t, w, "east", "e1"), startNode(t, w, "west", "w1")
		pass(2 * sweepInterval)
		west.busy.Store(true)
		east.ReportLoss()
		pass(5 * noticeTime)
		west.wantInterrupted(t, true)
		west.busy.Store(false)
		pass(noticeTime)
		west.wantInterrupted(t, false)
	})
}

func TestUpgradeDuringPartition(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		w := new(regionstest.Network)
		startNode(t, w, "east", "e1")
		w.Cut("east", "west")
		west := startNode(t, w, "west", "w1", resume, func(s *Service) {
			if !s.Interrupted() {
				t.Error("the subscribers are not interrupted while they are being adopted")
			}
		})
		pass(2 * sweepInterval)
		w.Heal("east", "west")
		west.wantInterrupted(t, true)
		if n := west.changes.Load(); n != 0 {
			t.Errorf("the interruption changed %d times during the partition", n)
		}
		pass(2 * noticeTime)
		west.wantInterrupted(t, false)
	})
}

func TestUpgradeKeepsEarlyPublications(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		w := new(regionstest.Network)
		east := startNode(t, w, "east", "e1")
		w.Cut("east", "west")
		west := startNode(t, w, "west", "w1", resume)
		synctest.Wait()
		west.publish("t", "early")
		w.Heal("east", "west")
		pass(2 * noticeTime)
		east.want(t, "early")
		west.wantInterrupted(t, false)
		if st := west.Stats()[0]; st.Dropped != 0 {
			t.Errorf("got %+v, want nothing dropped", st)
		}
	})
}

// TestLateLink verifies that a new node keeps its publications for a limited time while the other
// region has not connected to it, and that its own subscribers are warned in the meantime.
func TestLateLink(t *testing.T) {
	for delay, want := range map[time.Duration][]string{time.Minute: {"early"}, 2 * retention: nil} {
		testkit.Bubble(t, func(t *testing.T) {
			w := new(regionstest.Network)
			west := startNode(t, w, "west", "w1")
			w.Cut("east", "west")
			east := startNode(t, w, "east", "e1")
			east.publish("t", "early")
			pass(delay)
			east.wantInterrupted(t, true)
			w.Heal("east", "west")
			pass(time.Second)
			west.want(t, want...)
			if lost := uint64(1 - len(want)); east.Stats()[0].Dropped != lost || west.Stats()[0].Gaps != lost {
				t.Errorf("after %v: got %+v and %+v, want %d dropped and reported",
					delay, east.Stats(), west.Stats(), lost)
			}
		})
	}
}

// TestNodesStop verifies that only the crash of a sender interrupts the other region.
func TestNodesStop(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		w := new(regionstest.Network)
		e1, e2, e3 := startNode(t, w, "east", "e1"), startNode(t, w, "east", "e2"), startNode(t, w, "east", "e3")
		w1, w2 := startNode(t, w, "west", "w1"), startNode(t, w, "west", "w2")
		pass(2 * sweepInterval)
		e1.publish("t", "a", "b")
		e1.stop()
		w1.stop()
		e2.publish("t", "c")
		w2.want(t, "a", "b", "c")
		w2.wantInterrupted(t, false)
		e3.wantInterrupted(t, false)

		e2.links.Stop()
		w2.wantInterrupted(t, true)
		pass(2 * noticeTime)
		w2.wantInterrupted(t, false)
		w2.wantGaps(t)
	})
}

func TestFloodAffectsOneTenantOnOneNode(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		w := new(regionstest.Network)
		east, slow, fast := startNode(t, w, "east", "e1"), startNode(t, w, "west", "w1"), startNode(t, w, "west", "w2")
		pass(2 * sweepInterval)
		stall := make(chan struct{})
		slow.stall.Store(&stall)
		for range 24 {
			east.Send("loud", &clientv1.Publication{Channel: "room", Event: "flood", Data: make([]byte, 1<<20)})
			synctest.Wait()
		}
		east.publish("quiet", "hello")
		close(stall)
		slow.wantGaps(t, "loud/room")
		slow.wantInterrupted(t, false)
		fast.wantGaps(t)
		fast.want(t, append(slices.Repeat([]string{"flood"}, 24), "hello")...)
		i, dropped := slices.Index(slow.got, "hello"), east.Stats()[0].Dropped
		if i < 0 || i > 4 || len(slow.got) != 25-int(dropped) {
			t.Errorf("the slow node got %v, and %d were dropped", slow.got, dropped)
		}
	})
}

func TestReportLoss(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		w := new(regionstest.Network)
		east, west := startNode(t, w, "east", "e1"), startNode(t, w, "west", "w1")
		pass(2 * sweepInterval)
		east.ReportLoss()
		west.wantInterrupted(t, true)
		west.wantGaps(t)
		east.wantInterrupted(t, false)
		pass(2 * noticeTime)
		west.wantInterrupted(t, false)
	})
}

func TestMismatchedRules(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		w := new(regionstest.Network)
		east, west := startNode(t, w, "east", "e1"), startNode(t, w, "west", "w1")
		w.Add("north", "n1") // shares nothing
		want := func(n *node, names ...string) {
			t.Helper()
			if got := n.Mismatched(); !slices.Equal(got, names) {
				t.Errorf("%s: Mismatched() = %v, want %v", n.links.Self(), got, names)
			}
		}
		pass(2 * maxUnaccepted)
		want(east)
		east.Send("t", &clientv1.Publication{Channel: "only-east"})
		pass(2 * slowRedialInterval)
		want(east, "north")
		want(west, "east")
		pass(mismatchTime)
		want(east)
		want(west)
	})
}

func TestInvalidStream(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		w := new(regionstest.Network)
		west := startNode(t, w, "west", "w1")
		stream, err := w.Add("east", "e1").Dial(t.Context(), regions.Address{Region: "west"}, serviceName)
		if err != nil {
			t.Fatal(err)
		}
		_, _ = stream.Write([]byte{0xff, 0xff, 0xff, 0xff, 0x7f}) // the size of a batch
		if _, err := stream.Read(make([]byte, 1)); err == nil {
			t.Error("the stream is still open")
		}
		west.wantInterrupted(t, true)
	})
}
