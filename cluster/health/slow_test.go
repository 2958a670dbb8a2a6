package health

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// never is the round-trip time of a probe that gets no response.
const never = 24 * time.Hour

// A tripModel returns the round-trip time of a probe that is sent at the given time since the start of a fault.
type tripModel func(at time.Duration, from, to string) time.Duration

// coreGroup runs the meters of some core nodes, and one judge that receives all of their reports.
type coreGroup struct {
	cores   []string
	unfit   string
	now     time.Time
	meters  map[string]*LagMeter
	probeAt map[string]time.Time
	pending []pendingTrip
	judge   SlowJudge

	isOverloadShared bool
}

func (g *coreGroup) step() SlowCore { return g.judge.Step(g.now, g.cores, g.isOverloadShared) }

type pendingTrip struct {
	from, to  string
	sent, due time.Time
}

func newCoreGroup(cores ...string) *coreGroup {
	g := &coreGroup{cores: cores, now: time.Unix(1e9, 0), meters: map[string]*LagMeter{}, probeAt: map[string]time.Time{}}
	for _, node := range cores {
		g.meters[node] = new(LagMeter)
	}
	g.run(20*time.Second, promptTrips)
	return g
}

// run returns the successive nodes that stood aside, with "" for none, and the time of the first change.
func (g *coreGroup) run(d time.Duration, model tripModel) (verdicts []string, changedAfter time.Duration) {
	const step = 100 * time.Millisecond
	for at := time.Duration(0); at < d; at, g.now = at+step, g.now.Add(step) {
		g.pending = slices.DeleteFunc(g.pending, func(p pendingTrip) bool {
			if !p.due.After(g.now) {
				g.meters[p.from].RecordTrip(g.now, p.to, p.due.Sub(p.sent))
			}
			return !p.due.After(g.now)
		})
		for _, from := range g.cores {
			if !g.now.Before(g.probeAt[from]) {
				g.probe(from, func(to string) time.Duration { return model(at, from, to) })
			}
		}
		v := g.step()
		if v.IsSilent {
			v.Node = ""
		}
		verdicts = slices.Compact(append(verdicts, v.Node))
		if len(verdicts) > 1 {
			changedAfter = cmp.Or(changedAfter, at)
		}
	}
	return verdicts, changedAfter
}

func (g *coreGroup) probe(from string, tripTo func(string) time.Duration) {
	r, next := g.meters[from].Report(g.now)
	r.IsFit, g.probeAt[from] = from != g.unfit, g.now.Add(next)
	g.judge.RecordReport(g.now, from, r)
	for _, to := range g.cores {
		if trip := tripTo(to); to != from && trip != never {
			g.pending = append(g.pending, pendingTrip{from, to, g.now, g.now.Add(trip)})
		}
	}
}

func promptTrips(time.Duration, string, string) time.Duration { return time.Millisecond }

// onLinksOf applies a delay to all round trips from and to the given nodes.
func onLinksOf(delay func(at time.Duration) time.Duration, nodes ...string) tripModel {
	return func(at time.Duration, from, to string) time.Duration {
		if slices.Contains(nodes, from) || slices.Contains(nodes, to) {
			return max(delay(at), time.Millisecond)
		}
		return time.Millisecond
	}
}

func stutterDelay(at time.Duration) time.Duration {
	return 1500*time.Millisecond - at%(1800*time.Millisecond)
}

func fixedDelay(d time.Duration) func(time.Duration) time.Duration {
	return func(time.Duration) time.Duration { return d }
}

func TestSlowCoreIsFound(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for name, delay := range map[string]func(time.Duration) time.Duration{
		"stutter":       stutterDelay,
		"added latency": fixedDelay(300 * time.Millisecond),
		"growing queue": func(at time.Duration) time.Duration { return at / 2 },
		"trickle": func(at time.Duration) time.Duration { // a burst every 12s, and each leaves a backlog
			return (at + 9*time.Second).Truncate(12*time.Second) + 12*time.Second - at
		},
		"packet loss": func(time.Duration) time.Duration {
			if random.Float64() < 0.28 { // 15% in each direction
				return 210 * time.Millisecond
			}
			return 0
		},
	} {
		for _, cores := range [][]string{{"a", "b", "c"}, {"a", "b", "c", "d", "e"}} {
			got, after := newCoreGroup(cores...).run(3*time.Minute, onLinksOf(delay, "b"))
			if !slices.Equal(got, []string{"", "b"}) || after > 20*time.Second {
				t.Errorf("%s on %d nodes: got %q after %v, want b within 20s and for good", name, len(cores), got, after)
			}
		}
	}
}

