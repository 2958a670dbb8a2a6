package testbed

import (
	"fmt"
	"os"
	"os/exec"
	"sync/atomic"
	"syscall"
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
