package testbed

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"

	"hawser/proto/support/ticks"
)

// pauseTimeout limits the wait for all threads of a process to stop.
const pauseTimeout = 30 * time.Second

// Process is a running child process. Its methods are safe for concurrent use.
type Process struct {
	command *exec.Cmd
	exited  chan struct{} // closed by awaitExit
	err     error         // the result of waiting; set before the "exited" channel is closed
}

// Start starts a command, and supplies the following defaults for the fields that are not set.
//
//   - Both outputs go to out.
//   - The input is a pipe that closes when this process exits.
//   - The child has its own process group, so that Ctrl-C does not act as an unplanned fault.
func Start(command *exec.Cmd, out io.Writer) (*Process, error) {
	if command.Stdout == nil {
		command.Stdout = out
	}
	if command.Stderr == nil {
		command.Stderr = out
	}
	if command.SysProcAttr == nil {
		Tie(command)
		command.SysProcAttr.Setpgid = true
	}
	if command.Stdin == nil {
		if _, err := command.StdinPipe(); err != nil { // the command keeps the pipe open until it exits
			return nil, err
		}
	}
	if err := command.Start(); err != nil {
		return nil, err
	}
	p := &Process{command: command, exited: make(chan struct{})}
	go p.awaitExit() // Kill waits for this goroutine
	return p, nil
}

// Environ returns the environment of this process without the variables that configure hawser.
func Environ() []string {
	return slices.DeleteFunc(os.Environ(), func(entry string) bool { return strings.HasPrefix(entry, "HAWSER_") })
}

func (p *Process) awaitExit() {
	p.err = p.command.Wait()
	close(p.exited)
}

// Pid returns the process ID.
func (p *Process) Pid() int { return p.command.Process.Pid }

// Signal sends a signal to the process. It fails if the process has exited. After SIGSTOP, it waits
// until all threads have stopped, so that the pause has a definite start.
func (p *Process) Signal(s os.Signal) error {
	if err := p.command.Process.Signal(s); err != nil || s != syscall.SIGSTOP {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), pauseTimeout)
	defer cancel()
	if err := ticks.Await(ctx, time.Millisecond, func() bool { return allThreadsStopped(p.Pid()) }); err != nil {
		return fmt.Errorf("process %d is still running after SIGSTOP: %w", p.Pid(), err)
	}
	return nil
}

// Pause stops the process with SIGSTOP. Send SIGCONT to resume it.
func (p *Process) Pause() error { return p.Signal(syscall.SIGSTOP) }

// LowerPriority makes the process yield the CPU to processes with the normal priority. It affects all threads,
// but only if the process has its own process group.
func (p *Process) LowerPriority() error {
	const niceness = 10 // about a ninth of the normal share; see sched(7)
	return os.NewSyscallError("setpriority", syscall.Setpriority(syscall.PRIO_PGRP, p.Pid(), niceness))
}

// Exited returns a channel that is closed when the process has exited and all its output has been copied.
func (p *Process) Exited() <-chan struct{} { return p.exited }

// Running reports whether the process is still alive.
func (p *Process) Running() bool {
	select {
	case <-p.exited:
		return false
	default:
		return true
	}
}

// Await calls check until it succeeds. It fails if the process exits, if ctx ends, or after StepTimeout.
func (p *Process) Await(ctx context.Context, check func(context.Context) error) error {
	ctx, cancel := withStepTimeout(ctx)
	defer cancel()
	began := time.Now()
	var last error
	for {
		wasRunning := p.Running() // read first, so that the final check sees all output of the process
		err := check(ctx)
		switch {
		case err == nil:
			return nil
		case !wasRunning:
			return fmt.Errorf("the process exited with code %d", p.Code())
		case ctx.Err() == nil:
			last = err
		}
		pause := min(minPollInterval+time.Since(began)/10, pollInterval)
		if !ticks.Sleep(ctx, pause) {
			return errors.Join(context.Cause(ctx), last)
		}
	}
}

// Wait waits for the process to exit. It returns an error unless the exit code is 0.
func (p *Process) Wait() error {
	<-p.exited
	return p.err
}

// Code waits for the process to exit and returns its exit code, or -1 if a signal terminated it.
func (p *Process) Code() int {
	<-p.exited
	return p.command.ProcessState.ExitCode()
}

// Stop sends a signal and waits for the process to exit. If ctx ends first, Stop kills the process and
// returns the cause.
func (p *Process) Stop(ctx context.Context, s os.Signal) error {
	defer p.Kill()
	if err := p.Signal(s); err != nil {
		return err
	}
	select {
	case <-p.exited:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// Kill kills the process, even if it is paused, and waits for it to exit.
func (p *Process) Kill() {
	_ = p.command.Process.Kill() // the process may have already exited
	<-p.exited
}

func withStepTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(ctx, StepTimeout, fmt.Errorf("timed out after %v", StepTimeout))
}
