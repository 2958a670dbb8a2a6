//go:build slow

package tcp

import (
	"io"
	"net"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"hawser/proto/cause"
	"hawser/tests/testkit"
)

// TestOf ends real connections in various ways and verifies how each is classified on the
// node's side.
func TestOf(t *testing.T) {
	for _, c := range []struct {
		name  string
		want  cause.End
		cause func(t *testing.T, node, client *net.TCPConn) error
	}{
		{"the client closes", cause.EndFIN, func(t *testing.T, node, client *net.TCPConn) error {
			client.Close()
			return readEnd(t, node)
		}},
		{"the client resets", cause.EndReset, func(t *testing.T, node, client *net.TCPConn) error {
			client.SetLinger(0)
			client.Close()
			return readEnd(t, node)
		}},
		{"another goroutine got the reset", cause.EndReset, func(t *testing.T, node, client *net.TCPConn) error {
			client.SetLinger(0)
			client.Close()
			readEnd(t, node)
			return readEnd(t, node)
		}},
		{
			"the client closes, and refuses data after that",
			cause.EndFIN,
			func(t *testing.T, node, client *net.TCPConn) error {
				client.Close()
				testkit.Eventually(t, "the FIN", func() bool { return info(t, node).State == unix.BPF_TCP_CLOSE_WAIT })
				node.Write([]byte("x"))
				testkit.Eventually(t, "the reset", func() bool { return info(t, node).State == unix.BPF_TCP_CLOSE })
				return readEnd(t, node)
			},
		},
		{"data is not acknowledged", cause.EndUnacked, func(t *testing.T, node, client *net.TCPConn) error {
			option(t, node, unix.TCP_USER_TIMEOUT, 500)
			testkit.Vanish(t, client)
			node.Write([]byte("x"))
			return readEnd(t, node)
		}},
		{"the node gives up first", cause.EndUnacked, func(t *testing.T, node, client *net.TCPConn) error {
			testkit.Vanish(t, client)
			node.Write([]byte("x"))
			testkit.Eventually(t, "a second retransmit", func() bool { return info(t, node).Retransmits > 1 })
			return nil
		}},
		{"probes have no answer", cause.EndKeepalive, func(t *testing.T, node, client *net.TCPConn) error {
			testkit.Vanish(t, client)
			node.SetKeepAliveConfig(net.KeepAliveConfig{
				Enable:   true,
				Idle:     time.Second,
				Interval: time.Second,
				Count:    2,
			})
			return readEnd(t, node)
		}},
		{"the node closes", cause.EndUnknown, func(t *testing.T, node, client *net.TCPConn) error {
			node.Write([]byte("x"))
			testkit.Eventually(t, "the acknowledgement", func() bool { return info(t, node).Unacked == 0 })
			return nil
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			node, client := pair(t)
			err := c.cause(t, node, client)
			if got := ClassifyConnEnd(node, err); got != c.want {
				t.Errorf("after %v: got %v, want %v", err, got, c.want)
			}
		})
	}
}

// readEnd reads until the connection has ended.
func readEnd(t *testing.T, c *net.TCPConn) error {
	t.Helper()
	c.SetReadDeadline(time.Now().Add(time.Minute))
	_, err := io.Copy(io.Discard, c)
	if err == nil {
		err = io.EOF
	}
	return err
}

func option(t *testing.T, c *net.TCPConn, name, value int) {
	t.Helper()
	control(t, c, func(fd int) error { return unix.SetsockoptInt(fd, unix.IPPROTO_TCP, name, value) })
}

func info(t *testing.T, c *net.TCPConn) (i *unix.TCPInfo) {
	t.Helper()
	control(t, c, func(fd int) (err error) {
		i, err = unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO)
		return err
	})
	return i
}

func control(t *testing.T, c *net.TCPConn, use func(fd int) error) {
	t.Helper()
	raw, err := c.SyscallConn()
	if err == nil {
		if controlErr := raw.Control(func(fd uintptr) { err = use(int(fd)) }); err == nil {
			err = controlErr
		}
	}
	if err != nil {
		t.Fatal(err)
	}
}
