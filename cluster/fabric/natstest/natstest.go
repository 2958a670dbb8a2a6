// Package natstest provides NATS servers, client connections and wait helpers for the tests
// of package fabric and its subpackages.
package natstest

import (
	"bytes"
	"log/slog"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"hawser/tests/testkit"
)

// Patience is the timeout for every wait in a test.
const Patience = testkit.Patience

// Poll calls testkit.Poll.
func Poll(condition func() bool) bool { return testkit.Poll(condition) }

// Eventually calls testkit.Eventually.
func Eventually(t *testing.T, what string, condition func() bool) {
	t.Helper()
	testkit.Eventually(t, what, condition)
}

// Take receives a value from c. It fails the test if a value does not arrive in time.
func Take[T any](t testing.TB, what string, c <-chan T) T {
	t.Helper()
	select {
	case v := <-c:
		return v
	case <-time.After(Patience):
		t.Fatalf("timed out waiting for %s", what)
		panic("unreachable")
	}
}

// Connect returns a plain NATS connection, such as a backend would use. It is closed when
// the test ends.
func Connect(t testing.TB, url string) *nats.Conn {
	t.Helper()
	connection, err := nats.Connect(url, nats.Timeout(Patience), nats.MaxReconnects(-1),
		nats.ReconnectWait(10*time.Millisecond))
	if err != nil {
		t.Fatalf("cannot connect to NATS: %v", err)
	}
	t.Cleanup(connection.Close)
	return connection
}

// Flush waits until the server has received everything that was sent on connection.
func Flush(t testing.TB, connection *nats.Conn) {
	t.Helper()
	if err := connection.Flush(); err != nil {
		t.Fatalf("cannot flush NATS connection: %v", err)
	}
}

// Service calls the given handler for each request on subject until the test ends.
func Service(t *testing.T, connection *nats.Conn, subject string, answer func(*nats.Msg)) {
	t.Helper()
	if _, err := connection.Subscribe(subject, answer); err != nil {
		t.Fatalf("cannot subscribe to service subject: %v", err)
	}
	Flush(t, connection)
}

// RunServer starts an external NATS server on the address reserved for the test. If port is
// -1, a free port is chosen. The port can be reused once the server has stopped.
func RunServer(t testing.TB, port int, change func(*server.Options)) *server.Server {
	t.Helper()
	options := &server.Options{Host: testkit.Host(t), Port: port, NoSigs: true, NoLog: true, ServerName: "external"}
	if change != nil {
		change(options)
	}
	s, err := server.NewServer(options)
	if err != nil {
		t.Fatalf("cannot create external NATS server: %v", err)
	}
	s.Start()
	if !s.ReadyForConnections(Patience) {
		t.Fatal("external NATS server did not start listening")
	}
	t.Cleanup(func() { StopServer(s) })
	return s
}

func StopServer(s *server.Server) {
	s.Shutdown()
	s.WaitForShutdown()
}

// Log collects log output. It is safe for concurrent use.
type Log struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (b *Log) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.Write(p)
}

func (b *Log) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.String()
}

func (b *Log) Logger() *slog.Logger {
	return slog.New(slog.NewTextHandler(b, nil))
}

// StacksWith returns the number of goroutines whose stack trace contains the given text.
func StacksWith(part string) int {
	n := 0
	for stack := range strings.SplitSeq(dumpGoroutines(), "\n\n") {
		if strings.Contains(stack, part) {
			n++
		}
	}
	return n
}

// dumpGoroutines returns the stack traces of all goroutines, truncated to 4 MiB.
func dumpGoroutines() string {
	buf := make([]byte, 4<<20)
	return string(buf[:runtime.Stack(buf, true)])
}

// RunTests calls testkit.Run for tests that use nats-server. It ignores the goroutines that
// nats-server leaks when it creates a store during shutdown.
func RunTests(m *testing.M, endless ...string) int {
	const server = "github.com/nats-io/nats-server/v2/server"
	return testkit.Run(m, append(endless, server+".(*fileStore).flushStreamStateLoop", server+"/ats.Register.func1")...)
}

// StreamOf returns the named stream. It fails the test if the stream does not exist.
func StreamOf(t *testing.T, nc *nats.Conn, name string) jetstream.Stream {
	t.Helper()
	js, err := jetstream.New(nc)
	if err != nil {
		t.Fatal(err)
	}
	s, err := js.Stream(t.Context(), name)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// Expire makes NATS remove every message of a stream by its age limit, which is otherwise at least
// two minutes. It then restores the limit.
func Expire(t *testing.T, nc *nats.Conn, name string) {
	t.Helper()
	js, err := jetstream.New(nc)
	if err != nil {
		t.Fatal(err)
	}
	config := StreamOf(t, nc, name).CachedInfo().Config
	short := config
	short.MaxAge, short.Duplicates = 100*time.Millisecond, 100*time.Millisecond
	Eventually(t, "the messages of "+name+" expire", func() bool {
		s, err := js.UpdateStream(t.Context(), short) // the leader node may undo the change
		return err == nil && s.CachedInfo().State.Msgs == 0
	})
	Eventually(t, "the age limit of "+name+" is restored", func() bool {
		_, err := js.UpdateStream(t.Context(), config)
		return err == nil
	})
}
