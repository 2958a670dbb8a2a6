package host

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"runtime/trace"
	"slices"
	"time"

	"hawser/proto/support/ticks"
	"hawser/proto/textfile"
)

const (
	// traceDuration is the length of an execution trace.
	traceDuration = 5 * time.Second
	// traceInterval is the minimum time between traces.
	traceInterval = time.Hour
	// maxTraceBytes is the maximum size of a trace file.
	maxTraceBytes = 32 << 20
	// maxTraceFiles is the number of trace files that are kept.
	maxTraceFiles = 3
)

// recorder writes short Go execution traces on demand. It does not trace continuously,
// because that would cost a few percent of CPU time.
type recorder struct {
	// Immutable.
	dir      string
	duration time.Duration

	last time.Time
}

// record writes an execution trace to a file. It returns log attributes that contain either
// the file's path or the reason for a failure. It does nothing and returns nil if the
// previous trace is too recent.
func (r *recorder) record(ctx context.Context, now time.Time) []any {
	if !r.last.IsZero() && now.Sub(r.last) < traceInterval {
		return nil
	}
	r.last = now
	path := filepath.Join(r.dir, "goroutines-"+now.UTC().Format("20060102T150405Z")+".trace")
	if err := r.write(ctx, path); err != nil {
		return []any{"recording", "none: " + err.Error()}
	}
	return []any{"recording", path}
}

func (r *recorder) write(ctx context.Context, path string) error {
	if runtime.NumGoroutine() > maxProfiledGoroutines {
		return errTooManyGoroutines
	}
	flight := trace.NewFlightRecorder(trace.FlightRecorderConfig{MinAge: r.duration, MaxBytes: maxTraceBytes / 2})
	if err := flight.Start(); err != nil {
		return err
	}
	defer flight.Stop()
	if !ticks.Sleep(ctx, r.duration) {
		return context.Cause(ctx)
	}
	var events limitedBuffer
	if _, err := flight.WriteTo(&events); err != nil {
		return err
	}
	if err := textfile.Replace(path, events.Bytes()); err != nil {
		return err
	}
	return r.prune()
}

// prune removes the oldest trace files.
func (r *recorder) prune() error {
	all, err := filepath.Glob(filepath.Join(r.dir, "goroutines-*"))
	slices.Sort(all) // sorting by name puts the files in chronological order
	for _, old := range all[:max(0, len(all)-maxTraceFiles)] {
		err = errors.Join(err, os.Remove(old))
	}
	return err
}

// limitedBuffer is a buffer that rejects writes beyond maxTraceBytes.
type limitedBuffer struct{ bytes.Buffer }

// Write implements io.Writer.
func (b *limitedBuffer) Write(p []byte) (int, error) {
	if b.Len()+len(p) > maxTraceBytes {
		return 0, fmt.Errorf("the trace is larger than %d MiB", maxTraceBytes>>20)
	}
	return b.Buffer.Write(p)
}
