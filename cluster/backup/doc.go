// Package backup writes, verifies and restores backups of a running cluster. A backup contains the
// JetStream streams, the access lists, the delivery progress of the webhooks, the settings, and the
// cluster state, which includes the tenants. DESIGN.md explains the design of a restore.
//
// # File format
//
// A file starts with the line "hawser backup" and the format version as a 32-bit number. Frames
// follow. Each has a type byte, a 32-bit length, the payload, and a CRC-32C of those three parts.
// Numbers are big-endian.
//
//	S  starts a section; the payload is its name
//	D  continues the current section with at most 1 MiB
//	E  reports that the backup failed; the payload is the error message
//	Z  ends the file; the payload is the SHA-256 of all preceding bytes
//
//	section      contents
//	stream/NAME  a snapshot, as written by snapshots.Store.Save
//	settings     the cluster state, as written by ring.WriteSnapshot, without the stored settings
//	config       a Configuration as JSON; optional
//	blocks       a clusterv1.BlocksAnswer, as are "revocations" and "kicks"
//	marks        a JSON object with the position of each journal reader
//	manifest     a Manifest as JSON; it is last, because the sizes are not known earlier
//
// Readers skip sections that they do not know. An encrypted backup is such a file inside an age file.
//
// # Goroutines
//
// Save and Restore run on the caller's goroutine, and Close waits for them. Restore starts a
// goroutine that renews the hold on the streams, and one for each node that it sends a step to. Each
// step that this node receives runs in its own goroutine, which Close waits for.
//
// # Limits
//
//	resource                  limit            when exceeded
//	backups and restores      1 at a time      429 too_many_requests
//	steps being handled       maxSteps         the step is dropped, and its sender repeats it
//	sections held in memory   maxSectionBytes  the backup is rejected
//	an uploaded backup        free disk space  413 too_large
package backup
