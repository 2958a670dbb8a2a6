package client

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	clientv1 "hawser/proto/client/v1"
	"hawser/proto/tags"
	"hawser/tests/testkit"
)

// taggedChannel adds filters, recover: "latest" and backward paging to a fleet, for one channel.
// It is guarded by fleet.mu.
type taggedChannel struct {
	*fleet
	pageLen         int  // publications per page; replaces the server's byte limit
	subscribersOnly bool // history requires a subscription, as with a subscribe hook
	filters         map[*fleetConn]*tags.Filter
}

func newTaggedChannel(f *fleet, pageLen int, subscribersOnly bool) *taggedChannel {
	ch := &taggedChannel{f, pageLen, subscribersOnly, make(map[*fleetConn]*tags.Filter)}
	f.intercept = ch.handle
	return ch
}

func positionAt(seq int) *clientv1.Position {
	return &clientv1.Position{Incarnation: "i1", Seq: uint64(seq)}
}

func (ch *taggedChannel) handle(c *fleetConn, m *clientv1.ClientMessage) bool {
	filter, err := tags.Compile(slices.Concat(m.GetSubscribe().GetFilter(), m.GetHistory().GetFilter()))
	if err != nil {
		ch.t.Errorf("the client sent an invalid filter: %v", err)
	}
	_, subscribed := ch.filters[c]
	answer, replay := new(clientv1.ServerMessage), []*clientv1.Publication(nil)
	switch {
	case ch.random.IntN(20) == 0 && m.GetUnsubscribe() == nil:
		answer = errorAnswer(&clientv1.Error{Code: 429, Message: "too many requests", Temporary: true})
	case m.GetUnsubscribe() != nil:
		delete(ch.filters, c)
		answer.Body = &clientv1.ServerMessage_Unsubscribed{Unsubscribed: &clientv1.Unsubscribed{Channel: "news"}}
	case m.GetHistory() != nil && ch.subscribersOnly && !subscribed:
		answer = errorAnswer(&clientv1.Error{Code: 403, Message: "not allowed"})
	case m.GetHistory() != nil:
		answer.Body = &clientv1.ServerMessage_History{History: ch.readBackwards(m.GetHistory(), filter)}
	case subscribed:
		answer = errorAnswer(&clientv1.Error{Code: 409, Message: "subscribed already"})
	default:
		ch.filters[c] = filter
		q, begins := m.GetSubscribe(), len(ch.log)
		if q.Since != nil || q.Recover != "" {
			begins = int(q.Since.GetSeq())
		}
		if replay = filter.Pick(ch.log[begins:]); q.Recover != "" && len(replay) > 0 {
			replay = replay[len(replay)-1:]
			begins = int(replay[0].Seq) - 1
		}
		answer.Body = &clientv1.ServerMessage_Subscribed{Subscribed: &clientv1.Subscribed{
			Channel: "news", Recoverable: true, Position: positionAt(begins), Recovered: q.Since != nil || q.Recover != ""}}
	}
	answer.Id = m.Id
	c.send(answer)
	for _, p := range replay {
		c.send(&clientv1.ServerMessage{Body: &clientv1.ServerMessage_Publication{Publication: p}})
	}
	return true
}

func (ch *taggedChannel) readBackwards(q *clientv1.GetHistory, filter *tags.Filter) *clientv1.History {
	end := len(ch.log)
	if q.Before != nil {
		end = int(q.Before.Seq) - 1
	}
	begin := max(0, end-min(int(q.Limit), ch.pageLen))
	h := &clientv1.History{Channel: "news", Publications: filter.Pick(ch.log[begin:end]), Position: positionAt(end)}
	if begin > 0 {
		h.Earlier = positionAt(begin + 1)
	}
	return h
}

// publishNext stores a publication and returns the length of the log. The publication's
// tags are derived from its offset.
func (ch *taggedChannel) publishNext() int {
	ch.mu.Lock()
	defer ch.mu.Unlock()
	seq := len(ch.log) + 1
	p := &clientv1.Publication{Channel: "news", Seq: uint64(seq), Data: []byte("1"),
		Tags: map[string]string{"even": strconv.FormatBool(seq%2 == 0), "digit": fmt.Sprintf("%d.0", seq%10)}}
	ch.log = append(ch.log, p)
	for c, filter := range ch.filters {
		if filter.Fits(p.Tags) {
			c.send(&clientv1.ServerMessage{Body: &clientv1.ServerMessage_Publication{Publication: p}})
		}
	}
	return seq
}

