//go:build slow

package machines

import (
	"bytes"
	"cmp"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"hawser/tests/testkit"
)

// patience is the timeout for every wait. A wait ends as soon as its condition holds, so
// the timeout only affects a test that hangs.
const patience = 90 * time.Second

// eventually waits until condition returns true and returns how long that took. It fails
// the test on timeout.
func eventually(t *testing.T, what string, condition func() bool) time.Duration {
	t.Helper()
	began := time.Now()
	testkit.Within(t, patience, what, condition)
	return time.Since(began)
}

// run runs a command on the local machine and fails the test if the command fails.
func run(t *testing.T, name string, args ...string) string {
	t.Helper()
	return finish(t, exec.Command(name, args...))
}

func finish(t *testing.T, command *exec.Cmd) string {
	t.Helper()
	out, err := command.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", strings.Join(command.Args, " "), err, out)
	}
	return string(out)
}

// diskSize is the size of each machine's /var/lib/hawser.
const diskSize = "96m"

// machine is the host with the address 10.0.0.n. Its root file system and its data disk
// survive power failures.
type machine struct {
	n       int
	dir     string // holds the root file system, the disk, the init PID and the console log
	nspawn  *exec.Cmd
	booting time.Time
}

// newMachine installs machine n and connects it to the switch. The machine is not started.
func newMachine(t *testing.T, base string, n int) *machine {
	t.Helper()
	m := &machine{n: n, dir: filepath.Join(base, fmt.Sprint(n))}
	for _, name := range []string{"memory", "disk", "system"} {
		if err := os.MkdirAll(filepath.Join(m.dir, name), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	memory, system := filepath.Join(m.dir, "memory"), m.system()
	run(t, "mount", "-t", "tmpfs", "machines", memory)
	run(t, "mount", "-t", "tmpfs", "-o", "size="+diskSize, "machines", filepath.Join(m.dir, "disk"))
	run(t, "mkdir", memory+"/upper", memory+"/work")
	run(t, "mount", "-t", "overlay", "machines", "-o", fmt.Sprintf("lowerdir=%s,upperdir=%s/upper,workdir=%[2]s/work",
		cmp.Or(os.Getenv("HAWSER_TEST_MACHINES_ROOT"), "/"), memory), system)
	// Remove the host's enabled services and identity, and any hawser installation on the
	// host.
	run(t, "sh", "-euc", `cd "$1"
		rm -rf etc/systemd/system/*.wants/* etc/systemd/system/hawser.service etc/hawser etc/hostname etc/machine-id usr/local/bin/hawser usr/bin/hawser
		mkdir -p usr/local/sbin
		echo "machine-$2" >etc/hostname
		: >etc/machine-id
		# The kernel is shared: settings that are not of a network of its own stay.
		printf '#!/bin/sh\n/sbin/sysctl "$@" 2>/dev/null || true\n' >usr/local/sbin/sysctl
		chmod 755 usr/local/sbin/sysctl`, "sh", system, fmt.Sprint(n))
	plugIn(t, m.network(), m.port(), m.address())
	return m
}

// plugIn creates a network namespace and connects it to a port of the switch.
func plugIn(t *testing.T, name, port, address string) {
	t.Helper()
	run(t, "ip", "netns", "add", name)
	run(t, "ip", "link", "add", "eth0", "netns", name, "type", "veth", "peer", "name", port)
	run(t, "ip", "link", "set", port, "master", "switch", "up")
	run(t, "ip", "-n", name, "address", "add", address+"/24", "dev", "eth0")
	run(t, "ip", "-n", name, "link", "set", "eth0", "up")
	run(t, "ip", "-n", name, "link", "set", "lo", "up")
}

func (m *machine) system() string  { return filepath.Join(m.dir, "system") }
func (m *machine) network() string { return fmt.Sprintf("machine-%d", m.n) }
func (m *machine) port() string    { return fmt.Sprintf("port-%d", m.n) }
func (m *machine) address() string { return fmt.Sprintf("10.0.0.%d", m.n) }
func (m *machine) id() string      { return fmt.Sprintf("node-%d", m.n) }

// cable plugs in or unplugs the machine's network cable. The state is "up" or "down".
func (m *machine) cable(t *testing.T, state string) {
	t.Helper()
	run(t, "ip", "link", "set", m.port(), state)
}

// start powers the machine on without waiting for it to boot.
func (m *machine) start(t *testing.T) {
	t.Helper()
	m.cable(t, "up")
	cgroup := filepath.Join(cgroups, os.Getenv(insideEnv), m.network())
	if err := os.MkdirAll(cgroup, 0o755); err != nil {
		t.Fatal(err)
	}
	group, err := os.Open(cgroup)
	if err != nil {
		t.Fatal(err)
	}
	defer group.Close()
	console, err := os.Create(filepath.Join(m.dir, "console"))
	if err != nil {
		t.Fatal(err)
	}
	defer console.Close()
	m.nspawn = exec.Command("systemd-nspawn", "--quiet", "--directory="+m.system(), "--machine="+m.network(),
		"--register=no", "--keep-unit",
		"--network-namespace-path=/run/netns/"+m.network(), "--resolv-conf=off", "--timezone=off",
		"--link-journal=no", "--console=pipe",
		"--tmpfs=/home", "--tmpfs=/root", "--tmpfs=/tmp", "--bind="+filepath.Join(m.dir, "disk")+":/var/lib/hawser",
		"--boot", "systemd.unit=multi-user.target")
	m.nspawn.Stdout, m.nspawn.Stderr = console, console
	m.nspawn.SysProcAttr = &syscall.SysProcAttr{UseCgroupFD: true, CgroupFD: int(group.Fd())}
	m.booting = time.Now()
	if err := m.nspawn.Start(); err != nil {
		t.Fatal(err)
	}
}

// await waits until the machine has booted.
func (m *machine) await(t *testing.T) {
	t.Helper()
	eventually(t, m.network()+" has booted: see "+filepath.Join(m.dir, "console"), func() bool {
		children, err := os.ReadFile(fmt.Sprintf("/proc/%d/task/%[1]d/children", m.nspawn.Process.Pid))
		first, _, _ := strings.Cut(string(children), " ")
		if err != nil || first == "" || os.WriteFile(filepath.Join(m.dir, "pid"), []byte(first), 0o600) != nil {
			return false
		}
		// "degraded" exits with an error but counts as booted.
		state, _ := m.command("systemctl is-system-running").Output()
		return bytes.HasPrefix(state, []byte("running")) || bytes.HasPrefix(state, []byte("degraded"))
	})
}

// cutPower kills all of the machine's processes. It unplugs the cable first, so that not
// even the kernel can close their connections.
func (m *machine) cutPower(t *testing.T) {
	t.Helper()
	m.cable(t, "down")
	pid, err := os.ReadFile(filepath.Join(m.dir, "pid"))
	if err != nil {
		t.Fatal(err)
	}
	run(t, "kill", "-KILL", string(pid))
	_ = m.nspawn.Wait() // the error only reports how the machine stopped
	m.changeBootID(t)
}

// changeBootID makes a node's store look as if another boot had written it. The service's own
// mount of /proc shows the host's boot ID, which stays the same when a container restarts.
func (m *machine) changeBootID(t *testing.T) {
	t.Helper()
	boot, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		t.Fatal(err)
	}
	err = filepath.WalkDir(filepath.Join(m.dir, "disk"), func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.Name() != "hawser.unsynced" {
			return err
		}
		text, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		return os.WriteFile(path, bytes.ReplaceAll(text, bytes.TrimSpace(boot), []byte("an-earlier-boot")), 0o600)
	})
	if err != nil {
		t.Fatal(err)
	}
}

// command returns a command that runs text in the machine's shell, like ssh.
func (m *machine) command(text string) *exec.Cmd {
	return exec.Command(filepath.Join(filepath.Dir(m.dir), "bin", "ssh"), "-o", "BatchMode=yes",
		"root@"+m.address(), text)
}

// on runs a command on the machine and fails the test if the command fails.
func (m *machine) on(t *testing.T, text string) string {
	t.Helper()
	return finish(t, m.command(text))
}
