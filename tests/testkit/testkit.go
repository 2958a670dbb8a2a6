// Package testkit holds what the tests of every room need: waits for a condition,
// virtual time, repeatable randomness, an address that refuses connections, and a check
// that a package leaves no goroutine behind. It imports none of our packages, so that
// each of them can use it.
package testkit

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"testing"
	"time"

	"go.uber.org/goleak"
)

// Patience bounds every wait of a test. Waits end when their condition holds; this
// only ends a test that hangs.
const Patience = 30 * time.Second

// Run runs the tests of a package for its TestMain, and returns the exit code. It
// fails the package when goroutines are left after the last test, but for those in
// endless functions: of other modules, which no test can end.
func Run(m *testing.M, endless ...string) int {
	ignored := []goleak.Option{goleak.IgnoreCurrent()}
	for _, function := range endless {
		ignored = append(ignored, goleak.IgnoreAnyFunction(function))
	}
	code := m.Run()
	if code != 0 || flag.Lookup("test.fuzz").Value.String() != "" { // the fuzzing engine has goroutines of its own
		return code
	}
	http.DefaultClient.CloseIdleConnections()
	var left error
	if !Poll(func() bool { left = goleak.Find(ignored...); return left == nil }) {
		fmt.Fprintf(os.Stderr, "after the tests: %v\n", left)
		return 1
	}
	return 0
}

// Poll asks condition until it holds or Patience has passed, and reports whether it
// holds.
func Poll(condition func() bool) bool { return PollFor(Patience, condition) }

// PollFor is Poll with a limit of its own, for what is long by design. The longer it
// has waited, and the longer an answer takes, the less often it asks, as many tests
// share the processor.
func PollFor(limit time.Duration, condition func() bool) bool {
	return poll(limit, condition, func(waited, took time.Duration) time.Duration {
		return min(max(waited/20, 4*took, time.Millisecond), 250*time.Millisecond)
	})
}

// poll asks condition until it holds or limit has passed. pause is how long it waits then,
// by the time since the beginning and that of the last answer.
func poll(limit time.Duration, condition func() bool, pause func(waited, took time.Duration) time.Duration) bool {
	began := time.Now()
	end := time.NewTimer(limit)
	defer end.Stop()
	for {
		asked := time.Now()
		if condition() {
			return true
		}
		select {
		case <-end.C:
			return condition()
		case <-time.After(pause(time.Since(began), time.Since(asked))):
		}
	}
}

// Eventually fails the test when condition does not come true within Patience.
func Eventually(t testing.TB, what string, condition func() bool) {
	t.Helper()
	Within(t, Patience, what, condition)
}

// Within is Eventually with a limit of its own, for what takes its time, such as a
// drain at a rate.
func Within(t testing.TB, limit time.Duration, what string, condition func() bool) {
	t.Helper()
	if !PollFor(limit, condition) {
		t.Fatalf("after %v still not: %s", limit, what)
	}
}

// Stays watches that condition holds for some time, and fails the test when it ceases
// to. It asks often, so that a short lapse is seen too, and is busy for a fifth of the
// time at most.
func Stays(t testing.TB, during time.Duration, what string, condition func() bool) {
	t.Helper()
	often := func(_, took time.Duration) time.Duration {
		return min(max(4*took, 5*time.Millisecond), 50*time.Millisecond)
	}
	if poll(during, func() bool { return !condition() }, often) {
		t.Errorf("no more: %s", what)
	}
}

// Context returns the test's context with Patience as its limit.
func Context(t testing.TB) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), Patience)
	t.Cleanup(cancel)
	return ctx
}

var seed = flag.Uint64("seed", 0, "seed of the tests' randomness; 0 draws one for each test")

// Seed returns the seed of a test's randomness, which a failed test prints. The flag
// -seed repeats one.
func Seed(t testing.TB) uint64 {
	t.Helper()
	n := *seed
	for n == 0 {
		n = rand.Uint64()
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("repeat with: go test -run '^%s$' -seed %d, in the directory of this package", t.Name(), n)
		}
	})
	return n
}

// Random returns a source of randomness with the seed of the test.
func Random(t testing.TB) *rand.Rand {
	t.Helper()
	return rand.New(rand.NewPCG(Seed(t), 0))
}

// RefusingAddress returns a host:port on loopback that refuses connections until the
// test ends. It is the near end of a connection, so no other program can listen there.
func RefusingAddress(t testing.TB) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	conn, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn.LocalAddr().String()
}
