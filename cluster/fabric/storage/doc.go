// Package storage keeps the streams within the disks and the reservations that NATS has.
//
// Invariant: a stream refuses writes while a majority of its replicas report that it uses too much of their
// disks, and rules are accepted only if their streams can be created.
//
// Each node measures the streams of its embedded server, but a stream's writers can be on any node. [Disks]
// therefore exchanges reports with the other nodes. [CheckClasses] compares new rules with the existing reservations.
//
// The package has no goroutine. A report is limited by maxReported, and expires unless it is repeated.
package storage
