//go:build unix

package postgres

import (
	"os"
	"os/exec"
	"syscall"
)

// nobody is the user and group of the servers if this process is root, because they refuse to run as root.
const nobody = 65534

func giveAway(path string) error {
	if os.Geteuid() != 0 {
		return nil
	}
	return os.Chown(path, nobody, nobody)
}

func dropPrivileges(command *exec.Cmd) {
	if os.Geteuid() == 0 {
		command.SysProcAttr.Credential = &syscall.Credential{Uid: nobody, Gid: nobody}
	}
}
