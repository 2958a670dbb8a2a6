//go:build slow

package client

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"hawser/tests/testkit"
)

// filterCases pairs each filter with the offsets that it selects in a taggedChannel.
var filterCases = []struct {
	filter  Filter
	selects func(seq int) bool
}{
	{nil, func(int) bool { return true }},
	{Filter{"even": {In: []string{"true"}}}, func(seq int) bool { return seq%2 == 0 }},
	{Filter{"digit": {InNumbers: []string{"7"}}}, func(seq int) bool { return seq%10 == 7 }},
	{Filter{"digit": {AtLeast: "5", NotNumbers: []string{"6"}}, "even": {Not: []string{"false"}}}, func(seq int) bool {
		return seq%10 == 8
	}},
}

// TestSubscriptionOptions combines History, Since, Latest and Filter with concurrent publications,
// moves, lost connections and rate limit errors.
func TestSubscriptionOptions(t *testing.T) {
	for seed := range uint64(120) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			testkit.Bubble(t, func(t *testing.T) { checkOptions(t, seed) })
		})
	}
}

func checkOptions(t *testing.T, seed uint64) {
	random := rand.New(rand.NewPCG(seed, 2))
	protocol, selection := []Protocol{Proto, JSON}[seed%2], filterCases[random.IntN(len(filterCases))]
	ch := newTaggedChannel(newFleet(t, protocol, seed), 7, random.IntN(3) == 0)
	earliest := 0
	for range random.IntN(60) {
		earliest = ch.publishNext()
	}
	var got []int // owned by the handler until Close
	cfg := SubscriptionConfig{Channel: "news", Filter: selection.filter, Latest: random.IntN(3) == 0,
		Handler: func(_ context.Context, p Publication) { got = append(got, int(p.Seq)) },
		Recover: func(_ context.Context, gap Gap) error { return fmt.Errorf("unexpected gap %+v", gap) }}
	switch random.IntN(4) {
	case 0, 1:
		cfg.History = []int{1, 5, 20, 5000}[random.IntN(4)]
	case 2:
		cfg.Since = &Position{"i1", uint64(random.IntN(earliest + 1))}
	}
	c := start(t, newFake(t), func(cfg *Config) { cfg.Protocol, cfg.Dial = protocol, ch.dial })
	connect(t, c)
	var publisher sync.WaitGroup
	publisher.Go(func() {
		for range 60 {
			<-time.After(time.Duration(random.IntN(8)) * time.Millisecond)
			ch.publishNext()
			if random.IntN(25) == 0 {
				ch.disturb(random.IntN(2) == 0)
			}
		}
	})
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	sub, err := c.SubscribeWith(ctx, cfg)
	latest := ch.publishNext() - 1
	publisher.Wait()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.Subscribe(ctx, "news", cfg.Handler); !errors.Is(err, ErrSubscribed) {
		t.Errorf("second subscription: got %v, want ErrSubscribed", err)
	}
	pass(time.Minute)
	end := ch.publishNext()
	pass(time.Second)
	if err := errors.Join(sub.Err(), c.Close(t.Context())); err != nil {
		t.Fatal(err)
	}
	selected := func(after, until int) (seqs []int) {
		for seq := after + 1; seq <= until; seq++ {
			isAfterSince := cfg.Since == nil || uint64(seq) > cfg.Since.Seq
			if selection.selects(seq) && isAfterSince {
				seqs = append(seqs, seq)
			}
		}
		return seqs
	}
	// The subscription may have begun at any moment during SubscribeWith.
	for begin := earliest; begin <= latest; begin++ {
		if isExplained(cfg, sub.History(), got, selected(0, begin), selected(begin, end)) {
			return
		}
	}
	t.Errorf("History %d, Since %v, Latest %v, Filter %v, begun between %d and %d of %d: got %v and %+v",
		cfg.History, cfg.Since, cfg.Latest, cfg.Filter, earliest, latest, end, got, sub.History())
}

// isExplained reports whether got is correct for a subscription that began after the past
// publications and before the live ones.
func isExplained(cfg SubscriptionConfig, result HistoryResult, got, past, live []int) bool {
	count := cfg.History
	switch {
	case count > 0:
	case cfg.Latest:
		count = 1
	case cfg.Since != nil:
		count = len(past)
	}
	first := past[max(0, len(past)-count):]
	if cfg.History > 0 &&
		result != (HistoryResult{Requested: count, Delivered: len(first), Exhausted: len(first) < count}) {
		return false
	}
	want := slices.Concat(first, live)
	if cfg.Latest && len(live) > 0 { // after an interruption, only the newest publication is delivered
		want = slices.DeleteFunc(want, func(seq int) bool {
			return seq >= live[0] && seq < live[len(live)-1] && !slices.Contains(got, seq)
		})
	}
	return slices.Equal(got, want)
}
