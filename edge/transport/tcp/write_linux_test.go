package tcp

import (
	"bytes"
	"errors"
	"slices"
	"syscall"
	"testing"
)

// socketPair returns the descriptors of two connected sockets. Both are in blocking mode,
// because other code may leave a socket in that mode.
func socketPair(t *testing.T) (near, far int) {
	t.Helper()
	pair, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { syscall.Close(pair[0]) })
	return pair[0], pair[1]
}

// TestWritev verifies that buffers are written in order. A full socket must accept a
// partial write without blocking, and a socket whose peer has closed must return an error.
func TestWritev(t *testing.T) {
	for name, bufs := range map[string][][]byte{
		"one":     {bytes.Repeat([]byte("abc"), 1000)},
		"several": {[]byte("a"), []byte("bc"), bytes.Repeat([]byte("abc"), 999)},
	} {
		t.Run(name, func(t *testing.T) {
			near, far := socketPair(t)
			whole := slices.Concat(bufs...)
			sent, blocked := 0, false
			for !blocked {
				var n int
				var err error
				if n, blocked, err = Writev(uintptr(near), bufs); err != nil {
					t.Fatal(err)
				}
				if sent += n; !blocked && n != len(whole) {
					t.Fatalf("%d of %d bytes went out, and the socket is not full", n, len(whole))
				}
			}
			got := make([]byte, len(whole))
			for read := 0; read < sent; {
				n, err := syscall.Read(far, got)
				if err != nil || n == 0 {
					t.Fatalf("%d of %d bytes came, then %v", read, sent, err)
				}
				for i, b := range got[:n] {
					if want := whole[(read+i)%len(whole)]; b != want {
						t.Fatalf("byte %d: got %q, want %q", read+i, b, want)
					}
				}
				read += n
			}
			syscall.Close(far)
			if _, _, err := Writev(uintptr(near), bufs); !errors.Is(err, syscall.EPIPE) {
				t.Errorf("to a socket without another side: got %v, want %v", err, syscall.EPIPE)
			}
		})
	}
}

// BenchmarkWritev measures the system call for one delivery, on a socket whose peer keeps
// reading.
func BenchmarkWritev(b *testing.B) {
	pair, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	if err != nil {
		b.Fatal(err)
	}
	defer syscall.Close(pair[0])
	defer syscall.Close(pair[1])
	bufs, read := [][]byte{make([]byte, 150)}, make([]byte, 256)
	for b.Loop() {
		if _, blocked, err := Writev(uintptr(pair[0]), bufs); blocked || err != nil {
			b.Fatal(blocked, err)
		}
		if _, err := syscall.Read(pair[1], read); err != nil {
			b.Fatal(err)
		}
	}
}
