package raw

import (
	"context"
	"log/slog"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"hawser/actors/ports"
	appv1 "hawser/proto/app/v1"
	"hawser/proto/cause"
	"hawser/tests/testkit"
)

func TestMain(m *testing.M) { os.Exit(testkit.Run(m)) }

// fixedBackend gives the same response to every message.
type fixedBackend struct {
	Backend
	answer *appv1.MessageAnswer
	err    error
}

func (b fixedBackend) Message(_ *appv1.MessageHook, done func(*appv1.MessageAnswer, error)) {
	done(b.answer, b.err)
}

// stuckConn is a connection whose subscriptions always fail temporarily.
type stuckConn struct {
	ports.RawConn
	tenant string
	link   ports.Translator
	closed chan cause.Code
}

func newStuckConn(d *dialect, tenant string) stuckConn {
	return stuckConn{tenant: tenant, link: d.NewTranslator(tenant), closed: make(chan cause.Code, 1)}
}

func (c stuckConn) Tenant() string                          { return c.tenant }
func (c stuckConn) Link() ports.Translator                  { return c.link }
func (c stuckConn) Close(code cause.Code)                   { c.closed <- code }
func (stuckConn) Change(context.Context, string, bool) bool { return false }
func (stuckConn) Admit(int, bool) (time.Duration, bool)     { return 0, true }
func (stuckConn) Sender() ports.RawSender                   { return ports.RawSender{} }
func (stuckConn) Backlog() int                              { return 0 }
func (stuckConn) Post(f func())                             { f() }
func (stuckConn) Report(error)                              {}
func (stuckConn) ResumeReading()                            {}

func TestQueue_OutageLimit(t *testing.T) {
	for name, b := range map[string]fixedBackend{
		"backend": {err: errNoHook},
		"channel": {answer: &appv1.MessageAnswer{Subscribe: []string{"news"}}},
	} {
		testkit.Bubble(t, func(t *testing.T) {
			var log strings.Builder
			d := &dialect{New(b, nil, slog.New(slog.NewTextHandler(&log, nil))), Text}
			defer d.Close(t.Context())
			c, began := newStuckConn(d, "demo"), time.Now()
			d.Receive(c, true, nil)
			select {
			case code := <-c.closed:
				if took := time.Since(began); code != cause.Overload || took < 10*time.Minute {
					t.Errorf("%s: closed with %v after %v, want overload after 10 minutes", name, code, took)
				}
			case <-time.After(11 * time.Minute):
				t.Fatalf("%s: the connection is still open", name)
			}
			synctest.Wait()
			if !strings.Contains(log.String(), "tenant=demo messages=1") {
				t.Errorf("%s: got the log %q, want a warning about the message", name, &log)
			}
			if got := d.Stats(); got.Discarded != 1 || got.WaitingBytes != 0 {
				t.Errorf("%s: got %+v, want one discarded message and no waiting bytes", name, got)
			}
		})
	}
}

// loginConn is a stuckConn that can sign in.
type loginConn struct {
	stuckConn
	user *string
}

func (c loginConn) Sender() ports.RawSender { return ports.RawSender{User: *c.user} }

func (c loginConn) SignIn(user string, _ uint64) error {
	*c.user = user
	return nil
}

// recordingBackend is a fixedBackend that reports the user of each call.
type recordingBackend struct {
	fixedBackend
	users chan string
}

func (b recordingBackend) Message(m *appv1.MessageHook, done func(*appv1.MessageAnswer, error)) {
	b.users <- m.User
	b.fixedBackend.Message(m, done)
}

// TestQueue_HandoverDuringLogin interrupts a response between its user and its replies. If the repeated
// call had the user, a backend would reject it as a second login.
func TestQueue_HandoverDuringLogin(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		users, paths := make(chan string, 3), Paths{{Pattern: "app", Protocol: Text}}
		start := func(answer *appv1.MessageAnswer) *dialect {
			return &dialect{
				New(recordingBackend{fixedBackend{answer: answer}, users}, paths, slog.New(slog.DiscardHandler)),
				Text,
			}
		}
		old := start(&appv1.MessageAnswer{User: "ann", Subscribe: []string{"news"}})
		c := loginConn{newStuckConn(old, "demo"), new(string)}
		c.link = old.NewLink(ports.Identity{}, "/ws/demo/app")
		old.Receive(c, true, []byte("login"))
		old.Receive(c, true, []byte("next"))
		synctest.Wait()
		old.Close(t.Context())

		next := start(&appv1.MessageAnswer{User: "ann"})
		defer next.Close(t.Context())
		c.stuckConn = handOver(t, next, c.stuckConn)
		next.Review(c)
		for i, want := range []string{"", "", "ann"} {
			if got := <-users; got != want {
				t.Errorf("call %d has the user %q, want %q", i+1, got, want)
			}
		}
	})
}

// slowConn is a stuckConn whose client reads one byte per second until the given time.
type slowConn struct {
	stuckConn
	until  time.Time
	unread int // the backlog from then on
}

func (c slowConn) Backlog() int { return c.unread + max(int(time.Until(c.until).Seconds()), 0) }

func TestQueue_WaitsForReader(t *testing.T) {
	for unread, want := range []time.Duration{time.Minute, time.Minute + maxStall} {
		testkit.Bubble(t, func(t *testing.T) {
			b := recordingBackend{fixedBackend{answer: new(appv1.MessageAnswer)}, make(chan string, 1)}
			d, began := &dialect{New(b, nil, slog.New(slog.DiscardHandler)), Text}, time.Now()
			defer d.Close(t.Context())
			c := slowConn{newStuckConn(d, "demo"), began.Add(time.Minute), unread}
			d.Receive(c, true, nil)
			<-b.users
			if got := time.Since(began).Round(5 * time.Second); got != want {
				t.Errorf("%d unread bytes: the call began after %v, want %v", unread, got, want)
			}
			if isClosed := len(c.closed) > 0; isClosed != (unread > 0) {
				t.Errorf("%d unread bytes: closed is %v, want %v", unread, isClosed, !isClosed)
			}
		})
	}
}

func TestQueue_TenantShare(t *testing.T) {
	d := &dialect{New(fixedBackend{err: errNoHook}, nil, slog.New(slog.DiscardHandler)), Text}
	defer d.Close(t.Context())
	d.memory.Capacity = 1 << 20
	isPausedAfterOne := func(tenant string) bool {
		c := newStuckConn(d, tenant)
		d.Receive(c, false, make([]byte, 100<<10))
		return d.IsFull(c)
	}
	for i := range 7 {
		if got, want := isPausedAfterOne("busy"), i >= 5; got != want {
			t.Errorf("connection %d: paused is %v, want %v", i, got, want)
		}
	}
	if isPausedAfterOne("other") {
		t.Error("another tenant's connection is paused")
	}
}
