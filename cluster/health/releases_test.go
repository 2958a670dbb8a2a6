package health

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/latency"
	"hawser/tests/testkit"
)

// crowd simulates the clients of one node. Each client responds to a ping every 25 seconds,
// which is the default edge.ping_interval. Every client has a different network path, and
// some paths are permanently slow.
type crowd struct {
	record  *clusterv1.Node
	release string
	shares  [len(networks)]float64 // fraction of the clients on each network
	clients []person
	next    int
	busy    int                                  // seconds remaining in a connection burst
	slow    func(ms float64, client int) float64 // applies the delay that the node adds; nil if there is none
}

type person struct {
	network int
	ms      float64 // the client's usual round-trip time
}

// networks lists the simulated networks. Each has a median round-trip time and a spread
// among its clients.
var networks = [...]struct {
	name       string
	ms, spread float64
}{{"198.51.0.0/16", 25, 0.5}, {"203.0.0.0/16", 60, 1}, {"192.0.0.0/16", 300, 0.4}, {"100.64.0.0/16", 900, 0.3}}

// town simulates a set of nodes and their clients.
type town struct {
	every  int // seconds between heartbeats
	rng    *rand.Rand
	r      *Releases
	now    time.Time
	crowds []*crowd
	news   []Notice
}

const people = 1000 // number of clients per node

// newTown returns a town in which most clients are on the first two networks.
func newTown(t *testing.T, releases ...string) *town {
	w := &town{every: 1, rng: testkit.Random(t), r: NewReleases(begin), now: begin}
	for i, release := range releases {
		w.crowds = append(w.crowds, w.crowd(fmt.Sprint("n", i+1), release, people, 0.5, 0.44, 0.06))
	}
	return w
}

func (w *town) crowd(id, release string, people int, shares ...float64) *crowd {
	c := &crowd{record: &clusterv1.Node{Id: id, StateSinceMs: w.now.UnixMilli()}, release: release}
	copy(c.shares[:], shares)
	for range people {
		c.clients = append(c.clients, w.person(c))
	}
	return c
}

func (w *town) person(c *crowd) person {
	at := w.rng.Float64()
	for i, share := range c.shares {
		at -= share
		if at < 0 {
			return person{i, networks[i].ms * math.Exp(networks[i].spread*w.rng.NormFloat64())}
		}
	}
	return person{0, networks[0].ms}
}

// restart restarts a node with the given release.
func (w *town) restart(c *crowd, release string) {
	c.release, c.record = release, &clusterv1.Node{Id: c.record.GetId(), StateSinceMs: w.now.UnixMilli()}
}

// run advances the time by d and returns the resulting notices.
func (w *town) run(d time.Duration) (news []Notice) {
	for end := w.now.Add(d); w.now.Before(end); {
		w.now = w.now.Add(time.Duration(w.every) * time.Second)
		for _, c := range w.crowds {
			w.r.Add(w.now, c.record, w.beat(c))
		}
		news = append(news, w.r.Step(w.now)...)
	}
	w.news = append(w.news, news...)
	return news
}

// beat returns a heartbeat with the client round trips since the previous heartbeat.
func (w *town) beat(c *crowd) *clusterv1.Heartbeat {
	var answers [len(networks)]latency.Shared
	for range len(c.clients) * w.every / 25 {
		c.next = (c.next + 1) % len(c.clients)
		if w.rng.IntN(60) == 0 { // a session lasts 25 minutes on average
			c.clients[c.next] = w.person(c)
		}
		p := c.clients[c.next]
		ms := p.ms * math.Exp(0.2*w.rng.NormFloat64())
		if c.slow != nil {
			ms = c.slow(ms, c.next)
		}
		if c.busy > 0 {
			ms += 200 * w.rng.Float64()
		}
		answers[p.network].Add(time.Duration(ms * float64(time.Millisecond)))
	}
	b := &clusterv1.Heartbeat{
		Node:        c.record.GetId(),
		Release:     c.release,
		Connections: uint32(len(c.clients)),
		Opened:      uint32(len(c.clients) * w.every / 1500),
	}
	if c.busy > 0 {
		c.busy = max(0, c.busy-w.every)
		b.Opened = uint32(len(c.clients) / 10)
	}
	for i := range answers {
		if counts := answers[i].Since(new(latency.Mark)); counts != nil {
			b.RoundTrips = append(b.RoundTrips, &clusterv1.RoundTrips{
				Tenant:  "acme",
				Network: networks[i].name,
				Counts:  counts,
			})
		}
	}
	return b
}

