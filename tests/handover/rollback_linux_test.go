//go:build slow

package handover

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"

	"hawser/cluster/admin/api"
	"hawser/cluster/peer/peertest"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// TestRefusedWithoutRollback removes things that both binaries need to start. An upgrade would then
// end the process, so it must be refused.
func TestRefusedWithoutRollback(t *testing.T) {
	t.Parallel()
	files, audit := peertest.NewCA(t).Files(t, "api"), filepath.Join(t.TempDir(), "audit.jsonl")
	n := startNode(t, false, harness.Setup{
		Config: baseConfig +
			fmt.Sprintf(
				"admin: {audit_file: '%s'}\napplications: {listen: '%s', tls_cert_file: '%s', tls_key_file: '%s'}",
				audit,
				freeAddress(t),
				files.Cert,
				files.Key,
			),
		Args: slowPings(),
	})
	c := n.open(t, "")
	c.MustCall(t, `"connect":{}`)
	n.Configure(baseConfig) // the new configuration needs neither the certificate nor the audit file
	without := func(path string, f func()) {
		t.Helper()
		must(t, os.Rename(path, path+".away"))
		f()
		must(t, os.Rename(path+".away", path))
		c.Ping(t, path)
	}
	without(files.Cert, func() { n.wantRefusal("a rollback needs the files of the running configuration", files.Cert) })
	without(filepath.Join(n.dataDir, "node.json"), func() { n.wantRefusal("node.data_dir", "is missing") })
	without(filepath.Dir(audit), func() {
		refused := n.Log.Count("upgrade refused; nothing was changed")
		n.Signal(syscall.SIGUSR2) // the admin API accepts no request without its audit file
		testkit.Eventually(t, "the upgrade is refused", func() bool {
			return n.Log.Count("upgrade refused; nothing was changed") > refused
		})
	})
	n.upgrade(1, 0)
	c.Ping(t, "after the upgrade")
}

// TestFullDisk upgrades a node whose disk has no inodes left, then no space left, and finally enough of both.
func TestFullDisk(t *testing.T) {
	t.Parallel()
	disk := t.TempDir()
	if err := syscall.Mount("none", disk, "tmpfs", 0, "size=256m,nr_inodes=500"); err != nil {
		t.Skipf("a small disk requires root and CAP_SYS_ADMIN: mount: %v", err)
	}
	t.Cleanup(func() { must(t, syscall.Unmount(disk, syscall.MNT_DETACH)) })
	n := startNode(t, false, harness.Setup{
		DataDir: filepath.Join(disk, "data"),
		Args:    slowPings(),
		Config: fmt.Sprintf("auth: {allow_anonymous: true}\njournal: {mode: 'off'}\nadmin: {audit_file: '%s'}",
			filepath.Join(t.TempDir(), "audit.jsonl")),
	})
	c := n.open(t, "")
	c.MustCall(t, `"connect":{}`)

	ballast := filepath.Join(disk, "ballast")
	must(t, os.Mkdir(ballast, 0o700))
	var err error
	for i := 0; err == nil; i++ {
		err = os.WriteFile(filepath.Join(ballast, fmt.Sprint(i)), nil, 0o600)
	}
	n.wantRefusal("node.data_dir", "cannot write", "no space left on device")
	must(t, os.RemoveAll(ballast))

	if err := os.WriteFile(ballast, make([]byte, 256<<20), 0o600); !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("filling the disk: got %v, want ENOSPC", err)
	}
	n.wantRefusal("node.data_dir", "MiB free")
	must(t, os.Remove(ballast))

	testkit.Eventually(t, "the node is ready", n.Ready)
	n.upgrade(1, 0) // the client is still connected
}

// TestWithoutMemfd runs a node under the filter that systemd installs for SystemCallFilter=~memfd_create.
// It must not run in parallel, because the end of its thread kills every node that another test has
// started from that thread (see testbed.Tie).
func TestWithoutMemfd(t *testing.T) {
	harness.HawserBinary(t) // the compiler must not inherit the filter
	runtime.LockOSThread()  // the filter applies to this thread and its children, and the thread ends with the test
	code := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS},
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, Jf: 1, K: unix.SYS_MEMFD_CREATE},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ERRNO | uint32(unix.EPERM)},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ALLOW},
	}
	program := &unix.SockFprog{Len: uint16(len(code)), Filter: &code[0]}
	must(t, unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0))
	_, _, errno := unix.Syscall(unix.SYS_PRCTL, unix.PR_SET_SECCOMP, unix.SECCOMP_MODE_FILTER,
		uintptr(unsafe.Pointer(program)))
	if errno != 0 {
		t.Skipf("this kernel has no seccomp filters: %v", errno)
	}
	n := startNode(t, false, harness.Setup{Config: baseConfig, Args: slowPings()})
	c := n.open(t, "")
	c.MustCall(t, `"connect":{}`)
	n.wantRefusal("memfd_create", "SystemCallFilter", "hawser node drain")
	c.Ping(t, "after the refusal")
}

// installGate installs a program that passes the check, and that waits for the returned function
// after it has inherited the sockets. It then runs the given shell command.
func (n *node) installGate(then string) (awaitPause, open func()) {
	dir := n.t.TempDir()
	paused, gate := filepath.Join(dir, "paused"), filepath.Join(dir, "gate")
	must(n.t, unix.Mkfifo(gate, 0o600))
	n.installScript(fmt.Sprintf(`case "$*" in *--check-upgrade) exec '%s' "$@";; esac; : >'%s'; read go <'%s'; %s`,
		harness.HawserBinary(n.t), paused, gate, then))
	return func() {
			testkit.Eventually(n.t, "the node has released its sockets", func() bool {
				_, err := os.Stat(paused)
				return err == nil
			})
		}, func() {
			must(n.t, os.WriteFile(gate, []byte("\n"), 0o600))
		}
}

// TestPortTakenDuringPause lets another program take the NATS port after the node has closed it, so
// that neither binary can start until that program ends.
func TestPortTakenDuringPause(t *testing.T) {
	t.Parallel()
	address := freeAddress(t)
	n := startNode(t, false, harness.Setup{Config: baseConfig, Args: append(slowPings(), "--nats.listen="+address),
		Errors: []string{"upgrade rolled back; the old binary serves with its previous configuration"}})
	c := n.open(t, "")
	c.MustCall(t, `"connect":{}`)
	awaitPause, open := n.installGate(fmt.Sprintf(`exec '%s' "$@"`, harness.HawserBinary(t)))
	n.Signal(syscall.SIGUSR2)
	awaitPause()
	thief, err := net.Listen("tcp", address)
	must(t, err)
	open()
	testkit.Eventually(t, "the rollback has failed", func() bool {
		return n.Log.Count("cannot start after the rollback; trying again") > 0
	})
	thief.Close()
	c.Ping(t, "after the port has become free")
}

// TestDeadNodeIsReported checks that the command does not wait for a process that has exited.
func TestDeadNodeIsReported(t *testing.T) {
	t.Parallel()
	n := startNode(t, false, harness.Setup{Config: baseConfig})
	n.installScript(fmt.Sprintf(`case "$*" in *--check-upgrade) exec '%s' "$@";; esac; exit 9`,
		harness.HawserBinary(t)))
	report, stderr, code := n.tryUpgrade("--wait-limit=1h")
	if code != 1 || report != (api.Upgrade{}) || !strings.Contains(stderr, "the process has exited") {
		t.Errorf("exit code %d, %+v, %q; want a report that the process has exited", code, report, stderr)
	}
	if code := n.Exit(); code != 9 {
		t.Errorf("the node's exit code is %d, want 9", code)
	}
}
