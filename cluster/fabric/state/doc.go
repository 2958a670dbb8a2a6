// Package state stores the keys of state channels in JetStream and keeps a copy of each
// channel that the node uses. Package statemap contains the rules for the keys, package
// history maintains the streams, and ../DESIGN.md explains the design.
//
// A Store implements ports.States. It also has these methods:
//
//   - Read returns keys consistently, whether or not the channel is watched.
//   - Purge deletes all keys of a channel.
//   - CatchUp waits until the node's copy has every stored record, such as another node's purge.
//   - WaitEnded tells the writer of a streaming key that the key has ended.
//   - NewScanner finds the channels that have changed, for webhooks.
//   - Describe, Has and Stats serve operators.
//
// # Terms
//
//   - The log of a channel consists of its records, which are the messages on one subject.
//   - A base is a record with a snapshot. NATS removes all earlier records when it stores a
//     base, so a log always starts with one. Compaction is the writing of a base.
//   - To relocate a quiet channel is to compact it so that NATS can free the disk space around it.
//   - A floor is the record of a purge. It invalidates the earlier records of a channel, a tenant or a stream.
//   - A copy is the result of applying a log on one node.
//   - A sync brings a copy up to the last record that the stream's leader has.
//   - A request is a call that waits for a channel. It is verified once a sync or a write has
//     shown that the copy includes everything that was confirmed before the call.
//   - An attempt is a record that has been sent, but whose outcome is not known yet.
//   - A receipt names the last record of a writer, and reveals the outcome of an attempt.
//   - A claim announces that a node is waiting for its turn to write to a channel.
//
// # Goroutines
//
// Close waits for all of them.
//
//   - receiveLoop moves live messages into the inboxes of the channels.
//   - workLoop (at most maxWorkers per stream, and none while idle) does one step for one
//     channel at a time. The worker of a channel owns its copy and does all of its I/O, and it
//     calls the callbacks and Config.OnChange without holding a lock.
//   - sweepLoop (one for the shared streams and one for the tenants') reclaims abandoned channels, relocates quiet ones and drops
//     floors if this node is the leader. It also logs the largest tenants and channels of a stream that is nearly full.
//
// # Limits
//
//	resource          limit                           when full
//	state of a        Store.maxStateBytes             error 413 for updates that add data
//	channel
//	stream            three quarters of MaxBytes      error 503 for updates that add data; Stats.RefusedStorage
//	disk              Config.IsPaused                 error 503 for updates that store data; Config.OnPaused
//	memory of copies  Limits.MemoryBytes, and half    error 503 for further channels and for updates that
//	                  of it per tenant                add data; Stats.RefusedMemory
//	waiting requests  Limits.WaitingBytes, and half   error 503, or 429 for a session; Stats.RefusedWaiting
//	                  of it per tenant;
//	                  maxSessionBytes per session
//	live messages     maxReceived;                    dropped and read from the stream; Stats.Dropped
//	                  memlimit.StateInbox
//
// Clients are refused at clientShare of the limits for the stream, the memory and the waiting
// requests.
package state