// TestHealthyReleaseIsLeftAlone verifies that a simulated day produces no notices. The day
// includes new releases, connection bursts and a distant network whose clients mostly use
// one node.
func TestHealthyReleaseIsLeftAlone(t *testing.T) {
	hours := 24
	if testkit.Sampled() {
		hours = 2
	}
	w := newTown(t, "v1", "v1", "v1")
	w.every = 5 // cuts the work to a fifth
	w.crowds = append(w.crowds, w.crowd("far", "v1", 3*people, 0.3, 0.1, 0.5, 0.1))
	w.run(5 * time.Minute)
	for hour := range hours {
		if hour%5 == 4 { // a new leader starts without any history
			w.r = NewReleases(w.now)
		}
		if hour%3 == 0 { // the node with the distant network gets each release before the other nodes
			w.restart(w.crowds[3-hour/3%4], fmt.Sprint("v", 2+hour/12))
		}
		for range 12 {
			w.crowds[w.rng.IntN(len(w.crowds))].busy = 1 + w.rng.IntN(10)
			if news := w.run(5 * time.Minute); len(news) > 0 {
				t.Fatalf("hour %d: %v", hour, news)
			}
		}
	}
}

// TestJitterOfReleaseIsFound verifies that a slow release is usually detected within 15
// seconds, and always within 20, whether it delays all clients or only some. The penalty
// must end within a minute after the delays stop.
func TestJitterOfReleaseIsFound(t *testing.T) {
	for name, slow := range map[string]func(ms float64, client int) float64{
		"all clients 150 ms later": func(ms float64, _ int) float64 { return ms + 150 },
		"a tenth of the clients 2 s later": func(ms float64, client int) float64 {
			if client%10 == 0 {
				return ms + 2000
			}
			return ms
		},
	} {
		w := newTown(t, "v1", "v1", "v1")
		w.run(4 * time.Minute)
		w.restart(w.crowds[1], "v2")
		w.run(2 * time.Minute)
		const tries = 20
		late := 0
		for range tries {
			w.run(time.Duration(w.rng.IntN(5)) * time.Second)
			w.crowds[1].slow = slow
			news := w.run(15 * time.Second)
			if len(news) == 0 {
				late++
				news = w.run(5 * time.Second)
			}
			if len(news) != 1 || news[0].Kind != Jitters ||
				!strings.HasPrefix(news[0].Why, "release v2 causes jitter in client round trips on n2: ") {
				t.Fatalf("%s: got %q within 20 s, want v2 named", name, news)
			}
			if _, why := w.r.Describe("n2"); why != news[0].Why || w.r.Cap("n2") != 500 || w.r.Cap("n1") != Full {
				t.Fatalf("%s: n2 has %q and cap %d, n1 %d", name, why, w.r.Cap("n2"), w.r.Cap("n1"))
			}
			w.crowds[1].slow = nil
			news = w.run(time.Minute)
			if len(news) != 1 || news[0].Kind != Steady || w.r.Cap("n2") != Full {
				t.Fatalf("%s: got %q within a minute of its end, want it forgiven", name, news)
			}
			w.run(time.Minute)
		}
		if late > tries/10 {
			t.Errorf("%s: %d of %d found after more than 15 s, want a tenth at most", name, late, tries)
		}
	}
}

// late adds a delay of 300 ms to every round trip.
func late(ms float64, _ int) float64 { return ms + 300 }

// TestReleaseThatIsBadFromTheStart verifies that a release is penalized even if it was slow
// from the beginning and never had a normal baseline. A rollback must end the penalty.
func TestReleaseThatIsBadFromTheStart(t *testing.T) {
	w := newTown(t, "v1", "v1", "v1")
	w.run(4 * time.Minute)
	w.restart(w.crowds[2], "v2")
	w.crowds[2].slow = late
	if news := w.run(40 * time.Second); len(news) != 1 || !strings.Contains(news[0].Why, "release v2 causes jitter") {
		t.Errorf("a node that had another release before: got %q", news)
	}
	w.restart(w.crowds[2], "v1")
	w.crowds[2].slow = nil
	if news := w.run(10 * time.Second); len(news) != 1 || news[0].Kind != Steady || w.r.Cap("n3") != Full {
		t.Errorf("back to v1: got %q, cap %d", news, w.r.Cap("n3"))
	}

	w = newTown(t, "v1", "v1")
	w.run(5 * time.Second)
	w.crowds = append(w.crowds, w.crowd("new", "v2", people, 0.5, 0.5))
	w.crowds[2].slow = late
	if news := w.run(40 * time.Second); len(news) != 1 || !strings.Contains(news[0].Why, "release v2 causes jitter") {
		t.Errorf("a new node among new ones: got %q", news)
	}
}

