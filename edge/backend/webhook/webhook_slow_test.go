//go:build slow

package webhook

import (
	"fmt"
	"net/http"
	"slices"
	"sync/atomic"
	"testing"
	"time"
)

// TestFaults verifies that every event is eventually delivered after a temporary receiver
// fault, and that each session's events arrive in order.
func TestFaults(t *testing.T) {
	elsewhere := newTarget(t)
	for name, fault := range map[string]func(http.ResponseWriter, *http.Request){
		"refuses": func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusInternalServerError) },
		"busy": func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Retry-After", "1")
			w.WriteHeader(http.StatusServiceUnavailable)
		},
		"no answer": func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() },
		"a redirect": func(w http.ResponseWriter, r *http.Request) {
			http.Redirect(w, r, elsewhere.URL, http.StatusTemporaryRedirect)
		},
		"nonsense":    func(w http.ResponseWriter, _ *http.Request) { answerRaw(w, "what?\r\n\r\n") },
		"half answer": func(w http.ResponseWriter, _ *http.Request) { answerRaw(w, "HTTP/1.1 200") },
	} {
		for _, batch := range []int{1, 5} {
			t.Run(fmt.Sprintf("%s, batch %d", name, batch), func(t *testing.T) {
				t.Parallel()
				w, x := newWorld(), newTarget(t)
				x.Batch, x.Timeout = batch, 300*time.Millisecond
				var requests atomic.Int32
				x.reply(func(w http.ResponseWriter, r *http.Request, _ []message) bool {
					if requests.Add(1) > 2 {
						return true
					}
					fault(w, r)
					return false
				})
				w.begin(t, x.Receiver)
				const sessions = 8
				for i := range uint64(sessions) {
					w.write("node-1", opened(fmt.Sprint("s", i), i+1, 1, ""))
				}
				for i := range uint64(sessions) {
					w.write("node-1", closed(fmt.Sprint("s", i), i+1, 1, 1000))
				}
				x.await(t, 2*sessions)
				for i := range sessions {
					got, want := x.of(fmt.Sprint("s", i)), []string{SessionOpened, SessionClosed}
					if !slices.Equal(got, want) {
						t.Errorf("session %d: got %q, want %q", i, got, want)
					}
				}
			})
		}
	}
	t.Cleanup(func() {
		if n := len(elsewhere.events()); n > 0 {
			t.Errorf("%d events followed the redirect", n)
		}
	})
}

// TestGone verifies that no further requests are sent after a 410 response until an
// operator requests a replay.
func TestGone(t *testing.T) {
	w, x := newWorld(), newTarget(t)
	var requests atomic.Int32
	x.reply(func(w http.ResponseWriter, _ *http.Request, _ []message) bool {
		requests.Add(1)
		w.WriteHeader(http.StatusGone)
		return false
	})
	n := w.begin(t, x.Receiver)
	w.write("node-1", opened("s", 1, 1, ""), opened("other", 2, 1, ""))
	await(t, "the receiver is known to be down", func() bool { return n.Stats().Down == 1 })
	refused := requests.Load()
	if refused > int32(x.Concurrency) {
		t.Errorf("%d requests were made, want at most those that were under way at once", refused)
	}
	await(t, "operators hear of it", func() bool {
		all, err := n.Statuses(t.Context())
		return err == nil && all[0].Down != "" && all[0].Waiting == 2
	})
	x.reply(nil)
	if _, err := n.Replay(t.Context(), "crm"); err != nil {
		t.Fatal(err)
	}
	x.await(t, 2)
}

// TestBadEvent verifies that a rejected event delays only its own session. The event
// eventually becomes a dead letter, and a replay delivers it.
func TestBadEvent(t *testing.T) {
	w, x := newWorld(), newTarget(t)
	x.Batch, x.GiveUp = 10, time.Second
	x.reply(func(w http.ResponseWriter, _ *http.Request, all []message) bool {
		if slices.ContainsFunc(all,
			func(m message) bool { return m.Data.Session == "bad" && m.Type == SessionOpened }) {
			w.WriteHeader(http.StatusBadRequest)
			return false
		}
		return true
	})
	n := w.begin(t, x.Receiver)
	w.write("node-1", opened("a", 1, 1, ""), opened("bad", 2, 1, ""), opened("b", 3, 1, ""), closed("a", 1, 1, 1000),
		closed("bad", 2, 1, 1000))
	await(t, "the others come", func() bool { return len(x.of("a")) == 2 && len(x.of("b")) == 1 })
	await(t, "the bad one is given up, and the next of its session comes", func() bool { return len(x.of("bad")) == 1 })
	await(t, "the mark has the dead letter", func() bool {
		all, err := n.Statuses(t.Context())
		return err == nil && all[0].Dead == 1
	})
	x.reply(nil)
	if events, err := n.Replay(t.Context(), "crm"); events != 1 || err != nil {
		t.Fatalf("replay: %d events, %v, want 1", events, err)
	}
	x.await(t, 5)
	if got, want := x.of("bad"), []string{SessionClosed, SessionOpened}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	await(t, "the replay is over", func() bool {
		all, err := n.Statuses(t.Context())
		return err == nil && all[0].Replaying+all[0].Dead == 0
	})
	if _, err := n.Replay(t.Context(), "other"); err != ErrUnknown {
		t.Errorf("replay of an unknown one: %v", err)
	}
}

// TestTwoSenders verifies that every event is delivered, in order for each session, while
// leadership alternates between two nodes and sometimes overlaps.
func TestTwoSenders(t *testing.T) {
	w, x := newWorld(), newTarget(t)
	nodes := []*node{w.begin(t, x.Receiver), w.start(t, x.Receiver)}
	const sessions, rounds = 20, 15
	for round := range uint64(rounds) {
		nodes[round%2].leads.Store(round%3 > 0)
		nodes[(round+1)%2].leads.Store(true)
		for i := range uint64(sessions) {
			w.write("node-1", opened(fmt.Sprint("s", i), round*sessions+i+1, round+1, ""),
				closed(fmt.Sprint("s", i), round*sessions+i+1, round+1, 1000))
		}
		await(t, "some events come", func() bool { return len(x.events()) > int(round)*sessions })
	}
	x.await(t, 2*sessions*rounds)
	for i := range sessions {
		last := uint64(0)
		for _, m := range x.events() {
			if m.Data.Session != fmt.Sprint("s", i) {
				continue
			}
			step := 2 * m.Data.Generation
			if m.Type == SessionClosed {
				step++
			}
			if step <= last {
				t.Fatalf("session %d: %s of connection %d came late", i, m.Type, m.Data.Generation)
			}
			last = step
		}
	}
}

func answerRaw(w http.ResponseWriter, text string) {
	conn, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		panic(err)
	}
	_, _ = conn.Write([]byte(text)) // the client may have disconnected
	_ = conn.Close()
}
