// Package det makes tier S1 repeat itself exactly: the same seed gives the same
// order of goroutines, with raft, NATS, the WebSocket library and the actors as
// they are. It compiles hawser anew with a few changed files of Go's runtime.
// sim/DESIGN.md, "Exact replay", says what was measured.
//
// # Vocabulary
//
//   - Turn: what a goroutine of a synctest bubble does from when it is scheduled
//     until it waits, yields or ends. Only one has the turn at a time.
//   - Edit: a text that is in a file of the standard library exactly once, and
//     what is put there.
//   - Overlay: the changed files, and the list of them for go build -overlay.
//
// The runtime's part is turns.go.txt, which is added to package runtime as it is;
// the edits only call it. When a new version of Go moves a text, TestToolchain
// names it. go test ./sim/stack/det -replay also builds and runs a program, with 20 s of CPU.
//
// # What repeats
//
// The goroutines of a bubble take turns, which end only when a goroutine waits, yields or
// ends. What Go draws by chance (selects, timers of one moment, maps, math/rand and
// crypto/rand) comes from the seed and the number of the turn. Where addresses decided,
// objects have numbers.
//
// These can still differ: real sockets and processes, another machine's memory, host name
// or Go version, runtime.GC, two bubbles at once, and goroutines that wait for each other
// in system calls, as with a pipe.
//
// To find out why a seed differs (exit code 4), call Record before the run and WriteTurns
// after it, twice. The first line that differs is near the cause.
//
// # Goroutines
//
// None of its own. Seed, Record, Schedule and WriteTurns are for the goroutine
// that starts the bubble, before and after it.
//
// # What it refuses to do
//
// It guesses nothing: where a text is missing, or there twice, there is no build.
// It commits nothing of Go's own sources. A program of Build's is for simulations
// only: its random numbers can be foretold.
package det
