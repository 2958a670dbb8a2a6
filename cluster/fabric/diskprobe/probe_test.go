package diskprobe

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"hawser/proto/support/ticks"
	"hawser/tests/testkit"
)

// A testDisk is a disk in virtual time.
type testDisk struct {
	*Probe
	errno   atomic.Uintptr
	latency atomic.Int64
	writes  atomic.Int64 // the number of probes
}

// startDisk runs a probe on a device that completes the given number of other writes per second. A negative rate is unknown.
func startDisk(t *testing.T, rate int, isAlone bool) *testDisk {
	d, began := new(testDisk), time.Now()
	d.Probe = New(func() error {
		d.writes.Add(1)
		<-time.After(time.Duration(d.latency.Load()))
		if errno := d.errno.Load(); errno != 0 {
			return &fs.PathError{Op: "sync", Path: fileName, Err: syscall.Errno(errno)}
		}
		return nil
	})
	d.countWrites = func() (uint64, bool) { return uint64(time.Since(began).Seconds() * float64(max(rate, 0))), rate >= 0 }
	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { d.Run(ctx, func() bool { return isAlone }) })
	t.Cleanup(func() { stop(); running.Wait() })
	return d
}

// timeUntil returns how long it takes until the condition holds, or the limit.
func (d *testDisk) timeUntil(limit time.Duration, holds func(State) bool) time.Duration {
	began := time.Now()
	for !holds(d.State()) && time.Since(began) < limit {
		<-time.After(ticks.Step)
	}
	return min(time.Since(began), limit)
}

func isStalled(s State) bool { return s.IsStalled }
func hasFailed(s State) bool { return s.Err != nil }
func works(s State) bool     { return s == State{} }

// TestLateNodeWaitsLonger covers a probe that may be waiting for a CPU instead of the disk.
func TestLateNodeWaitsLonger(t *testing.T) {
	for rate, want := range map[int]time.Duration{0: 12 * time.Second, 100: time.Minute} {
		testkit.Bubble(t, func(t *testing.T) {
			d := startDisk(t, rate, false)
			d.SetLateness(func() bool { return true })
			d.latency.Store(int64(2 * time.Minute))
			if got := d.timeUntil(90*time.Second, isStalled); got < want || got > want+4*time.Second {
				t.Errorf("%d other writes per second: the disk stalled after %v, want about %v", rate, got, want)
			}
		})
	}
}

func TestStall(t *testing.T) {
	const never = time.Minute
	for name, c := range map[string]struct {
		rate        int
		latency     time.Duration
		least, most time.Duration
	}{
		"a device that has stopped":         {0, 40 * time.Second, 3 * time.Second, 5 * time.Second},
		"two writes per second":             {2, 6 * time.Second, 3 * time.Second, 5 * time.Second},
		"ten writes per second":             {10, 12 * time.Second, never, never},
		"a short pause":                     {0, 2500 * time.Millisecond, never, never},
		"a frozen partition of a busy disk": {100, 40 * time.Second, maxWait, maxWait + 2*time.Second},
		"an unknown device":                 {-1, 40 * time.Second, maxWait, maxWait + 2*time.Second},
	} {
		testkit.Bubble(t, func(t *testing.T) {
			d := startDisk(t, c.rate, false)
			d.latency.Store(int64(c.latency))
			if got := d.timeUntil(never, isStalled); got < c.least || got > c.most || (d.Faults() == 0) != (got == never) {
				t.Errorf("%s: stalled after %v with %d faults, want %v to %v", name, got, d.Faults(), c.least, c.most)
			}
			d.latency.Store(0)
			if got := d.timeUntil(2*never, works); got < slowFor-2*interval || got == 2*never {
				t.Errorf("%s: no longer slow after %v, want at least about %v", name, got, slowFor)
			}
		})
	}
}

func TestFailure(t *testing.T) {
	for errno, isFault := range map[syscall.Errno]bool{
		syscall.EIO: true, syscall.EROFS: true, syscall.EDQUOT: true, syscall.ETIMEDOUT: true, syscall.EILSEQ: true,
		syscall.ENOSPC: false,
	} {
		testkit.Bubble(t, func(t *testing.T) {
			d := startDisk(t, 0, false)
			d.errno.Store(uintptr(errno))
			<-time.After(time.Minute)
			if got := d.State().Err; errors.Is(got, errno) != isFault {
				t.Errorf("%v: got %v", errno, got)
			}
			d.errno.Store(0)
			if got := d.timeUntil(time.Minute, works); got > 2*interval {
				t.Errorf("%v: works again after %v", errno, got)
			}
		})
	}
}

func TestFaultsDependOnTheOperation(t *testing.T) {
	failed := func(op string, err error) error { return &fs.PathError{Op: op, Path: fileName, Err: err} }
	for err, want := range map[error]bool{
		failed("write", syscall.EFBIG):                                              true,
		failed("close", syscall.EILSEQ):                                             true,
		failed("open", syscall.EIO):                                                 true,
		failed("open", syscall.ETIMEDOUT):                                           true,
		fmt.Errorf("wrapped: %w", failed("sync", syscall.EINVAL)):                   true,
		errors.Join(failed("open", syscall.EMFILE), failed("sync", syscall.EILSEQ)): true,
		failed("open", syscall.EMFILE):                                              false,
		failed("open", syscall.ENOENT):                                              false,
		failed("write", fs.ErrClosed):                                               false,
		os.NewSyscallError("write", syscall.ETIMEDOUT):                              false, // of a socket
		nil: false,
	} {
		if got := IsFault(err); got != want {
			t.Errorf("%v: got %v, want %v", err, got, want)
		}
	}
}

// The probes succeed, but one file of a stream cannot be written.
func TestRecurringFailureBacksOff(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		d := startDisk(t, 0, true)
		outage := func() time.Duration {
			d.ReportFailure(syscall.EIO)
			return d.timeUntil(time.Hour, func(s State) bool { return !hasFailed(s) })
		}
		first := outage()
		for range 10 {
			outage()
		}
		last := outage()
		<-time.After(2 * failureMemory)
		if later := outage(); first > 2*interval || last < probation.Max || later > 2*interval {
			t.Errorf("got outages of %v at first, %v at last and %v much later", first, last, later)
		}
	})
}

func TestLoneNodeProbesRarely(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		d := startDisk(t, 0, true)
		<-time.After(10 * aloneInterval)
		if got := d.writes.Load(); got < 9 || got > 11 {
			t.Errorf("got %d probes, want 10", got)
		}
	})
}

func TestProbeFileDoesNotGrow(t *testing.T) {
	dir := t.TempDir()
	p := ForDirectory(dir)
	defer p.close()
	if err := errors.Join(p.write(), p.write()); err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(filepath.Join(dir, fileName)); err != nil || info.Size() != 512 {
		t.Errorf("got %v, %v, want one sector", info, err)
	}
}
