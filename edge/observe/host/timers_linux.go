package host

import (
	"errors"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// The timer slack is how late the kernel may wake up a sleeping thread; see PR_SET_TIMERSLACK(2const).
const (
	kernelSlack = 50 * time.Microsecond // the default
	nodeSlack   = time.Millisecond      // also in deploy/systemd/hawser.service
)

var errCgo = errors.New("hawser was built with cgo; build it with CGO_ENABLED=0, or set TimerSlackNSec=1ms in its systemd unit")

// RelaxTimers raises the timer slack of all threads to 1ms, unless it differs from the kernel's default. The Go
// runtime's monitor thread otherwise wakes up every 70µs while the node handles a message. New threads inherit
// the value, and so does the next binary of an in-place upgrade.
//
// RelaxTimers fails in a build with cgo, where the runtime cannot reach all threads.
func RelaxTimers() error {
	if slack, err := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0); err != nil || slack != int(kernelSlack) {
		return os.NewSyscallError("prctl", err)
	}
	_, _, errno := syscall.AllThreadsSyscall(unix.SYS_PRCTL, unix.PR_SET_TIMERSLACK, uintptr(nodeSlack), 0)
	switch errno {
	case 0:
		return nil
	case syscall.ENOTSUP:
		return errCgo
	}
	return os.NewSyscallError("prctl", errno)
}
