//go:build hawser_det

package det

import (
	"fmt"
	"io"
	"runtime"
	"strings"
	_ "unsafe" // for go:linkname
)

// These variables are defined and documented in turns.go.txt.

//go:linkname seedOf runtime.detSeed
var seedOf uint64

//go:linkname turns runtime.detTurns
var turns uint64

//go:linkname hash runtime.detHash
var hash uint64

//go:linkname record runtime.detLog
var record [][12]uint64

// Seed makes the next synctest bubble deterministic, so that a new process with the same
// seed repeats the run exactly. It reports whether deterministic runs are supported, which
// is true only in binaries produced by Build. It sets GOMAXPROCS to 1 and must not be
// called inside a bubble.
func Seed(seed uint64) bool {
	seedOf = seed
	runtime.GOMAXPROCS(1)
	runtime.GC() // the first GC starts worker goroutines and waits for them
	return true
}

// Schedule returns the number of scheduling turns in the last synctest bubble and a hash of
// their order and times. Both results are 0 in binaries not produced by Build.
func Schedule() (count, digest uint64) { return turns, hash }

// Record enables recording of the first n scheduling turns of the next synctest bubble, so
// that WriteTurns can print them. Each turn uses 96 bytes.
func Record(n int) { record = make([][12]uint64, n) }

// WriteTurns writes the recorded scheduling turns of the last bubble, one per line. Each
// line shows the time, the goroutine, how the turn ended, a checksum of the turn's random
// numbers, and the stack. The first line that differs between two runs is close to the
// source of nondeterminism.
func WriteTurns(w io.Writer) error {
	for _, t := range record[:min(turns, uint64(len(record)))] {
		var where strings.Builder
		for _, pc := range t[4:] {
			if f := runtime.FuncForPC(uintptr(pc)); f != nil {
				_, line := f.FileLine(uintptr(pc) - 1)
				fmt.Fprintf(&where, " %s:%d", f.Name()[strings.LastIndexByte(f.Name(), '/')+1:], line)
			}
		}
		const epoch = 946684800e9 // start time of a bubble, 2000-01-01 UTC, in ns
		if _, err := fmt.Fprintf(w, "%.6f g%d %d %08x%s\n", float64(t[1]-epoch)/1e9, uint32(t[0]), t[2], uint32(t[3]), where.String()); err != nil {
			return err
		}
	}
	return nil
}
