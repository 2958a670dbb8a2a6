package host

import (
	"bytes"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"hawser/proto/support/conditions"
	"hawser/tests/testkit"
)

// tickForever simulates a leak caused by a ticker loop that is never stopped.
//
//go:noinline
func tickForever(all, begun *sync.WaitGroup, done chan struct{}) {
	begun.Add(1)
	ticker := time.NewTicker(time.Hour)
	all.Go(func() {
		begun.Done()
		for {
			select {
			case <-ticker.C:
			case <-done:
				return
			}
		}
	})
}

// writeForever simulates a leak caused by a write that has no deadline and whose peer does
// not read.
//
//go:noinline
func writeForever(all, begun *sync.WaitGroup, done chan struct{}) {
	begun.Add(1)
	ours, client := net.Pipe()
	all.Add(1)
	go func() {
		defer all.Done()
		begun.Done()
		ours.Write([]byte("hello"))
	}()
	go func() {
		<-done
		client.Close()
	}()
}

// serve starts a goroutine that stands for the expected per-client work of a component.
//
//go:noinline
func serve(all *sync.WaitGroup, done chan struct{}) { all.Go(func() { <-done }) }

// TestBudget verifies that leaked goroutines are attributed to the function that started
// them, and that a trace is recorded. Expected per-client goroutines are not reported. The
// problem clears when the leaked goroutines exit.
func TestBudget(t *testing.T) {
	const clients, leaks = 5000, 1200
	var all sync.WaitGroup
	done, leaking := make(chan struct{}), make(chan struct{})
	defer all.Wait()
	defer close(done)
	for range clients {
		serve(&all, done)
	}
	var log bytes.Buffer
	dir := filepath.Join(t.TempDir(), "recordings")
	b := NewGoroutineBudget(dir, conditions.NewLog(slog.New(slog.NewTextHandler(&log, nil))), GoroutineOwner{Needs: func() int { return clients }, Code: []string{"hawser/edge/observe/host.serve"}})
	b.recorder.duration = time.Millisecond
	defer func() { processExpected.Add(-b.expected.Load()) }()
	now := time.Now()
	count := func(times int) {
		for range times {
			now = now.Add(goroutineCheckInterval)
			b.check(t.Context(), now)
		}
	}
	if count(excessChecks); log.Len() > 0 || b.Troubles() != nil {
		t.Fatalf("got %s, want nothing while all are expected", &log)
	}
	var begun sync.WaitGroup // a goroutine that has not started yet is not attributed to its function
	for range leaks {
		tickForever(&all, &begun, leaking)
		writeForever(&all, &begun, leaking)
	}
	begun.Wait()
	if count(excessChecks - 1); log.Len() > 0 {
		t.Fatalf("got %s, want nothing of a burst", &log)
	}
	count(2)
	trouble := b.Troubles()
	if len(trouble) != 1 || strings.Count(log.String(), "\n") != 1 {
		t.Fatalf("got %v and %s, want one trouble and one line", trouble, &log)
	}
	for _, want := range []string{" from hawser/edge/observe/host.tickForever (mostly in hawser/edge/observe/host.tickForever.func1", " from hawser/edge/observe/host.writeForever (mostly in "} {
		if !strings.Contains(trouble[0].What, want) || !strings.Contains(log.String(), want) {
			t.Errorf("got %s and %s, want %q", trouble[0].What, &log, want)
		}
	}
	if strings.Contains(trouble[0].What, "host.serve") {
		t.Errorf("got %s, want no clients in it", trouble[0].What)
	}
	files, _ := filepath.Glob(filepath.Join(dir, "*"))
	if len(files) != 1 || !strings.Contains(log.String(), files[0]) {
		t.Fatalf("got files %v and %s, want one recording, named", files, &log)
	}
	if text, err := os.ReadFile(files[0]); err != nil || !strings.HasPrefix(string(text), "go 1.") {
		t.Errorf("got %.20q, %v, want a trace of Go", text, err)
	}
	close(leaking)
	testkit.Eventually(t, "the end of the leaks", func() bool { return runtime.NumGoroutine() < clients+leaks/2 })
	log.Reset()
	if count(1); !strings.Contains(log.String(), "back to normal") || b.Troubles() != nil {
		t.Errorf("got %s and %v, want the end", &log, b.Troubles())
	}
}

