//go:build hawser_det

package det

import (
	"fmt"
	"io"
	"runtime"
	"strings"
	_ "unsafe" // for go:linkname
)

// These are variables of turns.go.txt, which says what they are.

//go:linkname seedOf runtime.detSeed
var seedOf uint64

//go:linkname turns runtime.detTurns
var turns uint64

//go:linkname hash runtime.detHash
var hash uint64

//go:linkname record runtime.detLog
var record [][12]uint64

// Seed has the next synctest bubble of this process repeat whenever it is run
// with the same seed in a new process, and reports whether it can: only programs
// that Build made can. It leaves the process with one processor, and must not be
// called inside a bubble.
func Seed(seed uint64) bool {
	seedOf = seed
	runtime.GOMAXPROCS(1)
	runtime.GC() // the first one starts goroutines, and waits for them
	return true
}

// Schedule returns how many turns the goroutines of the last bubble have taken, and a
// hash of their order and moments. Both are 0 in programs that Build did not make.
func Schedule() (count, digest uint64) { return turns, hash }

// Record has the first n turns of the next bubble remembered, for WriteTurns.
// It costs 96 bytes for each.
func Record(n int) { record = make([][12]uint64, n) }

// WriteTurns writes the recorded turns of the last bubble, one per line: when,
// which goroutine, how it ended, a check of its random numbers, and where it
// stood. The first line that differs between two runs is near to what does not
// repeat.
func WriteTurns(w io.Writer) error {
	for _, t := range record[:min(turns, uint64(len(record)))] {
		var where strings.Builder
		for _, pc := range t[4:] {
			if f := runtime.FuncForPC(uintptr(pc)); f != nil {
				_, line := f.FileLine(uintptr(pc) - 1)
				fmt.Fprintf(&where, " %s:%d", f.Name()[strings.LastIndexByte(f.Name(), '/')+1:], line)
			}
		}
		const epoch = 946684800e9 // of bubbles: 2000-01-01 UTC, in ns
		if _, err := fmt.Fprintf(w, "%.6f g%d %d %08x%s\n", float64(t[1]-epoch)/1e9, uint32(t[0]), t[2], uint32(t[3]), where.String()); err != nil {
			return err
		}
	}
	return nil
}
