// Package diskprobe finds out whether the disk that holds a node's data directory works. It writes and syncs a small
// file, because a quiet node would otherwise learn of a fault only when a client needs the disk.
//
// # Terms
//
//   - A disk has failed if a write or a sync has returned an error. It works again when a probe succeeds after a
//     probation, which grows if the fault recurs.
//   - A disk is slow if a probe has recently been late. It is stalled while the probe in progress is overdue,
//     which it is after 3 s if the device has almost stopped completing writes, and otherwise after 15 s.
//
// # Goroutines
//
// The package starts none. [Probe.Run] blocks for as long as the disk does, but no other method waits for the disk.
package diskprobe
