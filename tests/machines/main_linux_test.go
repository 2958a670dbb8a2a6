//go:build slow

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
)

const (
	// wantEnv names the variable that enables the tests. Its value is "1" or "all".
	wantEnv = "HAWSER_TEST_MACHINES"
	// insideEnv names a variable that is set in the process that runs in the new
	// namespaces. Its value is the name of the machines' cgroup.
	insideEnv = "HAWSER_TEST_MACHINES_INSIDE"
	// distEnv names the variable that holds the directory with the binary and the packages.
	distEnv = "HAWSER_TEST_MACHINES_DIST"
	cgroups = "/sys/fs/cgroup"
)

// unable is the reason why machines cannot run here, or "" if they can.
var unable string

// TestMain runs the tests as the first process in new namespaces. All processes, mounts and
// network interfaces that the tests create therefore disappear when the tests end.
func TestMain(m *testing.M) {
	cgroup := os.Getenv(insideEnv)
	if cgroup == "" {
		unable = missing()
		if unable == "" {
			code, err := buildAndRun()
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

// missing returns the reason why the tests cannot run on this machine, or "" if they can.
func missing() string {
	if os.Getenv(wantEnv) == "" {
		return "takes minutes: set " + wantEnv + "=1, or =all for every story"
	}
	if os.Getuid() != 0 {
		return "only root can start machines"
	}
	for program, debian := range map[string]string{
		"systemd-nspawn": "systemd-container",
		"ip":             "iproute2",
		"nsenter":        "util-linux",
		"haproxy":        "haproxy",
		"dbus-daemon":    "dbus",
		"curl":           "curl",
		"dpkg":           "dpkg",
	} {
		if _, err := exec.LookPath(program); err != nil {
			return fmt.Sprintf("no %s: install Debian's package %s", program, debian)
		}
	}
	return ""
}

// buildAndRun builds the release files and runs the tests. The build comes first because it may
// download modules, and the tests have no route to other hosts.
func buildAndRun() (code int, err error) {
	dist, err := os.MkdirTemp("", "hawser-machines-")
	if err != nil {
		return 0, err
	}
	defer os.RemoveAll(dist)
	build := exec.Command("sh", "-euc", `go build -trimpath -ldflags='-s -w' -o "$1/hawser" hawser/edge/cmd/hawser
		go run hawser/deploy/release -binary "$1/hawser" -platforms "$2" -images=false -out "$1"`, "sh", dist,
		"linux/"+runtime.GOARCH)
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		fmt.Fprintf(os.Stderr, "cannot build the release: %v\n%s", err, out)
		return 1, nil
	}
	return outside(dist)
}

// outside runs the test binary again in new namespaces and waits for it to exit.
func outside(dist string) (code int, err error) {
	runtime.LockOSThread() // Pdeathsig is tied to the thread that starts the process
	cgroup := fmt.Sprintf("hawser-machines-%d", os.Getpid())
	command := exec.Command("/proc/self/exe", os.Args[1:]...)
	command.Env = append(os.Environ(), insideEnv+"="+cgroup, distEnv+"="+dist)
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
	go func() { ended <- command.Wait() }() // waited for below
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
	code = command.ProcessState.ExitCode()
	if code < 0 { // killed by a signal
		code = 1
	}
	return code, nil
}

// inside creates the private mounts that the machines need.
func inside(cgroup string) error {
	// Make all mounts private first, so that the new mounts do not propagate.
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

// removeCgroups removes the cgroups of stopped machines, because the kernel keeps empty
// cgroups. It moves its thread to a new mount namespace, so it must be the last thing that
// this process does.
func removeCgroups(name string) {
	if unix.Unshare(unix.CLONE_NEWNS) != nil || unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, "") != nil ||
		unix.Mount("machines", cgroups, "cgroup2", 0, "") != nil {
		return // in that case, no cgroups were created
	}
	var all []string
	_ = filepath.WalkDir(filepath.Join(cgroups, name), func(path string, entry os.DirEntry, err error) error {
		if err == nil && entry.IsDir() {
			all = append(all, path)
		}
		return nil
	})
	for i := len(all) - 1; i >= 0; i-- { // remove children before their parents
		if err := unix.Rmdir(all[i]); err != nil {
			fmt.Fprintf(os.Stderr, "%s: %v\n", strings.TrimPrefix(all[i], cgroups+"/"), err)
		}
	}
}
