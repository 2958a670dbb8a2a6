package tcp

import (
	"net"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func TestListenDrops(t *testing.T) {
	l, err := ListenConfig(time.Minute).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	listener := l.(*net.TCPListener)
	if drops, ok := ListenDrops(listener); !ok {
		t.Skip("this kernel lacks SO_MEMINFO")
	} else if drops != 0 {
		t.Fatalf("got %d drops before any connection", drops)
	}
	raw, err := listener.SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	raw.Control(func(fd uintptr) { err = unix.Listen(int(fd), 1) })
	if err != nil {
		t.Fatal(err)
	}
	for range 100 { // Accept is never called, so the queue is full after two connections
		if conn, err := net.DialTimeout("tcp", l.Addr().String(), 50*time.Millisecond); err == nil {
			defer conn.Close()
		}
		if drops, _ := ListenDrops(listener); drops > 0 {
			return
		}
	}
	t.Error("no drop was counted although the accept queue is full")
}