// filterCases pairs each filter with the offsets that it selects in a taggedChannel.
var filterCases = []struct {
	filter  Filter
	selects func(seq int) bool
}{
	{nil, func(int) bool { return true }},
	{Filter{"even": {In: []string{"true"}}}, func(seq int) bool { return seq%2 == 0 }},
	{Filter{"digit": {InNumbers: []string{"7"}}}, func(seq int) bool { return seq%10 == 7 }},
	{Filter{"digit": {AtLeast: "5", NotNumbers: []string{"6"}}, "even": {Not: []string{"false"}}}, func(seq int) bool { return seq%10 == 8 }},
}

// TestSubscriptionOptions combines History, Since, Latest and Filter with concurrent publications,
// moves, lost connections and rate limit errors.
func TestSubscriptionOptions(t *testing.T) {
	testkit.SkipIfShort(t)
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
			if ch.publishNext(); random.IntN(25) == 0 {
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
			if selection.selects(seq) && (cfg.Since == nil || uint64(seq) > cfg.Since.Seq) {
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
	if cfg.History > 0 && result != (HistoryResult{Requested: count, Delivered: len(first), Exhausted: len(first) < count}) {
		return false
	}
	want := slices.Concat(first, live)
	if cfg.Latest && len(live) > 0 { // after an interruption, only the newest publication is delivered
		want = slices.DeleteFunc(want, func(seq int) bool { return seq >= live[0] && seq < live[len(live)-1] && !slices.Contains(got, seq) })
	}
	return slices.Equal(got, want)
}

func TestHistoryAboveOnePage(t *testing.T) {
	bubble(t, func(t *testing.T, p Protocol) {
		ch := newTaggedChannel(newFleet(t, p, 1), MaxPage, false)
		for range 2600 {
			ch.publishNext()
		}
		c := start(t, newFake(t), func(cfg *Config) { cfg.Protocol, cfg.Dial = p, ch.dial })
		connect(t, c)
		next := uint64(101)
		sub, err := c.SubscribeWith(t.Context(), SubscriptionConfig{Channel: "news", History: 2500, Handler: func(_ context.Context, p Publication) {
			if p.Seq == next {
				next++
			}
		}})
		if err != nil {
			t.Fatal(err)
		}
		ch.publishNext()
		pass(time.Second)
		if got, want := sub.History(), (HistoryResult{Requested: 2500, Delivered: 2500, Exhausted: false}); got != want || next != 2602 {
			t.Errorf("got %+v and publications up to %d, want %+v and 2601", got, next-1, want)
		}
	})
}

func TestPagesBackwards(t *testing.T) {
	bubble(t, func(t *testing.T, p Protocol) {
		f, old := newFake(t), false
		ch := newTaggedChannel(newFleet(t, p, 1), 3, false)
		for range 8 {
			ch.publishNext()
		}
		f.onHistory = func(q *clientv1.GetHistory) *clientv1.ServerMessage {
			if old {
				q.Before = nil
			}
			return &clientv1.ServerMessage{Body: &clientv1.ServerMessage_History{History: ch.readBackwards(q, nil)}}
		}
		c := start(t, f, func(cfg *Config) { cfg.Protocol = p })
		connect(t, c)
		q := HistoryQuery{Before: &Position{"i1", 8}, Limit: 9}
		var seqs []uint64
		for page, err := range c.Pages(t.Context(), "news", q) {
			if err != nil {
				t.Fatal(err)
			}
			for _, p := range page.Publications {
				seqs = append(seqs, p.Seq)
			}
		}
		wantText(t, "seqs", fmt.Sprint(seqs), "[5 6 7 2 3 4 1]")
		old = true
		_, err := c.History(t.Context(), "news", q)
		wantCode(t, "a node that ignores Before", err, 501)
	})
}

// TestTemporarySubscriptionEnds verifies that a failed backfill leaves no subscription on
// the server.
func TestTemporarySubscriptionEnds(t *testing.T) {
	bubble(t, func(t *testing.T, p Protocol) {
		f, codes := newFake(t), []uint32{403, 404}
		f.onHistory = func(*clientv1.GetHistory) *clientv1.ServerMessage {
			defer func() { codes = codes[1:] }()
			return errorAnswer(&clientv1.Error{Code: codes[0], Message: "no"})
		}
		c := start(t, f, func(cfg *Config) { cfg.Protocol = p })
		connect(t, c)
		_, err := c.SubscribeWith(t.Context(), SubscriptionConfig{Channel: "news", History: 5, Handler: new(recorder).handler()})
		wantCode(t, "subscribe", err, 404)
		pass(time.Second)
		if commands := f.commands(); commands[len(commands)-1] != "unsubscribe news" {
			t.Errorf("got %v, want unsubscribe last", commands)
		}
	})
}
