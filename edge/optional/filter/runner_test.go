package filter

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"hawser/actors/ports"
	"hawser/edge/optional/filter/sandbox"
	"hawser/edge/optional/filter/wasmtest"
	appv1 "hawser/proto/app/v1"
	clientv1 "hawser/proto/client/v1"
	"hawser/tests/testkit"
)

func TestMain(m *testing.M) { os.Exit(testkit.Run(m)) }

func spec(name string, m wasmtest.Module) Spec {
	return Spec{Name: name, Module: m.Bytes(), Limits: sandbox.Limits{Time: DefaultTimeout, Memory: DefaultMemory}, Connect: true, Publish: []string{"chat.*"}}
}

func newRunner(t testing.TB, specs ...Spec) *Runner {
	r := New(Config{Claims: func(string) []byte { return nil }, Log: slog.New(slog.DiscardHandler), Failed: func(error) {}})
	t.Cleanup(r.Close)
	change := r.Prepare(specs)
	err := change.Wait()
	if change.Commit(); err != nil {
		t.Fatal(err)
	}
	return r
}

// publish returns the new data, or the error with its status code.
func publish(r *Runner, q ports.DecisionRequest) string {
	result := make(chan string, 1)
	r.Decide(q, func(data []byte, err error) {
		if coded, ok := errors.AsType[ports.StatusError](err); ok {
			code, message, _ := coded.Status()
			data = fmt.Append(nil, code, " ", message)
		}
		result <- string(data)
	})
	return <-result
}

var chat = ports.DecisionRequest{Tenant: "acme", Session: "s1", Channel: "chat.1", Data: []byte("1")}

func TestDecisions(t *testing.T) {
	allow, rewrite := wasmtest.Module{Handler: wasmtest.Allow}, wasmtest.Respond(&appv1.PublishDecision{Data: []byte("2")})
	refuse := wasmtest.Respond(&appv1.PublishDecision{Error: &clientv1.Error{Code: 422, Message: "no"}})
	update, other := chat, chat
	update.Ops, other.Channel = []*clientv1.Operation{{Op: "set"}}, "news"
	const failed = "500 a filter failed while it examined the request"
	for name, tt := range map[string]struct {
		modules []wasmtest.Module
		request ports.DecisionRequest
		want    string
	}{
		"allowed":             {[]wasmtest.Module{allow}, chat, ""},
		"rewritten":           {[]wasmtest.Module{rewrite, allow}, chat, "2"},
		"refused first":       {[]wasmtest.Module{refuse, {Handler: wasmtest.Trap}}, chat, "422 no"},
		"other channel":       {[]wasmtest.Module{refuse}, other, ""},
		"trap":                {[]wasmtest.Module{rewrite, {Handler: wasmtest.Trap}}, chat, failed},
		"wrong message":       {[]wasmtest.Module{wasmtest.Respond(&appv1.ConnectDecision{Claims: []byte("{}")})}, chat, failed},
		"rewritten operation": {[]wasmtest.Module{rewrite}, update, failed},
	} {
		var specs []Spec
		for i, m := range tt.modules {
			specs = append(specs, spec(fmt.Sprint("f", i), m))
		}
		if got := publish(newRunner(t, specs...), tt.request); got != tt.want {
			t.Errorf("%s: got %q, want %q", name, got, tt.want)
		}
	}
}

func TestInvalidIdentity(t *testing.T) {
	result := make(chan error)
	newRunner(t, spec("f", wasmtest.Respond(&appv1.ConnectDecision{User: "a\nb"}))).Connect(ports.LoginRequest{}, func(_ ports.Identity, err error) { result <- err })
	if err := <-result; !errors.Is(err, errLoginFailed) {
		t.Errorf("got %v", err)
	}
}

func TestReplace(t *testing.T) {
	version := func(data string) Spec { return spec("f", wasmtest.Respond(&appv1.PublishDecision{Data: []byte(data)})) }
	r := newRunner(t, version("1"))
	broken := r.Prepare([]Spec{version("1"), {Name: "broken", Module: []byte("text")}})
	err := broken.Wait()
	if broken.Discard(); err == nil || !strings.Contains(err.Error(), "filter broken") || publish(r, chat) != "1" {
		t.Errorf("got %v and %q, want an error and the old filter", err, publish(r, chat))
	}
	r.Prepare([]Spec{version("2")}).Commit() // requests wait for the compiler
	if got := publish(r, chat); got != "2" {
		t.Errorf("got %q from the new module", got)
	}
	if got := r.Stats().Filters[0].Calls["publish"][Rewritten]; got != 2 {
		t.Errorf("counted %d calls, want those of both modules", got)
	}
}

