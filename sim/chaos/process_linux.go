package chaos

import (
	"fmt"
	"os"
	"os/exec"
	"syscall"
)

// bindToParent arranges for the child to be killed when this process exits. It also puts
// the child in its own process group, because Ctrl-C would act as an unplanned fault.
func bindToParent(command *exec.Cmd) {
	command.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setpgid: true}
}

// loopback returns the i-th loopback address. Each node gets its own address, so outgoing
// connections cannot take its ports during a restart. Every address except the first also
// includes the process ID (modulo 64,000), so a concurrent run cannot take a port between
// its selection and its use. Ports on the first address are kept open instead.
func loopback(i int) string {
	if i == 0 {
		return "127.0.0.1"
	}
	process := os.Getpid()
	return fmt.Sprintf("127.%d.%d.%d", 2+process/256%250, process%256, 1+i)
}
