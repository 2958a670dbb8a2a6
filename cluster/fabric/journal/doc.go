// Package journal records the start and end of every client connection in a JetStream
// stream.
//
// # Terms
//
//   - A record describes the opening or closing of one connection. A batch is a group of
//     records in one message.
//   - A segment consists of the batches of one incarnation of a node. Each segment has its
//     own subject, _hw.journal.<node>.<incarnation>.
//   - A fence batch prevents a node from appending to its own segment. It is
//     written by another node.
//   - A seal is the final batch of a segment.
//   - A sign-in gives an anonymous connection its user. It is neither an open nor a close.
//   - A break describes why a TCP connection failed. It is written separately, because it
//     may become known after the close record.
//   - An amendment is a record that supersedes a node_lost record in an earlier segment. A
//     node writes amendments if it was evicted while still alive. An amendment either
//     restores a connection that is still open or corrects the recorded cause of a close.
//     Audit, the histories, Losses and the Tally apply amendments.
//   - After a handover, the node's new process continues the segment. See Journal.Suspend.
//   - A mark is the saved position of a reader that must not miss any records. Marks are
//     kept in a separate stream.
//
// # Goroutines
//
// Journal.Close waits for these goroutines:
//
//   - writeLoop appends one batch at a time and runs the callbacks of the records in it. It
//     owns the write position of each segment.
//   - timeoutLoop runs the callbacks of open records not written within Config.Wait.
//   - checkLoop checks the stream. On the leader node, it also creates and updates the
//     stream.
//
// Marks runs its own checkLoop, which Marks.Close waits for.
//
// Seal, Audit, the histories, Follow and Tally.Refresh run on the caller's goroutine.
// Journal.mu guards the write queue.
//
// # Queues and limits
//
//	queue           limit             when full
//	open records    Config.Queue      error 503, or the connection is not recorded; Stats.Unrecorded
//	full scans      maxScans          error 503
//	session events  Config.EventRate  dropped; Stats.EventsDropped
//	TCP breaks      Config.Queue      dropped; Stats.Unexplained
//	corrections     Config.Queue      dropped, so node_lost remains; Stats.Uncorrected
//	unpaired resumes  maxUnpaired     forgotten; Figures.Disconnects minus Figures.Reconnects
//	member changes  a session's budget  delayed and merged; Stats.MembersDeferred
package journal
