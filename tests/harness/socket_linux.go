package harness

import (
	"fmt"
	"net"
	"os"
	"strconv"
	"testing"

	"golang.org/x/sys/unix"
)

// OnSocket calls the given function with the node's end of a client connection, so that a
// test can change the socket options. It skips the test if the node's file descriptors are
// not accessible.
func (h *Process) OnSocket(t testing.TB, client net.Conn, set func(fd int) error) {
	t.Helper()
	pid := h.process.Pid()
	process, err := unix.PidfdOpen(pid, 0)
	if err != nil {
		t.Skipf("pidfd_open is not available: %v", err)
	}
	defer unix.Close(process)
	entries, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", pid))
	if err != nil {
		t.Fatal(err)
	}
	port := client.LocalAddr().(*net.TCPAddr).Port
	for _, e := range entries {
		number, err := strconv.Atoi(e.Name())
		if err != nil {
			t.Fatal(err)
		}
		fd, err := unix.PidfdGetfd(process, number, 0)
		switch err {
		case nil:
		case unix.EPERM:
			t.Skip("pidfd_getfd is not permitted")
		default: // the descriptor was just closed
			continue
		}
		peer, _ := unix.Getpeername(fd)
		if at, ok := peer.(*unix.SockaddrInet4); ok && at.Port == port {
			err := set(fd)
			unix.Close(fd)
			if err != nil {
				t.Fatal(err)
			}
			return
		}
		unix.Close(fd)
	}
	t.Fatalf("the node does not have a connection from port %d", port)
}
