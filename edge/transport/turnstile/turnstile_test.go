package turnstile

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"hawser/tests/testkit"
)

const maxWait = 5 * time.Second

// A node models a server that works off one client after another, behind a link with a delay.
type node struct {
	*Turnstile
	cost time.Duration        // of one client
	link func() time.Duration // returns the delay of the link for one probe

	mu        sync.Mutex
	busyUntil time.Time
	backlog   time.Duration // the longest time that an established client's message would have waited
	admitted  []string
	results   map[Result]int
	probes    int
}

func newNode(t *testing.T, cost, link time.Duration) *node {
	n := &node{cost: cost, link: func() time.Duration { return link }, results: map[Result]int{}}
	n.Turnstile = New(maxWait, n.probe)
	t.Cleanup(n.Close)
	return n
}

func (n *node) probe(ctx context.Context) {
	n.mu.Lock()
	n.probes++
	delay := max(time.Until(n.busyUntil), 0) + n.link()
	n.mu.Unlock()
	select {
	case <-time.After(delay):
	case <-ctx.Done():
	}
}

func (n *node) arrive(line, name string, hasLeft bool) {
	n.Enter(Client{Line: line, HasLeft: func() bool { return hasLeft }, Decide: func(r Result) {
		n.mu.Lock()
		defer n.mu.Unlock()
		if n.results[r]++; r == Admitted {
			backlog := max(time.Until(n.busyUntil), 0) + n.cost
			n.busyUntil, n.backlog = time.Now().Add(backlog), max(n.backlog, backlog)
			n.admitted = append(n.admitted, name)
		}
	}})
}

func (n *node) burst(line string, clients int) {
	for range clients {
		n.arrive(line, line, false)
	}
}

// storm sends clients for the given time, and returns the number that were admitted meanwhile.
func (n *node) storm(perSecond int, d time.Duration) (admitted int) {
	before := n.count(Admitted)
	for end := time.Now().Add(d); time.Now().Before(end); pass(10 * time.Millisecond) {
		n.burst("", perSecond/100)
	}
	return n.count(Admitted) - before
}

func (n *node) count(r Result) int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.results[r]
}

// pass advances the clock of the bubble.
func pass(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

func TestLoneClientsNeverWait(t *testing.T) {
	for _, link := range []time.Duration{0, 300 * time.Millisecond, time.Hour} {
		testkit.Bubble(t, func(t *testing.T) {
			n := newNode(t, time.Millisecond, link)
			for i := range 200 {
				if !n.TryEnter() {
					t.Fatalf("link %v: client %d had to wait", link, i)
				}
				pass(min(link, probeTimeout) + 2*settleTime)
			}
		})
	}
}

// TestStorm verifies that a node is kept busy, but not busier, whatever its speed and the delay of its link.
func TestStorm(t *testing.T) {
	for _, test := range []struct {
		cost, link, jitter time.Duration
		minUse             float64
	}{
		{cost: 100 * time.Microsecond, minUse: 0.95},
		{cost: time.Millisecond, minUse: 0.95},
		{cost: 25 * time.Millisecond, minUse: 0.95},
		{cost: time.Millisecond, link: 20 * time.Millisecond, minUse: 0.8},
		{cost: time.Millisecond, link: 195 * time.Millisecond, minUse: 0.45},
		{cost: time.Millisecond, link: 400 * time.Millisecond, minUse: 0.25},
		{cost: time.Millisecond, link: 400 * time.Millisecond, jitter: 150 * time.Millisecond, minUse: 0.2},
	} {
		t.Run(fmt.Sprint(test), func(t *testing.T) {
			testkit.Bubble(t, func(t *testing.T) {
				n, random := newNode(t, test.cost, 0), rand.New(rand.NewPCG(1, 2))
				n.link = func() time.Duration { return test.link + time.Duration(random.Float64()*float64(test.jitter)) }
				const length = 30 * time.Second
				admitted := n.storm(max(int(2*time.Second/test.cost), 100), length)
				use := float64(admitted) * float64(test.cost) / float64(length)
				t.Logf("use %.2f, backlog %v", use, n.backlog)
				if use < test.minUse {
					t.Errorf("the node was busy for %.2f of the time, want at least %.2f", use, test.minUse)
				}
				if limit := max(2*targetDelay, initialWindow*test.cost); n.backlog > limit {
					t.Errorf("the backlog reached %v, want at most %v", n.backlog, limit)
				}
			})
		})
	}
}

// TestUnsteadyDelayIsNoBase verifies that the delays of an overloaded node are not taken for a slow link.
func TestUnsteadyDelayIsNoBase(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newNode(t, 0, 0)
		n.link = func() time.Duration { return []time.Duration{600, 900, 400}[n.probes%3] * time.Millisecond }
		if n.storm(100, 30*time.Second); n.Stats().Window != minWindow {
			t.Errorf("got %+v, want the minimal window", n.Stats())
		}
	})
}

