package client

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	clientv1 "hawser/proto/client/v1"
)

// slowReader is a client whose first callback blocks until the test releases it.
type slowReader struct {
	*Client
	recorder
	fake    *fake
	release chan struct{}
}

func newSlowReader(t *testing.T, p Protocol) *slowReader {
	r := &slowReader{fake: newFake(t), release: make(chan struct{})}
	r.Client = start(t, r.fake, func(cfg *Config) {
		quiet(p)(cfg)
		cfg.QueueLen = 2
		cfg.OnGap = func(_ context.Context, g Gap) error { r.add("gap %v %v %v", g.Since, g.From, g.Live); return nil }
		cfg.OnDirect = func(_ context.Context, data []byte) { r.handle("%s", data) }
	})
	connect(t, r.Client)
	return r
}

func (r *slowReader) handle(format string, args ...any) { <-r.release; r.add(format, args...) }

func (r *slowReader) send(m *clientv1.ServerMessage) {
	r.fake.each(func(conn *fakeConn) { r.fake.write(conn, m) })
}

// overflow calls push with the numbers from 1 to n, slowly enough that only four messages fit.
func (r *slowReader) overflow(n int, push func(n int)) {
	for i := 1; i <= n; i++ {
		push(i)
		pass(burstTime)
	}
}

func (r *slowReader) publish(seq int) {
	r.send(&clientv1.ServerMessage{Body: &clientv1.ServerMessage_Publication{Publication: &clientv1.Publication{Channel: "news", Seq: uint64(seq)}}})
}

// follow subscribes to a channel with history.
func (r *slowReader) follow(t *testing.T, latest bool) {
	cfg := SubscriptionConfig{Channel: "news", Latest: latest, Handler: func(_ context.Context, p Publication) { r.handle("%d", p.Seq) }}
	sub, err := r.SubscribeWith(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	r.Client.mu.Lock()
	defer r.Client.mu.Unlock()
	sub.read = &Position{Incarnation: "e"} // the fake reports no positions
}

func TestSlowHandlerContinuesFromHistory(t *testing.T) {
	bubble(t, func(t *testing.T, p Protocol) {
		r := newSlowReader(t, p)
		var head, requests atomic.Int64
		r.fake.onHistory = func(q *clientv1.GetHistory) *clientv1.ServerMessage {
			h := &clientv1.History{Position: &clientv1.Position{Incarnation: "e", Seq: q.Since.Seq}}
			switch requests.Add(1) {
			case 2:
				return errorAnswer(&clientv1.Error{Code: 503, Temporary: true})
			case 3:
				r.fake.kill()
			case 4: // a lagging replica
			default:
				for h.Position.Seq < min(q.Since.Seq+5, uint64(head.Load())) {
					h.Position.Seq++
					h.Publications = append(h.Publications, &clientv1.Publication{Channel: "news", Seq: h.Position.Seq})
				}
				r.publish(int(head.Add(1))) // the channel is always ahead of the page
			}
			return &clientv1.ServerMessage{Body: &clientv1.ServerMessage_History{History: h}}
		}
		r.follow(t, false)
		r.fake.recovers = true
		head.Store(20)
		r.overflow(20, r.publish)
		if err := r.Publish(t.Context(), "other", nil); err != nil || r.Stats().Stalls != 1 {
			t.Errorf("with a full queue: got %v and %+v, want a response and one overflow", err, r.Stats())
		}
		close(r.release)
		pass(time.Minute)
		r.publish(int(head.Add(1)))
		synctest.Wait()
		var want []string
		for seq := range head.Load() {
			want = append(want, fmt.Sprint(seq+1))
		}
		wantText(t, "publications", r.text(), want...)
	})
}

func TestSlowHandlerSkips(t *testing.T) {
	for name, tc := range map[string]struct {
		latest bool
		page   *clientv1.ServerMessage
		want   string
	}{
		"expired":   {false, &clientv1.ServerMessage{Body: &clientv1.ServerMessage_History{History: &clientv1.History{Gap: true}}}, "gap &{e 4} &{e 9} true"},
		"forbidden": {false, errorAnswer(&clientv1.Error{Code: 403}), "gap &{e 4} &{e 9} true"},
		"latest":    {true, nil, "9"},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, p Protocol) {
				r := newSlowReader(t, p)
				r.fake.onHistory = func(*clientv1.GetHistory) *clientv1.ServerMessage { return tc.page }
				r.follow(t, tc.latest)
				r.overflow(9, r.publish)
				close(r.release)
				synctest.Wait()
				r.publish(10)
				synctest.Wait()
				wantText(t, "events", r.text(), "1", "2", "3", "4", tc.want, "10")
			})
		})
	}
}

