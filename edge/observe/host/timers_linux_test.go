package host

import (
	"runtime"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func TestRelaxTimers(t *testing.T) {
	const chosen = 10 * time.Microsecond
	for _, c := range []struct{ before, want time.Duration }{
		{chosen, chosen},
		{nodeSlack, nodeSlack}, // after an in-place upgrade
		{kernelSlack, nodeSlack},
	} {
		_, _, errno := syscall.AllThreadsSyscall(unix.SYS_PRCTL, unix.PR_SET_TIMERSLACK, uintptr(c.before), 0)
		if err := RelaxTimers(); err != nil && (err != errCgo || errno != syscall.ENOTSUP) {
			t.Fatal(err)
		}
		if errno == syscall.ENOTSUP {
			t.Skip("a build with cgo cannot set the timer slack of all threads")
		} else if errno != 0 {
			t.Fatal(errno)
		}
		const count = 16 // includes existing threads and new ones
		var locked, threads sync.WaitGroup
		locked.Add(count)
		for range count {
			threads.Go(func() {
				runtime.LockOSThread()
				defer runtime.UnlockOSThread()
				locked.Done()
				locked.Wait()
				if got, err := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0); time.Duration(got) != c.want {
					t.Errorf("starting with %v: got %v and %v, want %v", c.before, time.Duration(got), err, c.want)
				}
			})
		}
		threads.Wait()
	}
}