// TestCache verifies that a damaged cache does no harm, and that unused code is deleted.
func TestCache(t *testing.T) {
	if sandbox.BestEngine() != sandbox.Compiler {
		t.Skip("the interpreter needs no cache")
	}
	r, specs := newRunner(t), []Spec{spec("f", wasmtest.Respond(&appv1.PublishDecision{Data: []byte("2")}))}
	r.cfg.Cache = Cache(t.TempDir())
	files := func() []string {
		all, _ := filepath.Glob(string(r.cfg.Cache) + "/*/*/*")
		return all
	}
	for _, damage := range []bool{true, false} {
		if err := r.cfg.Cache.Fill(specs); err != nil || len(files()) != 1 {
			t.Fatalf("got %v and the files %v", err, files())
		}
		if damage {
			if err := os.Truncate(files()[0], 20); err != nil {
				t.Fatal(err)
			}
		}
		if r.Prepare(specs).Commit(); publish(r, chat) != "2" {
			t.Errorf("the filter does not work with a cache (damaged: %v)", damage)
		}
		if r.Prepare(nil).Commit(); len(files()) > 0 {
			t.Errorf("%v remains", files())
		}
	}
}

// TestQueue fills the queue of one session, and verifies the order in which jobs then run.
func TestQueue(t *testing.T) {
	q := newQueue()
	var order []string
	push := func(tenant, session string) bool {
		return q.push(tenant, session, job{0, barrier(func() { order = append(order, tenant+session) })})
	}
	for push("a", "1") {
	}
	if !push("a", "2") || !push("a", "3") || !push("b", "1") || !push("b", "1") {
		t.Fatal("one full session has blocked others")
	}
	q.close()
	q.work(nil)
	if want := []string{"a1", "b1", "a2", "b1", "a3", "a1"}; len(order) != sessionLimit.requests+4 || !slices.Equal(order[:6], want) {
		t.Errorf("%d jobs ran, starting with %v; want %v", len(order), order[:6], want)
	}
	if queued, rejected := q.stats(); queued != 0 || rejected != 1 || len(q.sessions) != 0 {
		t.Errorf("got %d queued and %d rejected jobs, and %d sessions", queued, rejected, len(q.sessions))
	}
}

// BenchmarkPublish measures the time that a filter adds to a publication of 128 bytes, including
// the queue. The simple filter reads each byte of the request.
func BenchmarkPublish(b *testing.B) {
	const scan = "\x03\x40\x20\x00\x20\x02\x6a\x2d\x00\x00\x41\xfe\x01\x46\x04\x40\x00\x0b\x20\x02\x41\x01\x6a\x22\x02\x20\x01\x49\x0d\x00\x0b" + wasmtest.Allow
	for _, name := range []string{"simple", "schema", "redact"} {
		b.Run(name, func(b *testing.B) {
			s := spec(name, wasmtest.Module{Handler: scan})
			if name != "simple" {
				s = buildExample(b, name)
			}
			r, q, slots := newRunner(b, s), chat, make(chan struct{}, 256)
			q.Data = []byte(`{"text":"` + strings.Repeat("word ", 23) + `ok"}`)
			done := func(_ []byte, err error) {
				if <-slots; err != nil {
					b.Error(err)
				}
			}
			b.ReportAllocs()
			for b.Loop() {
				slots <- struct{}{}
				r.Decide(q, done)
			}
			publish(r, q)
			b.ReportMetric(float64(r.Stats().Filters[0].Spent/time.Duration(b.N)), "ns-in-module/op")
		})
	}
}

func TestDryRunIsNotCompiledAgain(t *testing.T) {
	r, specs := newRunner(t), []Spec{spec("a", wasmtest.Respond(&appv1.PublishDecision{Data: []byte("2")}))}
	dry := r.Prepare(specs)
	if dry.Discard(); r.Covers(ports.FilterPublish, chat.Channel) {
		t.Error("a discarded filter is in use")
	}
	change := r.Prepare(specs)
	if change.Commit(); change.filters[0].program != dry.filters[0].program {
		t.Error("the module was compiled again")
	}
	r.Prepare(nil).Discard()
	if got := publish(r, chat); got != "2" {
		t.Errorf("got %q, want 2", got)
	}
}
