// Package suspend stops a process with SIGSTOP and waits for the signal to take effect, so
// that a fault has a definite start time.
package suspend

import (
	"context"
	"fmt"
	"os"
	"syscall"
	"time"

	"hawser/proto/support/ticks"
)

const (
	stopTimeout  = 30 * time.Second
	pollInterval = time.Millisecond
)

// Process sends SIGSTOP to p and waits until all its threads have stopped, which can take
// several milliseconds on a busy machine. Send SIGCONT to resume the process.
func Process(p *os.Process) error {
	if err := p.Signal(syscall.SIGSTOP); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
	defer cancel()
	if err := ticks.Await(ctx, pollInterval, func() bool { return allThreadsStopped(p.Pid) }); err != nil {
		return fmt.Errorf("process %d is still running after SIGSTOP: %w", p.Pid, err)
	}
	return nil
}
