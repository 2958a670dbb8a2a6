package testbed

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Tie arranges for a child process to be killed when this process exits for any reason.
func Tie(command *exec.Cmd) {
	command.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
}

var loopbacks atomic.Uint32

// Loopback returns a new loopback address for one server. Nothing else can take the server's ports
// while it restarts, because the address depends on the process ID and clients connect from 127.0.0.1.
func Loopback() string {
	n := loopbacks.Add(1)
	return fmt.Sprintf("127.%d.%d.%d", 1+os.Getpid()%250, n/250%250, 1+n%250)
}

// CPUTime returns the user and system time that a process has used.
func CPUTime(pid int) (time.Duration, error) {
	const processClock = 2 // combined with the PID to form a clock ID, as in clock_getcpuclockid(3)
	var used unix.Timespec
	err := unix.ClockGettime(^int32(pid)<<3|processClock, &used)
	return time.Duration(used.Nano()), os.NewSyscallError("clock_gettime", err)
}

// StartAsBatch calls start. The processes that it starts do not preempt others when they wake up, and their
// timers may fire up to 2ms late. Dozens of servers on a few CPUs otherwise spend most of their time on wakeups.
func StartAsBatch(start func() error) error {
	runtime.LockOSThread() // a child inherits both settings from this thread
	defer runtime.UnlockOSThread()
	before, err := unix.SchedGetAttr(0, 0)
	if err != nil {
		return os.NewSyscallError("sched_getattr", err)
	}
	batch := *before
	batch.Policy = unix.SCHED_BATCH
	if err = setScheduling(&batch, 2*time.Millisecond); err == nil {
		err = start()
	}
	return errors.Join(err, setScheduling(before, 0)) // 0 restores the default
}

func setScheduling(attributes *unix.SchedAttr, timerSlack time.Duration) error {
	return errors.Join(
		os.NewSyscallError("sched_setattr", unix.SchedSetAttr(0, attributes, 0)),
		os.NewSyscallError("prctl", unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(timerSlack), 0, 0, 0)))
}
