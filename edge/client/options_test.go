package client

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"testing"
	"time"

	clientv1 "hawser/proto/client/v1"
	"hawser/proto/tags"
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
		replay = filter.Pick(ch.log[begins:])
		if q.Recover != "" && len(replay) > 0 {
			replay = replay[len(replay)-1:]
			begins = int(replay[0].Seq) - 1
		}
		answer.Body = &clientv1.ServerMessage_Subscribed{Subscribed: &clientv1.Subscribed{
			Channel:     "news",
			Recoverable: true,
			Position:    positionAt(begins),
			Recovered:   q.Since != nil || q.Recover != "",
		}}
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

func TestHistoryAboveOnePage(t *testing.T) {
	bubble(t, func(t *testing.T, p Protocol) {
		ch := newTaggedChannel(newFleet(t, p, 1), MaxPage, false)
		for range 2600 {
			ch.publishNext()
		}
		c := start(t, newFake(t), func(cfg *Config) { cfg.Protocol, cfg.Dial = p, ch.dial })
		connect(t, c)
		next := uint64(101)
		sub, err := c.SubscribeWith(t.Context(), SubscriptionConfig{
			Channel: "news",
			History: 2500,
			Handler: func(_ context.Context, p Publication) {
				if p.Seq == next {
					next++
				}
			},
		})
		if err != nil {
			t.Fatal(err)
		}
		ch.publishNext()
		pass(time.Second)
		got, want := sub.History(), (HistoryResult{Requested: 2500, Delivered: 2500, Exhausted: false})
		if got != want || next != 2602 {
			t.Errorf("got %+v and publications up to %d, want %+v and 2601", got, next-1, want)
		}
	})
}

func TestPagesBackwards(t *testing.T) {
	bubble(t, func(t *testing.T, p Protocol) {
		f := newFake(t)
		ch := newTaggedChannel(newFleet(t, p, 1), 3, false)
		for range 8 {
			ch.publishNext()
		}
		f.onHistory = func(q *clientv1.GetHistory) *clientv1.ServerMessage {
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
		_, err := c.SubscribeWith(t.Context(), SubscriptionConfig{
			Channel: "news",
			History: 5,
			Handler: new(recorder).handler(),
		})
		wantCode(t, "subscribe", err, 404)
		pass(time.Second)
		if commands := f.commands(); commands[len(commands)-1] != "unsubscribe news" {
			t.Errorf("got %v, want unsubscribe last", commands)
		}
	})
}
