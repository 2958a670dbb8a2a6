package chaos

import (
	"fmt"
	"os"
	"os/exec"
	"syscall"
)

// bindToParent arranges for the child to be killed when this process exits. It also puts
// the child in a separate process group, because Ctrl-C would otherwise reach the child and
// act as an unplanned fault.
func bindToParent(command *exec.Cmd) {
	command.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setpgid: true}
}

// loopback returns the i-th loopback address. Each node has its own address, so outgoing
// connections cannot take the node's ports during a restart. Every address except the first
// also depends on the process ID (modulo 64,000). As a result, another simulation on the
// same machine cannot take a port that this one has chosen but not yet bound. Ports on the
// first address are protected by keeping them open.
func loopback(i int) string {
	if i == 0 {
		return "127.0.0.1"
	}
	process := os.Getpid()
	return fmt.Sprintf("127.%d.%d.%d", 2+process/256%250, process%256, 1+i)
}
