package testkit

import (
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
)

// Bubble runs f in virtual time, like synctest.Test. If the race detector is enabled,
// Bubble sets GOMAXPROCS to 1 until the last synctest bubble has finished.
//
// This works around golang.org/issue/78156. The runtime fires all timers of a bubble in a
// single race detector context. However, if a timer is already due, a goroutine fires it on
// the goroutine's own thread (see maybeRunChan in runtime/time.go). If two threads do this
// at the same time, they corrupt the context, and the process crashes with
// "ThreadSanitizer: CHECK failed" or SIGSEGV. The detector still finds races on one
// processor, because it reports unordered accesses even if they do not overlap in time.
func Bubble(t *testing.T, f func(*testing.T)) {
	t.Helper()
	if RaceEnabled {
		bubbles.enter()
		defer bubbles.leave()
	}
	synctest.Test(t, f)
}

var bubbles oneProcessor

// oneProcessor keeps GOMAXPROCS at 1 from the first call of enter until the last call of
// leave.
type oneProcessor struct {
	mu      sync.Mutex
	entered int
	before  int // GOMAXPROCS before the first call of enter
}

func (p *oneProcessor) enter() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.entered++; p.entered == 1 {
		p.before = runtime.GOMAXPROCS(1)
	}
}

func (p *oneProcessor) leave() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.entered--; p.entered == 0 {
		runtime.GOMAXPROCS(p.before)
	}
}
