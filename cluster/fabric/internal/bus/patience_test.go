package bus

import (
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/tests/testkit"
)

// newPatientPipe returns a connection whose handshake has ended, and the server's end of it.
func newPatientPipe(t *testing.T, isLate bool) (client, server net.Conn) {
	t.Helper()
	client, server = net.Pipe()
	client = newPatientConn(client, func() bool { return isLate })
	t.Cleanup(func() { _, _ = client.Close(), server.Close() })
	if err := errors.Join(client.SetDeadline(time.Now().Add(time.Second)), client.SetDeadline(time.Time{})); err != nil {
		t.Fatal(err)
	}
	return client, server
}

// TestSilentServerIsGivenUp also verifies that data keeps a connection open, although none of it is a pong.
func TestSilentServerIsGivenUp(t *testing.T) {
	const talk, pause = 100 * time.Second, 10 * time.Second
	for isLate, silence := range map[bool]time.Duration{false: 12500 * time.Millisecond, true: 50 * time.Second} {
		testkit.Bubble(t, func(t *testing.T) {
			client, server := newPatientPipe(t, isLate)
			began := time.Now()
			go func() {
				for range talk / pause {
					<-time.After(pause)
					_, _ = server.Write([]byte{0}) // the number of bytes is checked below
				}
			}()
			data, err := io.ReadAll(client)
			if len(data) != int(talk/pause) || !errors.Is(err, nats.ErrStaleConnection) {
				t.Errorf("late: %t; got %d bytes and %v, want all bytes and a stale connection", isLate, len(data), err)
			}
			if got := time.Since(began) - talk; got < silence || got > silence+readCheck {
				t.Errorf("late: %t; the connection ended after a silence of %v, want about %v", isLate, got, silence)
			}
		})
	}
}

func TestLateNodeExtendsDeadlines(t *testing.T) {
	for isLate, want := range map[bool]struct{ handshake, write time.Duration }{
		false: {writeTimeout, writeTimeout},
		true:  {4 * writeTimeout, lateWriteTimeout},
	} {
		testkit.Bubble(t, func(t *testing.T) {
			client, _ := newPatientPipe(t, isLate)
			measure := func(setDeadline func(time.Time) error, operation func([]byte) (int, error)) time.Duration {
				began := time.Now()
				err := setDeadline(began.Add(writeTimeout))
				if err == nil {
					_, err = operation(make([]byte, 1))
				}
				if !errors.Is(err, os.ErrDeadlineExceeded) {
					t.Errorf("late: %t; got %v, want a timeout", isLate, err)
				}
				return time.Since(began)
			}
			handshake, write := measure(client.SetDeadline, client.Read), measure(client.SetWriteDeadline, client.Write)
			if handshake != want.handshake || write != want.write {
				t.Errorf("late: %t; got timeouts of %v and %v, want %+v", isLate, handshake, write, want)
			}
		})
	}
}
