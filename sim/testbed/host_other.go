//go:build !linux

package testbed

import (
	"errors"
	"os/exec"
	"syscall"
	"time"
)

// Tie has no effect on this platform. Only Linux can kill a child automatically when its parent exits.
func Tie(command *exec.Cmd) { command.SysProcAttr = new(syscall.SysProcAttr) }

// Loopback returns 127.0.0.1, the only loopback address that systems other than Linux configure by default.
func Loopback() string { return "127.0.0.1" }

// CPUTime is not supported on this platform.
func CPUTime(int) (time.Duration, error) { return 0, errors.ErrUnsupported }

// StartAsBatch only calls start on this platform, because SCHED_BATCH is specific to Linux.
func StartAsBatch(start func() error) error { return start() }
