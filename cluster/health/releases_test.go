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

// crowd is the clients of one node. Each answers a ping all 25 s, as edge.ping_interval
// has it, and each has a path of its own: some are slow for good.
type crowd struct {
	record  *clusterv1.Node
	release string
	shares  [len(networks)]float64 // of the clients, by network
	clients []person
	next    int
	busy    int                                  // seconds left of a burst
	slow    func(ms float64, client int) float64 // what the node adds; nil: nothing
}

type person struct {
	network int
	ms      float64 // its usual round trip
}

// networks have a median round trip, and a spread of their clients.
var networks = [...]struct {
	name       string
	ms, spread float64
}{{"198.51.0.0/16", 25, 0.5}, {"203.0.0.0/16", 60, 1}, {"192.0.0.0/16", 300, 0.4}, {"100.64.0.0/16", 900, 0.3}}

// town is nodes with their crowds.
type town struct {
	every  int // seconds between two heartbeats
	rng    *rand.Rand
	r      *Releases
	now    time.Time
	crowds []*crowd
	news   []Notice
}

const people = 1000 // clients of each node

// newTown has nodes whose clients are mostly of the first two networks.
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
		if at -= share; at < 0 {
			return person{i, networks[i].ms * math.Exp(networks[i].spread*w.rng.NormFloat64())}
		}
	}
	return person{0, networks[0].ms}
}

// restart puts a release on a node.
func (w *town) restart(c *crowd, release string) {
	c.release, c.record = release, &clusterv1.Node{Id: c.record.GetId(), StateSinceMs: w.now.UnixMilli()}
}

// run lets time pass, and returns what was said meanwhile.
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

// beat is a heartbeat with the answers since the last one.
func (w *town) beat(c *crowd) *clusterv1.Heartbeat {
	var answers [len(networks)]latency.Shared
	for range len(c.clients) * w.every / 25 {
		c.next = (c.next + 1) % len(c.clients)
		if w.rng.IntN(60) == 0 { // a session lasts 25 minutes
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
	b := &clusterv1.Heartbeat{Node: c.record.GetId(), Release: c.release, Connections: uint32(len(c.clients)), Opened: uint32(len(c.clients) * w.every / 1500)}
	if c.busy > 0 {
		c.busy = max(0, c.busy-w.every)
		b.Opened = uint32(len(c.clients) / 10)
	}
	for i := range answers {
		if counts := answers[i].Since(new(latency.Mark)); counts != nil {
			b.RoundTrips = append(b.RoundTrips, &clusterv1.RoundTrips{Tenant: "acme", Network: networks[i].name, Counts: counts})
		}
	}
	return b
}

// TestHealthyReleaseIsLeftAlone: in a day, with nodes that get a new release, bursts of
// connections, and a far network that mostly comes by one node, nothing is said.
func TestHealthyReleaseIsLeftAlone(t *testing.T) {
	hours := 24
	if testkit.Sampled() {
		hours = 2
	}
	w := newTown(t, "v1", "v1", "v1")
	w.every = 5 // a fifth of the work
	w.crowds = append(w.crowds, w.crowd("far", "v1", 3*people, 0.3, 0.1, 0.5, 0.1))
	w.run(5 * time.Minute)
	for hour := range hours {
		if hour%5 == 4 { // another voter leads, and knows nothing yet
			w.r = NewReleases(w.now)
		}
		if hour%3 == 0 { // the node with the far network leads each release, and the others follow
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

// TestJitterOfReleaseIsFound within 15 s, seldom 20, whether all answers are late or only some,
// and the release is forgiven within a minute of its end.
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
			if len(news) != 1 || news[0].Kind != Jitters || !strings.HasPrefix(news[0].Why, "release v2 causes jitter in client round trips on n2: ") {
				t.Fatalf("%s: got %q within 20 s, want v2 named", name, news)
			}
			if _, why := w.r.Describe("n2"); why != news[0].Why || w.r.Cap("n2") != 500 || w.r.Cap("n1") != Full {
				t.Fatalf("%s: n2 has %q and cap %d, n1 %d", name, why, w.r.Cap("n2"), w.r.Cap("n1"))
			}
			w.crowds[1].slow = nil
			if news = w.run(time.Minute); len(news) != 1 || news[0].Kind != Steady || w.r.Cap("n2") != Full {
				t.Fatalf("%s: got %q within a minute of its end, want it forgiven", name, news)
			}
			w.run(time.Minute)
		}
		if late > tries/10 {
			t.Errorf("%s: %d of %d found after more than 15 s, want a tenth at most", name, late, tries)
		}
	}
}

// late is a node whose answers come 300 ms later.
func late(ms float64, _ int) float64 { return ms + 300 }

// TestReleaseThatIsBadFromTheStart: there is nothing that was usual with it. It ends with
// the way back.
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

// TestInnocentReleases: what is no release's doing is not laid at its door.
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
		if w.run(5 * time.Minute); len(w.news) > 0 {
			t.Errorf("%s: got %q", name, w.news)
		}
	}
}

// TestReleaseLosesWeight: as by any other soft fault, at most a third of the nodes, unless
// the policy says that jitter does not count.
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
		if notices := find[Notice](effects); len(notices) != 1 || !strings.Contains(notices[0].Why, "round trips on n3, n4, n5") {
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

// BenchmarkReleases is a voter's work, each 5 s, for 100 nodes with 47 groups of clients
// each.
func BenchmarkReleases(b *testing.B) {
	r, now := NewReleases(begin), begin
	var answers latency.Shared
	for i := range 3 { // some 140 a second for each node
		answers.Add(time.Duration(20*i) * time.Millisecond)
	}
	counts := answers.Since(new(latency.Mark))
	for b.Loop() {
		for range 5 {
			now = now.Add(time.Second)
			for n := range 100 {
				beat := &clusterv1.Heartbeat{Node: fmt.Sprint("n", n), Release: fmt.Sprint("v", n%2), Connections: 1000}
				for g := range 47 {
					beat.RoundTrips = append(beat.RoundTrips, &clusterv1.RoundTrips{Tenant: "acme", Network: fmt.Sprint(g), Counts: counts})
				}
				r.Add(now, &clusterv1.Node{}, beat)
			}
		}
		r.Step(now)
	}
}
