package health

import (
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"hawser/tests/testkit"
)

// noise returns the raw score for the given second.
type noise func(rng *rand.Rand, second int) float64

func probeLoss(rng *rand.Rand, _ int) float64 {
	if rng.Float64() < 0.02 {
		return 0
	}
	return 1
}

func mediocre(rng *rand.Rand, _ int) float64 { return 0.8 + 0.3*(rng.Float64()-0.5) }

func flapping(_ *rand.Rand, second int) float64 {
	if second/15%2 == 1 {
		return 0
	}
	return 1
}

// moved adds up the changes in one node's share of a 32-node cluster over an hour. The
// result is the percentage of all sessions that would move if the cluster followed every
// change.
func moved(rng *rand.Rand, n noise, weigh func(now time.Time, raw float64) float64) (percent float64, changes int) {
	const others = 31
	share := func(weight float64) float64 { return weight / (others + weight) }
	last := 1.0
	for second := range 3600 {
		weight := weigh(after(time.Duration(second+1)*time.Second), n(rng, second))
		if weight != last {
			percent += 100 * math.Abs(share(weight)-share(last))
			changes++
		}
		last = weight
	}
	return percent, changes
}

// stepped returns a function that converts raw scores to weights with this package's
// smoothing and steps.
func stepped() func(time.Time, float64) float64 {
	score, steps := NewScore(begin, 1), NewSteps(begin, Full)
	return func(now time.Time, raw float64) float64 {
		score = score.Step(now, raw)
		steps = steps.Step(now, score.Value(), DefaultPolicy())
		return float64(steps.Level()) / Full
	}
}

// TestFlaps compares two policies for one noisy node. Using the raw score directly moves
// all sessions several times per hour. This package's policy moves only a small part of one
// node's share.
func TestFlaps(t *testing.T) {
	rng := testkit.Random(t)
	for _, test := range []struct {
		name       string
		noise      noise
		rawAtLeast float64 // percent per hour
		atMost     float64
	}{
		{"2 % of the probes lost", probeLoss, 250, 10},
		{"mediocre, 0.8 +- 0.15", mediocre, 500, 4},
		{"15 s up, 15 s down", flapping, 400, 60},
	} {
		raw, rawChanges := moved(rng, test.noise, func(_ time.Time, raw float64) float64 { return raw })
		got, changes := moved(rng, test.noise, stepped())
		t.Logf("%s: raw %.0f %% (%d changes), stepped %.2f %% (%d changes)", test.name, raw, rawChanges, got, changes)
		if raw < test.rawAtLeast {
			t.Errorf("%s: raw score moved %.0f %%: the noise is not what it should be, want at least %.0f %%", test.name, raw, test.rawAtLeast)
		}
		if got > test.atMost {
			t.Errorf("%s: moved %.1f %% of the sessions in an hour by %d changes, want at most %.0f %%", test.name, got, changes, test.atMost)
		}
	}
}

// TestRealFault verifies that a broken node loses half of its weight within 10 seconds and
// three quarters within 14 seconds.
func TestRealFault(t *testing.T) {
	weigh := stepped()
	for second := 1; second <= 600; second++ {
		weigh(after(time.Duration(second)*time.Second), 1)
	}
	seen := map[float64]int{}
	for second := 1; second <= 60; second++ {
		weight := weigh(after(time.Duration(600+second)*time.Second), 0)
		if seen[weight] == 0 {
			seen[weight] = second
		}
	}
	t.Logf("weight seen after seconds: %v", seen)
	if seen[0.5] == 0 || seen[0.5] > 10 || seen[0.25] == 0 || seen[0.25] > 14 || seen[0] == 0 || seen[0] > 40 {
		t.Errorf("got %v, want 0.5 within 10 s, 0.25 within 14 s, 0 within 40 s", seen)
	}
}

func TestStepsRiseSlowly(t *testing.T) {
	p := DefaultPolicy()
	s := NewSteps(begin, 250)
	var at []time.Duration
	for d := time.Duration(0); d <= 3*time.Minute; d += time.Second {
		before := s.Level()
		if s = s.Step(after(d), 1, p); s.Level() != before {
			at = append(at, d)
		}
	}
	if len(at) != 3 || at[0] != 30*time.Second || at[1] != time.Minute || at[2] != 90*time.Second {
		t.Errorf("rose at %v, want one step each 30 s", at)
	}
}

