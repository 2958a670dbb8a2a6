// Package ends keeps the sequence number and timestamp of each channel's last message, for one replica of
// a history stream. NATS would load a block of messages to find them.
//
// Invariant: after [Table.CatchUp] has reported that the table is current, the table lists exactly the
// last messages that the replica had at one sequence number.
//
// A table answers two requests, whose formats are in wire.go. A lookup names channels. A request for
// changes names a sequence number, and receives the channels that have had a message since.
//
// [Table.Locate] also tells the replica where a channel's messages are, so that a read need not search for them.
//
// The package has no goroutine, clock or connection. Package history serves the tables. See
// "Tables of ends" in ../DESIGN.md.
package ends
