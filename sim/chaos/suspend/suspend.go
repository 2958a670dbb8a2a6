// Package suspend stops a process as a debugger or a hypervisor does, for faults that need
// it to stand still from one moment on.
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
	patience = 30 * time.Second
	look     = time.Millisecond
)

// Process sends SIGSTOP and returns when no thread runs any more: on a busy machine they go
// on for some milliseconds. SIGCONT ends it.
func Process(p *os.Process) error {
	if err := p.Signal(syscall.SIGSTOP); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	if err := ticks.Await(ctx, look, func() bool { return still(p.Pid) }); err != nil {
		return fmt.Errorf("process %d goes on after SIGSTOP: %w", p.Pid, err)
	}
	return nil
}