func TestNoCoreStandsAside(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for name, c := range map[string]struct {
		model tripModel
		unfit string
	}{
		"small delay":          {model: onLinksOf(fixedDelay(150*time.Millisecond), "b")},
		"crash":                {model: onLinksOf(fixedDelay(never), "b")},
		"two slow nodes":       {model: onLinksOf(stutterDelay, "a", "b")},
		"another is not ready": {model: onLinksOf(stutterDelay, "b"), unfit: "c"},
		"single pause": {
			model: onLinksOf(func(at time.Duration) time.Duration { return 10*time.Second - at }, "b"),
		},
		"busy machine": {model: func(time.Duration, string, string) time.Duration {
			return time.Duration(random.ExpFloat64() * float64(150*time.Millisecond))
		}},
		"one slow link": {model: func(_ time.Duration, from, to string) time.Duration {
			if from != "c" && to != "c" {
				return time.Second
			}
			return time.Millisecond
		}},
		"another is down": {model: func(at time.Duration, from, to string) time.Duration {
			if from == "c" || to == "c" {
				return never
			}
			return max(stutterDelay(at), 0)
		}},
	} {
		g := newCoreGroup("a", "b", "c")
		g.unfit = c.unfit
		if got, after := g.run(3*time.Minute, c.model); !slices.Equal(got, []string{""}) {
			t.Errorf("%s: got %q after %v, want no verdict", name, got, after)
		}
	}
	if got, _ := newCoreGroup("a", "b").run(time.Minute, onLinksOf(stutterDelay, "b")); len(got) > 1 {
		t.Errorf("two core nodes: got %q, want no verdict", got)
	}
}

func TestSharedOverloadBeginsNoCase(t *testing.T) {
	g := newCoreGroup("a", "b", "c")
	g.isOverloadShared = true
	if got, _ := g.run(time.Minute, onLinksOf(stutterDelay, "b")); !slices.Equal(got, []string{""}) {
		t.Errorf("got %q during the overload, want no verdict", got)
	}
	g.run(10*time.Second, onLinksOf(fixedDelay(never), "b"))
	if got := g.step(); !got.IsSilent {
		t.Errorf("got %+v for a silent node during the overload, want it to be named", got)
	}
	g.isOverloadShared = false
	if g.run(20*time.Second, onLinksOf(stutterDelay, "b")); g.step().Delay == 0 {
		t.Errorf("got %+v after the overload, want the node to stand aside", g.step())
	}
}

func TestSilentCoreIsNamedWithoutProbation(t *testing.T) {
	g := newCoreGroup("a", "b", "c")
	g.run(5*time.Second, onLinksOf(fixedDelay(never), "b"))
	if got, want := g.step(), (SlowCore{Node: "b", IsSilent: true}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	g.run(2*time.Second, promptTrips)
	if got := g.step(); got.Node != "" {
		t.Errorf("got %+v after the node has returned, want no verdict", got)
	}
}

func TestPingsRevealPacketLoss(t *testing.T) {
	g := newCoreGroup("a", "b", "c")
	for range lagRecurrence {
		g.meters["a"].RecordPing(g.now, "b", 210*time.Millisecond)
		g.meters["c"].RecordPing(g.now, "b", 210*time.Millisecond)
		g.run(2*time.Second, promptTrips)
	}
	if got := g.step(); got.Node != "b" || got.Delay == 0 {
		t.Errorf("got %+v, want b to be slow", got)
	}
}

// TestProbationBacksOff uses a delay that follows the work from node to node.
func TestProbationBacksOff(t *testing.T) {
	g := newCoreGroup("a", "b", "c")
	wantProbation := func(node string, want time.Duration) {
		t.Helper()
		g.run(20*time.Second, onLinksOf(stutterDelay, node))
		got, after := g.run(want+lagWindow+time.Second, promptTrips)
		if !slices.Equal(got, []string{node, ""}) || after < want {
			t.Errorf("got %q after %v, want %s to return after %v", got, after, node, want)
		}
	}
	wantProbation("a", 30*time.Second)
	wantProbation("b", time.Minute)
	wantProbation("a", 2*time.Minute)
	g.run(slowForget, promptTrips)
	wantProbation("c", 30*time.Second)
}

func TestOneCoreStandsAsideAtATime(t *testing.T) {
	g := newCoreGroup("a", "b", "c")
	g.run(20*time.Second, onLinksOf(stutterDelay, "a"))
	if got, after := g.run(2*time.Minute, onLinksOf(stutterDelay, "b")); got[len(got)-1] != "b" || after < probation.First {
		t.Errorf("got %q after %v, want b after the probation of a", got, after)
	}
}

func TestSlowCoreNamesItsCause(t *testing.T) {
	g := newCoreGroup("a", "b", "c")
	g.run(20*time.Second, onLinksOf(stutterDelay, "b"))
	if got := g.step(); got.Delay < time.Second || got.IsStalling {
		t.Errorf("got %+v, want a delay in the network", got)
	}
	for range 3 {
		g.meters["b"].RecordStall(g.now, time.Second)
		g.run(2*time.Second, onLinksOf(stutterDelay, "b"))
	}
	if got := g.step(); !got.IsStalling {
		t.Errorf("got %+v, want a stalling process", got)
	}
}

func TestIsStalling(t *testing.T) {
	var j SlowJudge
	for node, stall := range map[string]time.Duration{"calm": time.Millisecond, "busy": 400 * time.Millisecond, "paused": time.Second} {
		j.RecordReport(begin, node, LagReport{Stall: stall})
	}
	if !j.IsStalling("paused", "calm") || j.IsStalling("paused", "busy") || j.IsStalling("calm", "unknown") {
		t.Error("a node must count as stalling only if it stalls far more than the observer")
	}
}
