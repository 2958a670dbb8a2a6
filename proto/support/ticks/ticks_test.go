package ticks

import (
	"context"
	"testing"
	"time"

	"hawser/tests/testkit"
)

// TestTogether verifies that tickers tick at the same instants regardless of when they were
// started.
func TestTogether(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		<-time.After(123 * time.Millisecond)
		a := New(Step)
		defer a.Stop()
		<-time.After(50 * time.Millisecond)
		b := New(5 * Step)
		defer b.Stop()
		ticks := map[time.Time]int{}
		for end := time.After(10 * time.Second); ; {
			select {
			case now := <-a.C:
				ticks[now]++
				continue
			case now := <-b.C:
				ticks[now]++
				continue
			case <-end:
			}
			break
		}
		both := 0
		for _, n := range ticks {
			both += n - 1
		}
		if len(ticks) != 50 || both != 10 {
			t.Errorf("got %d moments, %d of them for both, want 50 and 10", len(ticks), both)
		}
	})
}

func TestStop(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		a := New(Step)
		a.Stop()
		a.Stop()
		<-time.After(time.Second)
		select {
		case <-a.C:
			t.Error("it ticks after Stop")
		default:
		}
	})
}

// TestEach verifies that Each coalesces missed ticks, and that the loop ends when its
// context is done or its body breaks.
func TestEach(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 10*Step+Step/2)
		defer cancel()
		n := 0
		for range Each(ctx, 2*Step) {
			if n++; n == 2 {
				<-time.After(5 * Step) // two and a half ticks
			}
		}
		if n != 4 {
			t.Errorf("got %d ticks, want 4: two are one", n)
		}
		for range Each(t.Context(), Step) {
			break
		}
	})
}

func TestWithin(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		<-time.After(10 * time.Millisecond) // move just past a multiple of Step
		for d, want := range map[time.Duration]time.Duration{
			30 * time.Millisecond:  30 * time.Millisecond,
			200 * time.Millisecond: 190 * time.Millisecond,
			210 * time.Millisecond: 190 * time.Millisecond,
			time.Second:            990 * time.Millisecond,
		} {
			if got := Within(d); got != want {
				t.Errorf("within %v: got %v, want %v", d, got, want)
			}
		}
	})
}
