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
	// recordFor is how much time a recording has.
	recordFor = 5 * time.Second
	// recordAgain is the least time between two.
	recordAgain = time.Hour
	// mostRecorded bounds the file, in bytes.
	mostRecorded = 32 << 20
	// recordingsKept bounds their number.
	recordingsKept = 3
)

// recorder keeps what the Go runtime does for some seconds. It costs nothing at other times: a
// recording that always runs would cost some percent of the CPU.
type recorder struct {
	// Immutable.
	dir   string
	lasts time.Duration

	last time.Time
}

// record returns the attributes for a log line that name a new recording, or say why there is
// none.
func (r *recorder) record(ctx context.Context, now time.Time) []any {
	if !r.last.IsZero() && now.Sub(r.last) < recordAgain {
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
	if runtime.NumGoroutine() > mostLooked {
		return errCrowd
	}
	flight := trace.NewFlightRecorder(trace.FlightRecorderConfig{MinAge: r.lasts, MaxBytes: mostRecorded / 2})
	if err := flight.Start(); err != nil {
		return err
	}
	defer flight.Stop()
	if !ticks.Sleep(ctx, r.lasts) {
		return context.Cause(ctx)
	}
	var events bounded
	if _, err := flight.WriteTo(&events); err != nil {
		return err
	}
	if err := textfile.Replace(path, events.Bytes()); err != nil {
		return err
	}
	return r.prune()
}

// prune removes the oldest recordings.
func (r *recorder) prune() error {
	all, err := filepath.Glob(filepath.Join(r.dir, "goroutines-*"))
	slices.Sort(all) // by time
	for _, old := range all[:max(0, len(all)-recordingsKept)] {
		err = errors.Join(err, os.Remove(old))
	}
	return err
}

// bounded is a buffer for a recording.
type bounded struct{ bytes.Buffer }

// Write implements io.Writer.
func (b *bounded) Write(p []byte) (int, error) {
	if b.Len()+len(p) > mostRecorded {
		return 0, fmt.Errorf("it is larger than %d MiB", mostRecorded>>20)
	}
	return b.Buffer.Write(p)
}
