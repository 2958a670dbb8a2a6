//go:build !linux

package chaos

import (
	"os/exec"
	"syscall"
)

// bindToParent puts the child in a separate process group, because Ctrl-C would otherwise
// reach the child and act as an unplanned fault. Only Linux can kill a child automatically
// when its parent exits.
func bindToParent(command *exec.Cmd) { command.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} }

// loopback returns 127.0.0.1, the only loopback address that systems other than Linux
// configure by default.
func loopback(int) string { return "127.0.0.1" }
