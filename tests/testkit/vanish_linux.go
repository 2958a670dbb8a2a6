package testkit

import (
	"net"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// Vanish has the kernel drop all that comes for a TCP connection, which so
// acknowledges nothing, as when its machine or the network is gone. Where that needs a
// capability that the test has not, it is skipped.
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
		t.Skip("a filter on a socket needs a capability here")
	default:
		t.Fatalf("a filter on a socket: %v", failed)
	}
}

// AwaitTimeoutEvent waits until seen reports that eBPF has had any event of a connection
// that times out. Without one after 10 s, it calls another to have a new connection
// time out, twice at most. The caller judges the event, or its absence.
//
// With Linux 7.3 in a busy virtual machine, 56 of 9,000 sockets that had timed out had no
// event. They came in groups that timed out together, and no counter of losses moved.
func AwaitTimeoutEvent(t testing.TB, seen func() bool, another func()) {
	t.Helper()
	for range 2 {
		if PollFor(10*time.Second, seen) {
			return
		}
		t.Log("the kernel has reported nothing of a timeout: another connection times out")
		another()
	}
}