// TestRecordings verifies that the oldest traces are deleted and that an oversized trace is
// discarded.
func TestRecordings(t *testing.T) {
	r := recorder{dir: t.TempDir(), duration: time.Millisecond}
	now := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	for range maxTraceFiles + 2 {
		if got := r.record(t.Context(), now); len(got) != 2 || strings.HasPrefix(got[1].(string), "none") {
			t.Fatalf("got %v, want a recording", got)
		}
		if got := r.record(t.Context(), now.Add(time.Minute)); got != nil {
			t.Errorf("got %v, want none so soon", got)
		}
		now = now.Add(traceInterval)
	}
	files, _ := filepath.Glob(filepath.Join(r.dir, "*"))
	if len(files) != maxTraceFiles || !strings.HasSuffix(files[0], "T050405Z.trace") {
		t.Errorf("got %v, want the last %d", files, maxTraceFiles)
	}
	var b limitedBuffer
	if _, err := b.Write(make([]byte, maxTraceBytes+1)); err == nil || b.Len() > 0 {
		t.Errorf("got %v and %d bytes, want an error", err, b.Len())
	}
}

// TestReadHolders verifies the parsing of a goroutine profile from runtime/pprof.
func TestReadHolders(t *testing.T) {
	const profile = `goroutine profile: total 12
5 @ 0x1 0x2
# labels: {"stream":"a"}
#	0x1	hawser/edge/x.(*loop).wait+0x1c		/src/x.go:1
#	0x2	github.com/nats-io/nats-server/v2/server.(*stream).run+0x2	/src/y.go:2
#	0x3	github.com/nats-io/nats-server/v2/server.(*Server).startGoRoutine.func1+0x2	/src/z.go:2

4 @ 0x1 0x2
#	0x1	internal/poll.runtime_pollWait+0x84	/src/netpoll.go:351
#	0x2	hawser/edge/x.Open.func2.1+0x2	/src/y.go:2
#	0x3	sync.(*WaitGroup).Go.func1+0x2	/src/z.go:2

3 @ 0x9
#	0x9	hawser/edge/x.Open.gowrap1+0x2	/src/y.go:2
`
	got, err := parseProfile(strings.NewReader(profile))
	if err != nil || len(got) != 2 || got[0].String() != "7 from hawser/edge/x.Open (mostly in internal/poll.runtime_pollWait)" ||
		got[1].String() != "5 from github.com/nats-io/nats-server/v2/server.(*stream).run (mostly in hawser/edge/x.(*loop).wait)" {
		t.Errorf("got %v, %v", got, err)
	}
}

func TestScrapeAsksNoOwner(t *testing.T) {
	const clients = 7
	asked := 0
	b := NewGoroutineBudget(t.TempDir(), conditions.NewLog(slog.New(slog.DiscardHandler)), GoroutineOwner{Needs: func() int {
		asked++ // an owner may wait for a stalled disk here
		return clients
	}})
	defer func() { processExpected.Add(-b.expected.Load()) }()
	b.count()
	registry := prometheus.NewRegistry()
	registry.MustRegister(b)
	families, err := registry.Gather() // sorted by name
	if err != nil {
		t.Fatal(err)
	}
	if got := families[1].GetMetric()[0].GetGauge().GetValue(); got != baseGoroutines+clients || asked != 1 {
		t.Errorf("%s is %v after %d questions, want %d after 1", families[1].GetName(), got, asked, baseGoroutines+clients)
	}
}
