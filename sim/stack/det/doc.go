// Package det makes simulator tier S1 fully deterministic. The same seed produces the same
// goroutine schedule, without changes to Raft, NATS, the WebSocket library or the actors.
// It works by rebuilding hawser with a patched Go runtime. See "S1: complete nodes in virtual
// time" in sim/DESIGN.md.
//
// # Terms
//
//   - A turn starts when a goroutine in a synctest bubble is scheduled. It ends when the
//     goroutine blocks, yields or exits. Only one goroutine runs at a time.
//   - An edit replaces a piece of text that occurs exactly once in a standard library file.
//   - The overlay consists of the patched files and the JSON file that lists them for "go
//     build -overlay".
//
// The scheduler is in turns.go.txt, which is added to package runtime. The edits call into
// it. If a new Go version breaks an edit, TestToolchain reports which one. The command "go
// test ./sim/stack/det -replay" also builds and runs a program, which takes about 20 s of
// CPU.
//
// # What is deterministic
//
// Goroutines in a bubble never preempt one another. All randomness comes from the
// seed and the turn number, including select order, simultaneous timers, map order,
// math/rand and crypto/rand. Sequence numbers replace memory addresses wherever addresses
// would affect behavior.
//
// Runs can still differ because of real sockets and processes, the machine's memory size,
// the host name, the Go version or runtime.GC. Running several bubbles concurrently also
// breaks determinism. So do goroutines that wait for each other in system calls, for
// example on a pipe.
//
// To debug a seed that does not repeat (exit code 4), run it twice, calling Record before
// each run and WriteTurns after it. The first line that differs is close to the cause.
//
// # Usage rules
//
// The package does not start any goroutines. Call Seed, Record, Schedule and WriteTurns
// from the goroutine that starts the bubble, before or after the bubble runs.
//
// Build fails if the text for an edit is missing or ambiguous. The repository does not
// contain a copy of Go's sources. Use the resulting binary only for simulations, because
// its random numbers are predictable.
package det
