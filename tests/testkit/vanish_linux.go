package testkit

import (
	"net"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// Vanish makes the kernel drop all incoming packets of a TCP connection. The connection
// then acknowledges nothing, as if its host or network had failed. The test is skipped if
// the process lacks the required capability.
func Vanish(t testing.TB, c net.Conn) {
	t.Helper()
	raw, err := c.(*net.TCPConn).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	none := unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K}
	var failed error
	if err := raw.Control(func(fd uintptr) {
		failed = unix.SetsockoptSockFprog(int(fd), unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &unix.SockFprog{Len: 1, Filter: &none})
	}); err != nil {
		t.Fatal(err)
	}
	switch failed {
	case nil:
	case unix.EPERM:
		t.Skip("attaching a socket filter requires a capability that this process does not have")
	default:
		t.Fatalf("attach socket filter: %v", failed)
	}
}

// AwaitTimeoutEvent waits until the "seen" callback reports an eBPF event for a connection
// that timed out. If there is no event after 10 seconds, it calls the "another" callback,
// which must make a new connection time out. It retries at most twice. The caller checks
// the event.
//
// The retries are needed because the kernel occasionally emits no event. On Linux 7.3 in a
// busy virtual machine, 56 of 9,000 timed-out sockets produced no event. Those sockets
// timed out in groups, and the counters for lost events did not increase.
func AwaitTimeoutEvent(t testing.TB, seen func() bool, another func()) {
	t.Helper()
	for range 2 {
		if PollFor(10*time.Second, seen) {
			return
		}
		t.Log("the kernel reported no timeout; retrying with another connection")
		another()
	}
}
