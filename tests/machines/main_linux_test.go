package machines

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"hawser/tests/testkit"
)

const (
	// wantEnv asks for the tests: 1, or all.
	wantEnv = "HAWSER_TEST_MACHINES"
	// insideEnv is set in the process that has namespaces of its own. It names the
	// cgroup of its machines.
	insideEnv = "HAWSER_TEST_MACHINES_INSIDE"
	cgroups   = "/sys/fs/cgroup"
)

// unable says why there can be no machines here.
var unable string

// TestMain runs the tests as the first process of namespaces of its own, so that
// everything that they start, mount and connect ends with them.
func TestMain(m *testing.M) {
	testkit.SkipPackageIfShort()
	cgroup := os.Getenv(insideEnv)
	if cgroup == "" {
		if unable = missing(); unable == "" {
			code, err := outside()
			if err == nil {
				os.Exit(code)
			}
			unable = err.Error()
		}
	} else if err := inside(cgroup); err != nil {
		unable = err.Error()
	}
	os.Exit(m.Run())
}

// missing is what this machine lacks.
func missing() string {
	if os.Getenv(wantEnv) == "" {
		return "takes minutes: set " + wantEnv + "=1, or =all for every story"
	}
	if os.Getuid() != 0 {
		return "only root can start machines"
	}
	for program, debian := range map[string]string{"systemd-nspawn": "systemd-container", "ip": "iproute2", "nsenter": "util-linux", "haproxy": "haproxy", "dbus-daemon": "dbus"} {
		if _, err := exec.LookPath(program); err != nil {
			return fmt.Sprintf("no %s: install Debian's package %s", program, debian)
		}
	}
	return ""
}

// outside runs the same command inside, and waits for its end.
func outside() (code int, err error) {
	runtime.LockOSThread() // Pdeathsig is about the thread that starts the process
	cgroup := fmt.Sprintf("hawser-machines-%d", os.Getpid())
	command := exec.Command("/proc/self/exe", os.Args[1:]...)
	command.Env = append(os.Environ(), insideEnv+"="+cgroup)
	command.Stdout, command.Stderr = os.Stdout, os.Stderr
	command.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags: unix.CLONE_NEWPID | unix.CLONE_NEWNS | unix.CLONE_NEWNET | unix.CLONE_NEWIPC,
		Pdeathsig:  syscall.SIGKILL,
	}
	interrupts := make(chan os.Signal, 1)
	signal.Notify(interrupts, syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)
	if err := command.Start(); err != nil {
		return 0, fmt.Errorf("no namespaces here: %w", err)
	}
	ended := make(chan error, 1)
	go func() { ended <- command.Wait() }() // joined below
	select {
	case err = <-ended:
	case <-interrupts:
		_ = command.Process.Kill()
		err = <-ended
	}
	removeCgroups(cgroup)
	if _, exited := errors.AsType[*exec.ExitError](err); err != nil && !exited {
		fmt.Fprintln(os.Stderr, err)
	}
	if code = command.ProcessState.ExitCode(); code < 0 { // by a signal
		code = 1
	}
	return code, nil
}

// inside mounts what the machines need and this process alone sees.
func inside(cgroup string) error {
	// The first mounts of others must not follow.
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""); err != nil {
		return fmt.Errorf("no mounts of its own: %w", err)
	}
	for _, at := range [][2]string{{"proc", "/proc"}, {"tmpfs", "/run"}, {"cgroup2", cgroups}} {
		if err := unix.Mount("machines", at[1], at[0], 0, ""); err != nil {
			return fmt.Errorf("mount %s: %w", at[1], err)
		}
	}
	return os.Mkdir(filepath.Join(cgroups, cgroup), 0o755)
}

// removeCgroups removes what is left of ended machines: the kernel keeps groups
// without processes. It is the last thing that this process does, and gives its
// thread mounts of its own.
func removeCgroups(name string) {
	if unix.Unshare(unix.CLONE_NEWNS) != nil || unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, "") != nil ||
		unix.Mount("machines", cgroups, "cgroup2", 0, "") != nil {
		return // there are none then
	}
	var all []string
	_ = filepath.WalkDir(filepath.Join(cgroups, name), func(path string, entry os.DirEntry, err error) error {
		if err == nil && entry.IsDir() {
			all = append(all, path)
		}
		return nil
	})
	for i := len(all) - 1; i >= 0; i-- { // what is below first
		if err := unix.Rmdir(all[i]); err != nil {
			fmt.Fprintf(os.Stderr, "%s: %v\n", strings.TrimPrefix(all[i], cgroups+"/"), err)
		}
	}
}
