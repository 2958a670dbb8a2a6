package health

import (
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"hawser/tests/testkit"
)

// link simulates a network path. Round-trip times follow a lognormal distribution around 1
// ms. A configurable share of them is multiplied by a factor.
type link struct {
	rng    *rand.Rand
	share  float64
	factor float64
	rate   int // samples per second
}

func (l *link) sample() uint32 {
	ms := math.Exp(0.5 * l.rng.NormFloat64())
	if l.rng.Float64() < l.share {
		ms *= l.factor
	}
	return uint32(1000 * ms)
}

// run feeds samples to j for the duration d. It invokes the callback after every simulated
// second.
func (l *link) run(j *Jitter, from time.Time, d time.Duration, each func(now time.Time)) time.Time {
	for end := from.Add(d); from.Before(end); {
		from = from.Add(time.Second)
		micros := make([]uint32, l.rate)
		for i := range micros {
			micros[i] = l.sample()
		}
		j.Add(from, micros)
		if each != nil {
			each(from)
		}
	}
	return from
}

// normal returns a healthy link with the default echo rate.
func normal(t *testing.T) *link { return &link{rng: testkit.Random(t), rate: 33} }

// trained returns a jitter detector that has learned the baseline of l.
func trained(l *link) (*Jitter, time.Time) {
	j := NewJitter(begin)
	return j, l.run(j, begin, 5*time.Minute, nil)
}

// TestJitterNoFalseAlarm verifies that a simulated day without faults causes no penalty.
func TestJitterNoFalseAlarm(t *testing.T) {
	day := 24 * time.Hour
	if testkit.Sampled() {
		day = time.Hour
	}
	l := normal(t)
	j, now := trained(l)
	if j.Reading().Threshold == 0 {
		t.Fatal("the baseline is not learned after 5 minutes")
	}
	alarms := 0
	l.run(j, now, day, func(time.Time) {
		if j.Cap() != Full {
			alarms++
		}
	})
	if alarms > 0 {
		t.Errorf("degraded for %d s of a quiet %v, want never", alarms, day)
	}
}

// TestJitterFindsShift makes a tenth of the round trips ten times slower. The change must
// usually be detected within 15 seconds, and always within 20. The cap must reach 0 within
// 35 seconds and return to Full within 60 seconds after the fault ends.
func TestJitterFindsShift(t *testing.T) {
	l := normal(t)
	const tries = 30
	late := 0
	for range tries {
		l.share = 0
		j, now := trained(l)
		l.share, l.factor = 0.10, 10
		now, at := l.caps(j, now, time.Minute)
		if at[500] == 0 || at[500] > 20*time.Second || at[0] == 0 || at[0] > 35*time.Second {
			t.Fatalf("got cap by time %v, want 500 within 20 s and 0 within 35 s", at)
		}
		if at[500] > 15*time.Second {
			late++
		}
		l.share = 0
		_, at = l.caps(j, now, 2*time.Minute)
		if at[500] == 0 || at[Full] == 0 || at[Full] > time.Minute || j.Cap() != Full {
			t.Fatalf("got cap by time %v after the end, want 500 and then 1000 within 60 s", at)
		}
	}
	if late > tries/5 {
		t.Errorf("%d of %d found after more than 15 s, want a fifth at most", late, tries)
	}
}

// caps feeds samples to j for the duration d. It returns how long j took to first reach
// each cap.
func (l *link) caps(j *Jitter, from time.Time, d time.Duration) (end time.Time, at map[uint32]time.Duration) {
	at = map[uint32]time.Duration{}
	end = l.run(j, from, d, func(now time.Time) {
		if at[j.Cap()] == 0 {
			at[j.Cap()] = now.Sub(from)
		}
	})
	return end, at
}

// TestJitterIgnoresSpike verifies that a single stall of a few hundred milliseconds causes
// no penalty, even though it appears in four overlapping windows.
func TestJitterIgnoresSpike(t *testing.T) {
	l := normal(t)
	j, now := trained(l)
	stall := make([]uint32, 20)
	for i := range stall {
		stall[i] = uint32(600_000 - 30_000*i)
	}
	j.Add(now.Add(time.Second), stall)
	abnormal := false
	l.run(j, now.Add(time.Second), time.Minute, func(time.Time) {
		abnormal = abnormal || j.Reading().Abnormal
		if j.Cap() != Full {
			t.Fatalf("one stall halved the node: %+v", j.Reading())
		}
	})
	if !abnormal {
		t.Error("the stall was not even seen: the test proves nothing")
	}
}

// TestJitterNeedsSamples verifies that 24 samples per second are too few for a window to be
// evaluated.
func TestJitterNeedsSamples(t *testing.T) {
	l := normal(t)
	j, now := trained(l)
	l.rate, l.share, l.factor = 24, 0.5, 50
	l.run(j, now.Add(30*time.Second), 5*time.Minute, func(time.Time) {
		if r := j.Reading(); j.Cap() != Full || r.Samples >= 500 {
			t.Fatalf("judged %d samples", r.Samples)
		}
	})
}

// TestJitterKeepsCapWithoutSamples verifies that a window without samples counts as neither
// abnormal nor normal.
func TestJitterKeepsCapWithoutSamples(t *testing.T) {
	l := normal(t)
	j, now := trained(l)
	l.share, l.factor = 0.2, 20
	now = l.run(j, now, time.Minute, nil)
	if j.Cap() != 0 {
		t.Fatalf("cap %d, want 0", j.Cap())
	}
	j.Step(now.Add(5 * time.Minute))
	if j.Cap() != 0 {
		t.Errorf("cap %d after silence, want it kept", j.Cap())
	}
}

// TestJitterAcceptsNewNormal verifies that latency that stays high for more than ten
// minutes becomes the new baseline.
func TestJitterAcceptsNewNormal(t *testing.T) {
	l := normal(t)
	j, now := trained(l)
	l.share, l.factor = 1, 5
	now = l.run(j, now, time.Minute, nil)
	if j.Cap() != 0 {
		t.Fatalf("cap %d, want 0", j.Cap())
	}
	now = l.run(j, now, 11*time.Minute, nil)
	if j.Cap() != Full {
		t.Fatalf("cap %d after 12 minutes, want 1000", j.Cap())
	}
	l.run(j, now, 10*time.Minute, func(time.Time) {
		if j.Cap() != Full {
			t.Fatal("the new normal is abnormal again")
		}
	})
}

func BenchmarkJitterAdd(b *testing.B) {
	j := NewJitter(begin)
	micros := []uint32{900, 1000, 1100, 1200, 1300, 1400, 1500, 9000}
	now := begin
	for b.Loop() {
		now = now.Add(250 * time.Millisecond)
		j.Add(now, micros)
	}
}
