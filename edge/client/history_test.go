package client

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"

	clientv1 "hawser/proto/client/v1"
)

// archive responds to a history command like a server whose history holds offsets 1 to 7.
func archive(q *clientv1.GetHistory) *clientv1.ServerMessage {
	h := &clientv1.History{Channel: q.Channel, Position: &clientv1.Position{Incarnation: "i1"}}
	if since := q.Since; since != nil {
		h.Position.Seq, h.Gap = since.Seq, since.Incarnation != "i1"
	}
	for seq := h.Position.Seq + 1; seq <= 7; seq++ {
		if len(h.Publications) == int(q.Limit) {
			h.More = true
			break
		}
		h.Publications = append(h.Publications, &clientv1.Publication{Channel: q.Channel, Seq: seq, Data: fmt.Append(nil, seq)})
		h.Position.Seq = seq
	}
	return &clientv1.ServerMessage{Body: &clientv1.ServerMessage_History{History: h}}
}

// TestPages verifies that Pages reads a channel's history to the end. It must stop early if
// the caller breaks out of the loop, if an error occurs or if the query sets Newest.
func TestPages(t *testing.T) {
	bubble(t, func(t *testing.T, p Protocol) {
		f := newFake(t)
		asked := 0
		f.onHistory = func(q *clientv1.GetHistory) *clientv1.ServerMessage {
			asked++
			if q.Channel == "closed" {
				return errorAnswer(&clientv1.Error{Code: 503, Message: "no NATS", Temporary: true})
			}
			return archive(q)
		}
		c := start(t, f, func(cfg *Config) { cfg.Protocol = p })
		connect(t, c)
		read := func(channel string, q HistoryQuery, most int) (seqs []uint64, gaps int, err error) {
			for page, e := range c.Pages(t.Context(), channel, q) {
				for _, p := range page.Publications {
					seqs = append(seqs, p.Seq)
				}
				if page.Gap {
					gaps++
				}
				if err = e; len(seqs) >= most {
					break
				}
			}
			return seqs, gaps, err
		}
		for _, k := range []struct {
			channel           string
			q                 HistoryQuery
			most              int
			want              string
			gaps, pages, code int
		}{
			{"news", HistoryQuery{Limit: 3}, 99, "[1 2 3 4 5 6 7]", 0, 3, 0},
			{"news", HistoryQuery{Limit: 7}, 99, "[1 2 3 4 5 6 7]", 0, 1, 0},
			{"news", HistoryQuery{Limit: 2, Since: &Position{"i1", 4}}, 99, "[5 6 7]", 0, 2, 0},
			{"news", HistoryQuery{Limit: 4, Since: &Position{"i9", 0}}, 99, "[1 2 3 4 5 6 7]", 1, 2, 0},
			{"news", HistoryQuery{Limit: 2}, 3, "[1 2 3 4]", 0, 2, 0},
			{"news", HistoryQuery{Limit: 2, Newest: true}, 99, "[1 2]", 0, 1, 0},
			{"closed", HistoryQuery{}, 99, "[]", 0, 1, 503},
		} {
			asked = 0
			seqs, gaps, err := read(k.channel, k.q, k.most)
			var refused *Error
			if errors.As(err, &refused) != (k.code != 0) || k.code != 0 && int(refused.Code) != k.code {
				t.Errorf("%+v: got %v, want code %d", k.q, err, k.code)
			}
			if fmt.Sprint(seqs) != k.want || gaps != k.gaps || asked != k.pages {
				t.Errorf("%+v: got %v, %d gaps, %d pages, want %s, %d, %d", k.q, seqs, gaps, asked, k.want, k.gaps, k.pages)
			}
		}
		for _, q := range []HistoryQuery{{Limit: -1}, {Limit: 1001}, {Newest: true, Since: &Position{}}} {
			if _, err := c.History(t.Context(), "news", q); err == nil {
				t.Errorf("%+v: got no error", q)
			}
		}
		if _, err := c.History(t.Context(), "a*b", HistoryQuery{}); err == nil {
			t.Error("bad channel: got no error")
		}
	})
}

// TestDegradedState verifies that Degraded reports the current node's status, and that
// OnDegraded is called in order with the other callbacks. A disconnect must clear the
// status.
func TestDegradedState(t *testing.T) {
	bubble(t, func(t *testing.T, p Protocol) {
		f := newFake(t)
		var told []string
		c := start(t, f, func(cfg *Config) {
			cfg.Protocol = p
			cfg.OnDegraded = func(_ context.Context, d Degraded) { told = append(told, fmt.Sprint(d)) }
			cfg.OnState = func(_ context.Context, change StateChange) {
				if change.To != Connecting { // Connecting is not reported if the connection succeeds immediately
					told = append(told, change.To.String())
				}
			}
		})
		connect(t, c)
		f.each(func(conn *fakeConn) {
			f.write(conn, &clientv1.ServerMessage{Body: &clientv1.ServerMessage_Degraded{Degraded: &clientv1.Degraded{On: true, Reason: "nats"}}})
		})
		synctest.Wait()
		if got := c.Degraded(); got != (Degraded{true, "nats"}) {
			t.Errorf("got %v, want nats", got)
		}
		if err := c.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
		if got := c.Degraded(); got.On {
			t.Errorf("closed: got %v, want none", got)
		}
		if got, want := fmt.Sprint(told), "[connected {true nats} {false } closed]"; got != want {
			t.Errorf("told %s, want %s", got, want)
		}
	})
}