func TestBurstOnFastNode(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newNode(t, 10*time.Microsecond, 0)
		n.burst("", 5000)
		if pass(250 * time.Millisecond); n.count(Admitted) != 5000 {
			t.Errorf("got %v after 250 ms, want 5000 admitted clients", n.results)
		}
		pass(time.Minute)
		if probes := n.probes; probes > 12 || n.Stats() != (Stats{Window: initialWindow}) {
			t.Errorf("got %d probes and %+v, want an idle turnstile with its initial window", probes, n.Stats())
		}
	})
}

func TestLostProbes(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newNode(t, 0, time.Hour)
		n.burst("", 1000)
		pass(patienceFactor*maxWait + probeTimeout + time.Second)
		if got := n.count(Admitted); got != initialWindow+14*minWindow || n.count(Expired) != 1000-got {
			t.Errorf("got %v, want minimal windows of admitted clients, and all others expired", n.results)
		}
	})
}

// TestRefusalsArePaced verifies that a slow node does not make all waiting clients dial again at the same time, and
// that a faster one refuses them promptly.
func TestRefusalsArePaced(t *testing.T) {
	const clients = MaxWaiting
	for cost, isPrompt := range map[time.Duration]bool{time.Millisecond: true, 50 * time.Millisecond: false} {
		testkit.Bubble(t, func(t *testing.T) {
			n := newNode(t, cost, 0)
			n.burst("", clients)
			pass(maxWait + 2*time.Second)
			if isPrompt && (n.Stats().Waiting > 0 || n.count(Expired) == 0) {
				t.Errorf("cost %v: got %v, want all remaining clients refused", cost, n.results)
			}
			if got := n.count(Expired); !isPrompt && (got == 0 || got > clients/100) {
				t.Errorf("cost %v: %d clients were refused, want only a few", cost, got)
			}
		})
	}
}

func TestOrder(t *testing.T) {
	for hasLeft, want := range map[bool][]string{false: {"first", "old", "new"}, true: {"new", "old"}} {
		testkit.Bubble(t, func(t *testing.T) {
			n := newNode(t, 0, 0)
			n.burst("", initialWindow)
			n.arrive("", "first", hasLeft)
			n.arrive("", "old", false)
			n.arrive("", "new", false)
			pass(time.Second)
			if got := n.admitted[initialWindow:]; !slices.Equal(got, want) {
				t.Errorf("first client has left: %t; got %v, want %v", hasLeft, got, want)
			}
		})
	}
}

func TestFloodLeavesTurnsForOtherLines(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newNode(t, 10*time.Millisecond, 0)
		n.burst("flood", initialWindow)
		n.burst("quiet", 50)
		n.burst("flood", 2*MaxWaiting)
		if got := n.Stats().Waiting; got != MaxWaiting || n.count(Displaced) != MaxWaiting+50 || !n.IsOverloaded() {
			t.Errorf("got %d waiting clients and %v, want a full queue", got, n.results)
		}
		pass(2 * time.Second)
		n.Close()
		if got := len(slices.DeleteFunc(n.admitted, func(name string) bool { return name != "quiet" })); got != 50 {
			t.Errorf("%d of 50 quiet clients were admitted", got)
		}
	})
}

func TestFlushAndClose(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newNode(t, 0, time.Hour)
		n.burst("", 100)
		if n.Flush(); n.count(Admitted) != 2*initialWindow || n.count(Displaced) != 100-2*initialWindow {
			t.Errorf("after Flush: got %v, want two windows admitted and the others displaced", n.results)
		}
		n.burst("", 10)
		began := time.Now()
		if n.Close(); n.count(Closed) != 10 || time.Since(began) > 0 || !n.TryEnter() {
			t.Errorf("after Close: got %v in %v, want 10 closed at once and an open turnstile", n.results, time.Since(began))
		}
	})
}
