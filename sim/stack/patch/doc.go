// Package patch builds programs from modified copies of Go's standard library and of nats-server. The
// repository contains only the edits. The sources come from the Go installation and the module cache, and
// neither is modified.
//
// # Terms
//
//   - An [Edit] replaces a piece of text that occurs exactly once in a file. If a new version of Go or of
//     nats-server breaks an edit, the build fails with an error that names the file and the text.
//   - An overlay is a set of replacement files for "go build -overlay". It cannot change the module cache,
//     so nats-server is copied instead, and a generated go.mod file selects the copy.
//
// Package det builds hawser with a deterministic runtime. [BuildClustered] builds the tests of package
// clustered. The package starts no goroutines.
package patch
