package testkit

import (
	"errors"
	"flag"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"strconv"
	"sync"
	"syscall"
	"testing"
	"time"
)

// Nodes keep their real election and heartbeat timeouts in tests, so they fail if too many of
// them compete for the CPUs. This file limits their number across all packages of a test run.
//
// Each test has a share, which is the largest number of nodes that it has needed at one time.
// The share is the size of a file that the test keeps locked, so it disappears if the test
// binary dies. A test waits only for its first reservation, when it holds nothing. Its share
// then grows without waiting, and so tests cannot wait for each other.

const (
	// nodesPerCPU is the default limit. An idle node uses 2% to 3% of a CPU, and its start
	// costs a few hundred milliseconds.
	nodesPerCPU = 16
	// limitVariable names the environment variable that overrides the limit.
	limitVariable = "HAWSER_TEST_NODES"
	// longestWait ends a wait for tests that are themselves blocked, for example by a mutex.
	longestWait = 2 * time.Minute
)

// RaiseParallelism raises the default of -parallel to at least 6. With only two tests at a time, a
// package whose tests mostly wait can exceed the 10-minute timeout of go test. Call it first in
// TestMain, so that an explicit -parallel flag takes precedence.
func RaiseParallelism() {
	_ = flag.Set("test.parallel", strconv.Itoa(max(6, runtime.GOMAXPROCS(0)))) // the value is always valid
}

// ExpectNodes waits until the test may start n more node processes. Call it before starting a
// cluster, so that other tests do not take the room for its later nodes.
func ExpectNodes(t testing.TB, n int) {
	t.Helper()
	CountNodes(t, n)()
}

// CountNodes waits until the test may start n more node processes, and counts them as running.
// Call the returned function when they have exited.
func CountNodes(t testing.TB, n int) (exited func()) {
	t.Helper()
	if RaceEnabled {
		n *= 2 // these nodes need several times as much CPU time
	}
	l, err := nodes()
	if err == nil {
		exited, err = l.count(t, n)
	}
	if err != nil {
		t.Fatalf("limit the number of nodes: %v", err)
	}
	return exited
}

// nodes returns the limiter of this test run. The test binaries of a run are children of the
// same process, which is the go command or hawser/tests/runner.
var nodes = sync.OnceValues(func() (*limiter, error) {
	dir, err := SharedDir("nodes")
	if err != nil {
		return nil, err
	}
	l := &limiter{
		dir:      dir,
		run:      strconv.Itoa(os.Getppid()),
		limit:    nodesPerCPU * runtime.GOMAXPROCS(0),
		parallel: flag.Lookup("test.parallel").Value.(flag.Getter).Get().(int),
		shares:   map[string]*share{},
	}
	if text := os.Getenv(limitVariable); text != "" {
		l.limit, err = strconv.Atoi(text)
	}
	return l, err
})

// limiter admits the tests of one test binary.
type limiter struct {
	// Immutable.
	dir      string // contains the files of all shares
	run      string // prefix of the files that count against the same limit
	limit    int
	parallel int // number of tests that this binary runs at one time

	// Guarded by mu.
	mu      sync.Mutex
	shares  map[string]*share // by test name
	waiting int
}

// share is guarded by the limiter's mu.
type share struct {
	file          *os.File
	running, peak int
}

func (l *limiter) count(t testing.TB, n int) (exited func(), err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.waiting++
	defer func() { l.waiting-- }()
	s := l.shareOf(t.Name())
	for began := time.Now(); s == nil; s = l.shareOf(t.Name()) {
		// A package always runs at least one test. Its existing shares do not prove that it
		// does, because their tests may be waiting to run parallel subtests.
		force := len(l.shares) == 0 || l.waiting >= l.parallel || time.Since(began) > longestWait
		admitted, err := l.admit(t, n, force)
		if err != nil {
			return nil, err
		}
		if !admitted {
			l.mu.Unlock()
			<-time.After(200 * time.Millisecond)
			l.mu.Lock()
		}
	}
	s.running += n
	if s.running > s.peak {
		s.peak = s.running
		err = s.file.Truncate(int64(s.peak))
	}
	return sync.OnceFunc(func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		s.running -= n
	}), err
}

// shareOf returns the share of a test or of one of its parents, or nil if there is none.
func (l *limiter) shareOf(test string) *share {
	for ; test != "."; test = path.Dir(test) {
		if s := l.shares[test]; s != nil {
			return s
		}
	}
	return nil
}

// admit gives the test a share of n nodes if there is room for them or if force is true.
func (l *limiter) admit(t testing.TB, n int, force bool) (bool, error) {
	held, err := Lock(filepath.Join(l.dir, "lock"))
	if err != nil {
		return false, err
	}
	defer held.Close()
	taken, err := l.taken()
	if err != nil {
		return false, err
	}
	if taken+n > l.limit && !force {
		return false, nil
	}
	file, err := os.CreateTemp(l.dir, l.run+"-*.share")
	if err != nil {
		return false, err
	}
	l.shares[t.Name()] = &share{file: file, peak: n}
	t.Cleanup(func() { // runs after the cleanups that stop the nodes, because it is registered first
		l.mu.Lock()
		defer l.mu.Unlock()
		delete(l.shares, t.Name())
		_ = file.Truncate(0) // a child that is being started may still hold the lock
		file.Close()
	})
	return true, errors.Join(syscall.Flock(int(file.Fd()), syscall.LOCK_EX), file.Truncate(int64(n)))
}

// taken returns the sum of this run's shares. It removes the files that are no longer locked.
func (l *limiter) taken() (sum int, err error) {
	entries, err := os.ReadDir(l.dir)
	if err != nil {
		return 0, err
	}
	for _, entry := range entries {
		if filepath.Ext(entry.Name()) != ".share" {
			continue
		}
		name := filepath.Join(l.dir, entry.Name())
		if ended, err := lock(name, syscall.LOCK_EX|syscall.LOCK_NB); err == nil {
			_ = os.Remove(name) // a leftover file is not counted
			ended.Close()
		} else if ours, _ := path.Match(l.run+"-*", entry.Name()); ours {
			info, err := entry.Info()
			if err != nil {
				return 0, err
			}
			sum += int(info.Size())
		}
	}
	return sum, nil
}
