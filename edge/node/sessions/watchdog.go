package sessions

import (
	"fmt"
	"sync/atomic"
	"time"
)

// maxTickStall is how long the actor system may go without a tick before the process is
// considered hung. A tick takes microseconds and runs at least once a second, so a stall
// this long indicates a deadlock rather than high load.
const maxTickStall = 10 * time.Second

// Watchdog records the time of the actor system's last tick. The zero value never reports a
// stall, which is correct for a node that has not started ticking.
type Watchdog struct{ last atomic.Pointer[time.Time] }

func (a *Watchdog) recordTick(now time.Time) { a.last.Store(&now) }

// disarm turns the watchdog off when ticking is stopped intentionally.
func (a *Watchdog) disarm() { a.last.Store(nil) }

func (a *Watchdog) check(now time.Time) error {
	last := a.last.Load()
	if last == nil {
		return nil
	}
	if still := now.Sub(*last); still > maxTickStall { // the comparison uses monotonic time, but pausing the whole machine can still make one check fail
		return fmt.Errorf("node: the actor system has made no progress for %v", still.Round(time.Millisecond))
	}
	return nil
}

// Alive returns an error if the actor system has stopped making progress.
func (a *Watchdog) Alive() error { return a.check(time.Now()) }
