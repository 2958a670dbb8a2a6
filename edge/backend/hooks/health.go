package hooks

import (
	"math/bits"
	"slices"
	"sync"
	"time"
)

const (
	// A hook is considered failing if its latest request failed. It is also considered
	// failing if at least troubleFailures of its last 32 requests failed.
	troubleFailures = 3
	// A failure continues to be reported for troubleTime. If a later request succeeds, this
	// period is shortened to recoveryTime.
	troubleTime, recoveryTime = 2 * time.Minute, 15 * time.Second
)

// health tracks the recent results of each hook separately, so that a working hook does not
// mask a failing hook.
type health struct {
	mu    sync.Mutex
	hooks [len(Names)]hookHealth // guarded by mu
}

type hookHealth struct {
	history  uint32 // one bit per request, set if the request failed; bit 0 is the latest request
	failure  *Failure
	failedAt time.Time
}

func (h *health) recordFailure(hook string, f *Failure, now time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	state := &h.hooks[slices.Index(Names[:], hook)]
	if now.Sub(state.failedAt) >= troubleTime {
		state.history = 0
	}
	state.history, state.failure, state.failedAt = state.history<<1|1, f, now
}

func (h *health) recordSuccess(hook string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for i := range h.hooks {
		switch state := &h.hooks[i]; {
		case state.history == 0:
		case state.failure.Reason == Unreachable: // a response from any hook shows that the backend is reachable
			state.history = 0
		case Names[i] == hook:
			state.history <<= 1
		}
	}
}

func (h *health) recentFailure(now time.Time) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, state := range h.hooks {
		age := now.Sub(state.failedAt)
		if age < troubleTime && state.history&1 != 0 || age < recoveryTime && bits.OnesCount32(state.history) >= troubleFailures {
			return state.failure
		}
	}
	return nil
}
