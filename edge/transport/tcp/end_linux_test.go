package tcp

import (
	"io"
	"net"
	"os"
	"testing"

	"golang.org/x/sys/unix"

	"hawser/proto/cause"
)

// TestJudge covers the kernel states that a test cannot produce on a real socket.
func TestJudge(t *testing.T) {
	for _, c := range []struct {
		err  error
		saw  kernelState
		want cause.End
	}{
		{unix.ECONNABORTED, kernelState{closed: true}, cause.EndDestroyed},
		{&net.OpError{Op: "read", Err: os.NewSyscallError("read", unix.EHOSTUNREACH)},
			kernelState{closed: true, unacked: true}, cause.EndUnreachable},
		{unix.EPIPE, kernelState{closed: true}, cause.EndFIN},
		{nil, kernelState{closed: true, pending: unix.ETIMEDOUT, probed: true}, cause.EndKeepalive},
		// These cases apply to systems without TCP_INFO.
		{io.EOF, kernelState{}, cause.EndFIN},
		{io.ErrUnexpectedEOF, kernelState{}, cause.EndFIN},
		{unix.ETIMEDOUT, kernelState{}, cause.EndUnacked},
		{os.ErrDeadlineExceeded, kernelState{}, cause.EndUnknown},
		{nil, kernelState{}, cause.EndUnknown},
	} {
		if got := classifyEnd(c.err, c.saw); got != c.want {
			t.Errorf("%v, %+v: got %v, want %v", c.err, c.saw, got, c.want)
		}
	}
	if got := ClassifyConnEnd(nil, io.EOF); got != cause.EndFIN {
		t.Errorf("the end of what is no socket: got %v, want %v", got, cause.EndFIN)
	}
}

// pair returns both ends of a loopback connection. It disables multipath TCP, which is Go's
// default but does not support a user timeout.
func pair(t testing.TB) (node, client *net.TCPConn) {
	t.Helper()
	var listen net.ListenConfig
	listen.SetMultipathTCP(false)
	ln, err := listen.Listen(t.Context(), "tcp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	c, err := net.Dial("tcp4", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	n, err := ln.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close(); n.Close() })
	return n.(*net.TCPConn), c.(*net.TCPConn)
}

// BenchmarkOf measures the cost of classifying how a connection ended.
func BenchmarkOf(b *testing.B) {
	node, _ := pair(b)
	raw, err := node.SyscallConn()
	if err != nil {
		b.Fatal(err)
	}
	b.ReportAllocs()
	if err := raw.Control(func(fd uintptr) {
		for b.Loop() {
			ClassifyEnd(int(fd), io.EOF)
		}
	}); err != nil {
		b.Fatal(err)
	}
}