// TestInnocentReleases verifies that a release is not penalized for slowdowns that have
// other causes.
func TestInnocentReleases(t *testing.T) {
	for name, change := range map[string]func(*town){
		"all nodes are late": func(w *town) {
			for _, c := range w.crowds {
				c.slow = late
			}
		},
		"one node of several is late": func(w *town) {
			w.restart(w.crowds[0], "v2")
			w.restart(w.crowds[1], "v2")
			w.run(time.Minute)
			w.crowds[0].slow = late
		},
		"few clients": func(w *town) {
			w.crowds[2] = w.crowd("n3", "v2", 400, 0.5, 0.5)
			w.run(time.Minute)
			w.crowds[2].slow = late
		},
		"a network that no other node has": func(w *town) {
			w.crowds[2] = w.crowd("n3", "v2", people, 0.2, 0.1, 0, 0.7)
		},
		"the new release is faster": func(w *town) {
			for _, c := range w.crowds {
				c.slow = late
			}
			w.run(15 * time.Minute)
			w.restart(w.crowds[2], "v2")
			w.crowds[2].slow = nil
		},
	} {
		w := newTown(t, "v1", "v1", "v2")
		w.run(4 * time.Minute)
		change(w)
		w.run(5 * time.Minute)
		if len(w.news) > 0 {
			t.Errorf("%s: got %q", name, w.news)
		}
	}
}

// TestReleaseLosesWeight verifies that the nodes of a slow release lose weight, unless the
// policy disables jitter detection. As with other health penalties, at most a third of the
// nodes is affected.
func TestReleaseLosesWeight(t *testing.T) {
	for _, on := range []bool{true, false} {
		f := newFleet(t, 6)
		f.s.Policy.Jitter = on
		w := newTown(t, "v1", "v1", "v1", "v2", "v2", "v2")
		f.change = func(b *clusterv1.Heartbeat) {
			var i int
			fmt.Sscan(b.GetNode()[1:], &i)
			mine := w.beat(w.crowds[i])
			b.Release, b.Connections, b.RoundTrips = mine.GetRelease(), mine.GetConnections(), mine.GetRoundTrips()
		}
		f.run(4 * time.Minute)
		for _, c := range w.crowds[3:] {
			c.slow = late
		}
		effects := f.run(10 * time.Minute)
		notices := find[Notice](effects)
		if len(notices) != 1 || !strings.Contains(notices[0].Why, "round trips on n3, n4, n5") {
			t.Errorf("jitter %v: got %v, want one notice of three nodes", on, notices)
		}
		lowered := 0
		for _, r := range f.s.Record {
			if r.GetHealthPermille() < Full {
				lowered++
				if s := f.status(r.GetId()); s.Release != "v2" || s.ReleaseJitter == "" {
					t.Errorf("%s lost weight: %+v", r.GetId(), s)
				}
			}
		}
		if want := map[bool]int{true: 2, false: 0}[on]; lowered != want {
			t.Errorf("jitter %v: %d of 6 nodes have less weight, want %d", on, lowered, want)
		}
	}
}

// BenchmarkReleases measures the work that a voter does every 5 seconds for 100 nodes with
// 47 client groups each.
func BenchmarkReleases(b *testing.B) {
	r, now := NewReleases(begin), begin
	var answers latency.Shared
	for i := range 3 { // about 140 samples per second for each node
		answers.Add(time.Duration(20*i) * time.Millisecond)
	}
	counts := answers.Since(new(latency.Mark))
	for b.Loop() {
		for range 5 {
			now = now.Add(time.Second)
			for n := range 100 {
				beat := &clusterv1.Heartbeat{Node: fmt.Sprint("n", n), Release: fmt.Sprint("v", n%2), Connections: 1000}
				for g := range 47 {
					beat.RoundTrips = append(beat.RoundTrips, &clusterv1.RoundTrips{
						Tenant:  "acme",
						Network: fmt.Sprint(g),
						Counts:  counts,
					})
				}
				r.Add(now, &clusterv1.Node{}, beat)
			}
		}
		r.Step(now)
	}
}
