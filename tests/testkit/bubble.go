package testkit

import (
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
)

// Bubble runs f in virtual time, as synctest.Test does. With the race detector, the
// process has one processor until its last bubble has ended.
//
// The runtime fires all timers of a bubble in one context of the race detector, and a
// goroutine fires a timer that is already due on its own thread (runtime/time.go,
// maybeRunChan). Two threads that do so at once corrupt that context, and the process
// ends with "ThreadSanitizer: CHECK failed" or SIGSEGV (golang.org/issue/78156). Races
// are still found on one processor: the detector reports accesses that nothing orders,
// whether or not they overlap.
func Bubble(t *testing.T, f func(*testing.T)) {
	t.Helper()
	if RaceEnabled {
		bubbles.enter()
		defer bubbles.leave()
	}
	synctest.Test(t, f)
}

var bubbles oneProcessor

// oneProcessor keeps GOMAXPROCS at 1 from the first enter to the last leave.
type oneProcessor struct {
	mu      sync.Mutex
	entered int
	before  int // GOMAXPROCS at the first enter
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
