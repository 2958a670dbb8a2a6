package diskprobe

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"sync"
	"syscall"
	"time"

	"hawser/proto/support/backoff"
	"hawser/proto/support/lateness"
	"hawser/proto/support/ticks"
)

const (
	// A probe starts every interval. A node that is alone has nobody to hand its work to, and uses aloneInterval
	// while its disk works.
	interval, aloneInterval = time.Second, 5 * time.Second
	lateAfter               = 1500 * time.Millisecond
	// standstill is how long the device must then be idle for the probe to be overdue. It exceeds interval, so if all
	// disks stop together, each node has announced a slow disk before any node finds its own disk stalled.
	standstill = 1500 * time.Millisecond
	// minWriteRate is the number of writes per second below which a device counts as idle. On a disk that is merely slow
	// or busy, a sync can wait for many seconds behind other writes, and the streams keep working meanwhile.
	minWriteRate = 5
	// maxWait is the time after which a probe is overdue whatever the device does.
	maxWait = 15 * time.Second
	// slowFor is how long a disk counts as slow after a late probe. Disks that have stalled together may recover
	// several seconds apart.
	slowFor = 10 * time.Second
	// failureMemory is how long a disk must work before the probation starts from its first value again.
	failureMemory = 2 * time.Minute
)

// probation is the time from a failed write until a probe can show that the disk works. Without it, a fault that
// affects only some files would restart JetStream continuously.
var probation = backoff.Policy{First: 500 * time.Millisecond, Max: time.Minute}

// faults are the errors with which a disk or its file system refuses any operation, such as opening a file. ENXIO and
// ENODEV mean that the device is gone, ESTALE that a network file system has lost the file, and EPERM that the file
// is immutable.
var faults = []error{
	syscall.EIO, syscall.EROFS, syscall.ENOSPC, syscall.EDQUOT, syscall.ENXIO, syscall.ENODEV, syscall.ESTALE, syscall.EPERM,
}

// writingOps are the values of fs.PathError.Op that write to an open file. A network file system can report a failed
// write only when the file is closed.
var writingOps = []string{"write", "sync", "truncate", "close"}

// IsFault reports whether an error is the fault of the disk. That holds for every error that the system returns for a
// write or a sync. Other operations can also fail because of the process, for example if it has no spare file descriptors.
func IsFault(err error) bool {
	switch err := err.(type) {
	case *fs.PathError:
		errno, isOfSystem := err.Err.(syscall.Errno)
		return isOfSystem && (slices.Contains(writingOps, err.Op) || slices.Contains(deviceFaults, errno)) || IsFault(err.Err)
	case interface{ Unwrap() []error }:
		return slices.ContainsFunc(err.Unwrap(), IsFault)
	case interface{ Unwrap() error }:
		return IsFault(err.Unwrap())
	}
	return slices.ContainsFunc(faults, func(fault error) bool { return errors.Is(err, fault) })
}

// State describes a disk. The zero value is a disk that works.
type State struct {
	Err       error // why the disk has failed
	IsLate    bool  // the probe in progress is late
	IsSlow    bool  // a probe is late, or has recently been
	IsStalled bool
}

// A Probe watches one disk. It is safe for concurrent use. A nil *Probe describes a disk that always works.
type Probe struct {
	// Immutable.
	write func() error
	close func()
	// countWrites counts the writes that the device has completed. The second result is false if that is unknown.
	countWrites func() (uint64, bool)

	mu        sync.Mutex
	startedAt time.Time // of the probe in progress, or zero; guarded by mu, like all following fields
	isOverdue bool      // that probe is overdue
	countedAt time.Time // when countWrites was last called during that probe, or zero
	writes    uint64    // the result of that call
	lateAt    time.Time // when a late probe last ended
	err       error
	failedAt  time.Time // of the latest failed write
	probation time.Duration
	faults    uint64
	lacksCPU  func() bool // may be nil
}

// New returns a Probe that calls write for each probe. It assumes that the device has no other work.
func New(write func() error) *Probe {
	return &Probe{write: write, close: func() {}, countWrites: func() (uint64, bool) { return 0, true }}
}

// SetLateness makes the Probe wait longer while isLate returns true. The isLate function must not block.
func (p *Probe) SetLateness(isLate func() bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.lacksCPU = isLate
}

// Run probes the disk until ctx is done.
func (p *Probe) Run(ctx context.Context, isAlone func() bool) {
	defer p.close()
	var probedAt time.Time
	for now := range ticks.Each(ctx, interval) {
		if now.Sub(probedAt) >= aloneInterval || !isAlone() || p.State() != (State{}) {
			probedAt = now
			p.probe()
		}
	}
}

func (p *Probe) probe() {
	began := time.Now()
	p.mu.Lock()
	p.startedAt = began
	p.mu.Unlock()
	err := p.write()
	if IsFault(err) && !errors.Is(err, syscall.ENOSPC) { // a full disk must let the streams free their space
		p.ReportFailure(err)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.startedAt, p.countedAt, p.isOverdue = time.Time{}, time.Time{}, false
	if time.Since(began) >= lateAfter {
		p.lateAt = time.Now()
	}
	if began.Sub(p.failedAt) >= p.probation {
		p.err = nil
	}
}

// ReportFailure records that a write or a sync to the disk has failed.
func (p *Probe) ReportFailure(err error) {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.err == nil {
		if time.Since(p.failedAt) > p.probation+failureMemory {
			p.probation = 0
		}
		p.err, p.probation = err, probation.Next(p.probation)
		p.faults++
	}
	p.failedAt = time.Now()
}

// State returns the disk's current state. Only its callers notice a stall, so one of them must poll it.
func (p *Probe) State() State {
	if p == nil {
		return State{}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	isLate := !p.startedAt.IsZero() && time.Since(p.startedAt) >= lateAfter
	if isLate && !p.isOverdue && p.hasStalled() {
		p.isOverdue = true
		p.faults++
	}
	return State{Err: p.err, IsLate: isLate, IsSlow: isLate || time.Since(p.lateAt) < slowFor, IsStalled: p.isOverdue}
}

// hasStalled reports whether a late probe has become overdue. The caller must hold p.mu.
func (p *Probe) hasStalled() bool {
	wait, lacksCPU := time.Since(p.startedAt), p.lacksCPU != nil && p.lacksCPU()
	if lacksCPU && wait < lateness.Factor*(lateAfter+standstill) { // the probe may be waiting for a CPU
		return false
	}
	return p.isDeviceIdle() || wait >= lateness.Extend(maxWait, lacksCPU)
}

// isDeviceIdle compares the device's counter once per standstill. The caller must hold p.mu.
func (p *Probe) isDeviceIdle() bool {
	elapsed, isFirst := time.Since(p.countedAt), p.countedAt.IsZero()
	if elapsed < standstill {
		return false
	}
	before := p.writes
	writes, isKnown := p.countWrites()
	p.countedAt, p.writes = time.Now(), writes
	return isKnown && !isFirst && float64(writes-before) < minWriteRate*elapsed.Seconds()
}

// Faults returns the number of times that the disk has failed or stalled.
func (p *Probe) Faults() uint64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.faults
}