// TestStepsDamp verifies that the dwell time doubles, up to 5 minutes, each time the level
// falls after a rise. Ten stable minutes must reset the dwell time.
func TestStepsDamp(t *testing.T) {
	p := DefaultPolicy()
	s := NewSteps(begin, Full)
	now := begin
	for _, want := range []time.Duration{30 * time.Second, time.Minute, 2 * time.Minute, 4 * time.Minute, 5 * time.Minute, 5 * time.Minute} {
		s = s.Step(now, 0.7, p)
		if s.Level() != 750 || s.Dwell(p) != want {
			t.Fatalf("after a fall: level %d, dwell %v, want 750, %v", s.Level(), s.Dwell(p), want)
		}
		now = now.Add(want - time.Second)
		if s = s.Step(now, 1, p); s.Level() != 750 {
			t.Fatalf("rose before the dwell of %v was over", want)
		}
		now = now.Add(time.Second)
		if s = s.Step(now, 1, p); s.Level() != Full {
			t.Fatalf("did not rise after the dwell of %v", want)
		}
	}
	s = s.Step(now.Add(11*time.Minute), 0.7, p)
	if s.Dwell(p) != 30*time.Second {
		t.Errorf("dwell %v after ten quiet minutes, want it to be as at the start", s.Dwell(p))
	}
}

func TestStepsDeadband(t *testing.T) {
	p := DefaultPolicy()
	for _, test := range []struct {
		level uint32
		score float64
		want  uint32
	}{
		{1000, 0.80, 1000}, {1000, 0.79, 750}, {1000, 0.3, 250}, {1000, 0, 0},
		{750, 0.95, 750}, {750, 0.96, 1000}, {750, 0.55, 750}, {750, 0.54, 500},
		{250, 0.05, 250}, {250, 0.04, 0}, {0, 0.20, 0}, {0, 0.21, 250}, {0, 1, 250}, {1000, 1, 1000},
	} {
		got := NewSteps(begin, test.level).Step(after(time.Hour), test.score, p).Level()
		if got != test.want {
			t.Errorf("level %d, score %.2f: got %d, want %d", test.level, test.score, got, test.want)
		}
	}
}

func TestRawScore(t *testing.T) {
	good := Observation{Fresh: true, Ready: true}
	for _, test := range []struct {
		what   string
		change func(*Observation)
		want   float64
	}{
		{"all well", func(*Observation) {}, 1},
		{"silent", func(o *Observation) { o.Fresh = false }, 0},
		{"not ready", func(o *Observation) { o.Ready = false }, 0},
		{"errors", func(o *Observation) { o.Errors = 0.25 }, 0.75},
		{"more errors than calls", func(o *Observation) { o.Errors = 7 }, 0},
		{"one observer of three in vain", func(o *Observation) { o.Observers, o.Reached = 3, 2 }, 2.0 / 3},
		{"a little late", func(o *Observation) { o.LoopLag = 40 * time.Millisecond }, 1},
		{"late", func(o *Observation) { o.LoopLag = 275 * time.Millisecond }, 0.75},
		{"very late", func(o *Observation) { o.LoopLag = time.Minute }, 0.5},
	} {
		o := good
		test.change(&o)
		if got := o.Raw(); math.Abs(got-test.want) > 1e-9 {
			t.Errorf("%s: got %v, want %v", test.what, got, test.want)
		}
	}
}

// TestScoreSpacing verifies that a score does not depend on how often it is updated.
func TestScoreSpacing(t *testing.T) {
	fine, coarse := NewScore(begin, 1), NewScore(begin, 1)
	for d := 200 * time.Millisecond; d <= 10*time.Second; d += 200 * time.Millisecond {
		fine = fine.Step(after(d), 0.2)
	}
	coarse = coarse.Step(after(10*time.Second), 0.2)
	if math.Abs(fine.Value()-coarse.Value()) > 1e-9 {
		t.Errorf("got %v by small steps and %v by one, want them equal", fine.Value(), coarse.Value())
	}
	if s := coarse.Step(after(9*time.Second), 1); s != coarse {
		t.Error("a step back in time changed the score")
	}
}
