package network

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"hawser/tests/testkit"
)

// stories lists sequences of socket operations. Side "a" dialed, and side "b" accepted.
// TestKernel also runs them over the real loopback interface and expects the same results.
var stories = []struct{ name, steps string }{
	{"fin", "a write, a close, b read, b read, b write, b write, b write, b read"},
	{"fin, then read behind the reset", "a close, b write, b read, b read, b write"},
	{"close with something unread", "a write, b write, a close, b read, b read, b write, b read"},
	{"reset with something unread", "a write, a linger, a close, b read, b read, b read, b write, b write"},
	{"reset, write first", "a linger, a close, b write, b write, b read"},
	{"reset, read first", "a linger, a close, b read, b write, b write, b read"},
	{"half closed", "a closewrite, a write, b read, b write, a read, a closewrite, b close, a read"},
	{"deaf", "b write, a closeread, a read, a read, a write, b read"},
	{"closed", "a close, a read, a write, a close, a expire, a closewrite, a closeread"},
	{"expired", "b write, a expire, a read, a write, a relax, a read, a write, b read"},
	{"nothing", "a readnothing, a writenothing, b close, a readnothing, a read"},
	{"both close", "a close, b close, a read, b read"},
	{"crossing", "a write, b write, a read, b read, a closewrite, b closewrite, a read, b read, a close, b close"},
}

// tell runs a sequence of socket operations and returns their results.
func tell(a, b net.Conn, steps string, settle func()) string {
	var out strings.Builder
	for step := range strings.SplitSeq(steps, ", ") {
		who, what, _ := strings.Cut(step, " ")
		c := map[string]net.Conn{"a": a, "b": b}[who].(interface {
			net.Conn
			CloseRead() error
			CloseWrite() error
			SetLinger(int) error
		})
		var n int
		var err error
		switch what {
		case "read":
			n, err = c.Read(make([]byte, 10))
		case "readnothing":
			n, err = c.Read(nil)
		case "write":
			n, err = c.Write([]byte("hello"))
		case "writenothing":
			n, err = c.Write(nil)
		case "close":
			err = c.Close()
		case "closewrite":
			err = c.CloseWrite()
		case "closeread":
			err = c.CloseRead()
		case "linger":
			err = c.SetLinger(0)
		case "expire":
			err = c.SetDeadline(time.Unix(1, 0))
		case "relax":
			err = c.SetDeadline(time.Time{})
		}
		fmt.Fprintf(&out, "%s: %d %s\n", step, n, nameError(err))
		settle()
	}
	return out.String()
}

func nameError(err error) string {
	var op *net.OpError
	if err != nil && err != io.EOF && !errors.As(err, &op) {
		return fmt.Sprintf("%T %v, want a *net.OpError", err, err)
	}
	for _, known := range []error{io.EOF, net.ErrClosed, os.ErrDeadlineExceeded, syscall.ECONNRESET, syscall.EPIPE} {
		if errors.Is(err, known) {
			return known.Error()
		}
	}
	return fmt.Sprint(err)
}

// TestKernel verifies that a simulated connection returns the same errors as a Linux
// socket.
func TestKernel(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("other kernels have other errors")
	}
	for _, s := range stories {
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			var got, want string
			testkit.Bubble(t, func(t *testing.T) {
				a, b := dialed(t, New(1), "a", "b")
				defer a.Close()
				defer b.Close()
				got = tell(a, b, s.steps, func() { <-time.After(time.Second) })
			})
			// Loopback normally delivers data before the call returns, but a busy machine
			// may need longer.
			for settle := 2 * time.Millisecond; settle < time.Second; settle *= 4 {
				if want = tellKernel(t, s.steps, settle); got == want {
					return
				}
			}
			t.Errorf("simulated:\n%s\nkernel:\n%s", got, want)
		})
	}
}

func tellKernel(t *testing.T, steps string, settle time.Duration) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	a, err := new(net.Dialer).DialContext(context.Background(), "tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer a.Close()
	b, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	return tell(a, b, steps, func() { <-time.After(settle) })
}
