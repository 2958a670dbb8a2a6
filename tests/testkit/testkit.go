// Package testkit provides helpers for tests in all packages: waiting for a condition,
// virtual time, repeatable randomness, and a check for leaked goroutines. It imports no other
// hawser package, so every package can use it.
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

// Patience is the default timeout for waits in tests. A wait normally ends as soon as its
// condition holds, so this timeout only stops a test that hangs.
const Patience = 30 * time.Second

// Run executes the tests of a package and returns the exit code. Call it from TestMain. The
// package fails if goroutines remain after the last test. The "endless" arguments name
// third-party functions whose goroutines cannot be stopped and are therefore ignored.
func Run(m *testing.M, endless ...string) int {
	ignored := []goleak.Option{goleak.IgnoreCurrent()}
	for _, function := range endless {
		ignored = append(ignored, goleak.IgnoreAnyFunction(function))
	}
	code := m.Run()
	if code != 0 || flag.Lookup("test.fuzz").Value.String() != "" { // the fuzzing engine keeps its own goroutines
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

// Poll calls the "condition" function until it returns true or the Patience timeout
// expires. Poll returns the function's last result.
func Poll(condition func() bool) bool { return PollFor(Patience, condition) }

// PollFor is like Poll, but with a custom timeout. Because many tests share the CPU, the
// polling interval grows with the time already spent and with the time that each check
// takes.
func PollFor(limit time.Duration, condition func() bool) bool {
	return poll(limit, condition, func(waited, took time.Duration) time.Duration {
		return min(max(waited/20, 4*took, time.Millisecond), 250*time.Millisecond)
	})
}

// poll calls the "condition" function until it returns true or the time limit has passed.
// The "pause" function computes the delay between calls. Its arguments are the total time
// waited and the duration of the last call.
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

// Eventually fails the test if the condition does not become true before the Patience
// timeout expires.
func Eventually(t testing.TB, what string, condition func() bool) {
	t.Helper()
	Within(t, Patience, what, condition)
}

// Within is like Eventually, but with a custom timeout. Use it for slow operations, such as
// a rate-limited drain.
func Within(t testing.TB, limit time.Duration, what string, condition func() bool) {
	t.Helper()
	if !PollFor(limit, condition) {
		t.Fatalf("timed out after %v waiting for: %s", limit, what)
	}
}

// Stays fails the test if the condition becomes false during the given period. It polls
// often enough to detect a brief lapse, but spends at most a fifth of the time evaluating
// the condition.
func Stays(t testing.TB, during time.Duration, what string, condition func() bool) {
	t.Helper()
	often := func(_, took time.Duration) time.Duration {
		return min(max(4*took, 5*time.Millisecond), 50*time.Millisecond)
	}
	if poll(during, func() bool { return !condition() }, often) {
		t.Errorf("condition no longer holds: %s", what)
	}
}

// Context returns the test's context, with a timeout given by the constant Patience.
func Context(t testing.TB) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), Patience)
	t.Cleanup(cancel)
	return ctx
}

var seed = flag.Uint64("seed", 0,
	"random seed for tests; the default is 1, or a new seed for each test with -tags slow")

// Seed returns the test's random seed. It is fixed in the plain tier, and new in each run of
// the slow tier. If the test fails, the seed is printed so that it can be passed to the -seed flag.
func Seed(t testing.TB) uint64 {
	t.Helper()
	n, command := *seed, "go test"
	if slowTier {
		command += " -tags slow"
		for n == 0 {
			n = rand.Uint64()
		}
	}
	n = max(n, 1)
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("repeat with: %s -run '^%s$' -seed %d, in the directory of this package", command, t.Name(), n)
		}
	})
	return n
}

// Random returns a random number generator that is initialized with the test's seed.
func Random(t testing.TB) *rand.Rand {
	t.Helper()
	return rand.New(rand.NewPCG(Seed(t), 0))
}

// RefusingAddress returns a loopback host:port that refuses connections until the test
// ends. The address is the local end of an open connection, so no other program can listen
// on it.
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
