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
