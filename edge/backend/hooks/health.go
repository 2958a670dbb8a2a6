package hooks

import (
	"math/bits"
	"slices"
	"sync"
	"time"
)

const (
	// A hook is failing if its latest request failed, or troubleFailures of its last 32 requests.
	troubleFailures = 3
	// A failure is reported for troubleTime, but only for recoveryTime if a success has followed.
	troubleTime, recoveryTime = 2 * time.Minute, 15 * time.Second
)

// health remembers the recent results of each hook, so that a hook that works does not hide a
// hook that fails.
type health struct {
	mu    sync.Mutex
	hooks [len(Names)]hookHealth // guarded by mu
}

type hookHealth struct {
	history  uint32 // one bit for each request, set for a failure; the latest is bit 0
	failure  *Failure
	failedAt time.Time
}

func (h *health) recordFailure(hook string, f *Failure, now time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	one := &h.hooks[slices.Index(Names[:], hook)]
	if now.Sub(one.failedAt) >= troubleTime {
		one.history = 0
	}
	one.history, one.failure, one.failedAt = one.history<<1|1, f, now
}

func (h *health) recordSuccess(hook string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for i := range h.hooks {
		switch one := &h.hooks[i]; {
		case one.history == 0:
		case one.failure.Reason == Unreachable: // any response ends this kind of failure
			one.history = 0
		case Names[i] == hook:
			one.history <<= 1
		}
	}
}

func (h *health) trouble(now time.Time) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, one := range h.hooks {
		age := now.Sub(one.failedAt)
		if age < troubleTime && one.history&1 != 0 || age < recoveryTime && bits.OnesCount32(one.history) >= troubleFailures {
			return one.failure
		}
	}
	return nil
}