func TestSlowHandlerWithoutHistory(t *testing.T) {
	bubble(t, func(t *testing.T, p Protocol) {
		r := newSlowReader(t, p)
		subscribe(t, r.Client, "news", func(_ context.Context, p Publication) { r.handle("%s", p.Data) })
		push := func(n int) { r.fake.push("news", fmt.Append(nil, n)) }
		r.overflow(9, push)
		close(r.release)
		synctest.Wait()
		push(10)
		synctest.Wait()
		wantText(t, "events", r.text(), "1", "2", "3", "4", "gap <nil> <nil> true", "10")
	})
}

func TestBurstIsLimitedOnlyBySize(t *testing.T) {
	bubble(t, func(t *testing.T, p Protocol) {
		r := newSlowReader(t, p)
		subscribe(t, r.Client, "news", func(context.Context, Publication) { r.handle("") })
		for range 500 {
			r.fake.push("news", nil)
		}
		synctest.Wait()
		stalls := r.Stats().Stalls
		r.excessBytes.Add(burstBytes)
		r.fake.push("news", nil)
		synctest.Wait()
		close(r.release)
		synctest.Wait()
		if stalls != 0 || len(r.lines) != 501 || r.Stats().Gaps != 1 {
			t.Errorf("got %d early overflows, %d events and %+v, want 500 publications and then a gap", stalls, len(r.lines), r.Stats())
		}
	})
}

func TestSlowHandlerLosesDirectMessages(t *testing.T) {
	bubble(t, func(t *testing.T, p Protocol) {
		r := newSlowReader(t, p)
		r.overflow(9, func(n int) {
			r.send(&clientv1.ServerMessage{Body: &clientv1.ServerMessage_Direct{Direct: &clientv1.Direct{Data: fmt.Append(nil, n)}}})
		})
		close(r.release)
		synctest.Wait()
		if got := r.Stats().Dropped; got != 5 || len(r.lines) != 4 {
			t.Errorf("got %d dropped and %v, want 5 and the other 4", got, r.lines)
		}
	})
}

func TestSlowHandlerGetsMergedMembers(t *testing.T) {
	bubble(t, func(t *testing.T, p Protocol) {
		r := newSlowReader(t, p)
		r.fake.onPresence = func(string) *clientv1.ServerMessage {
			return &clientv1.ServerMessage{Body: &clientv1.ServerMessage_Presence{Presence: new(clientv1.Presence)}}
		}
		_, err := r.SubscribeWith(t.Context(), SubscriptionConfig{Channel: "room", Handler: r.handler(),
			OnJoin:  func(_ context.Context, m Member) { r.handle("+%s", m.Session) },
			OnLeave: func(_ context.Context, m Member) { r.handle("-%s", m.Session) }})
		if err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		r.overflow(9, func(n int) {
			r.send(&clientv1.ServerMessage{Body: &clientv1.ServerMessage_Join{Join: &clientv1.Join{Channel: "room", Member: &clientv1.Member{Session: fmt.Sprint(n)}}}})
		})
		for _, session := range []string{"1", "5", "6", "7", "8"} {
			r.send(&clientv1.ServerMessage{Body: &clientv1.ServerMessage_Leave{Leave: &clientv1.Leave{Channel: "room", Member: &clientv1.Member{Session: session}}}})
		}
		synctest.Wait()
		close(r.release)
		synctest.Wait()
		if want := []string{"+1", "+2", "+3", "+4", "-1", "+9"}; !slices.Equal(r.lines, want) {
			t.Errorf("got %v, want %v", r.lines, want)
		}
	})
}
