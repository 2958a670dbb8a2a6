// Package history maintains and reads the JetStream streams that store the history of
// channels. It also maintains the streams of state channels, which package state reads
// and writes.
//
// # Terms
//
//   - A class defines how publications are handled on the channels that match a pattern.
//     Each class with history uses one shared stream, and one more stream for each registered
//     tenant that uses the class.
//   - A reservation is the byte limit that a tenant's stream currently has in NATS. It grows up
//     to the tenant's limit.
//   - An epoch is one lifetime of a stream. It ends when the stream is deleted, loses its
//     latest messages, or has missed publications because of a change of classes. Every
//     position includes the epoch, which the client protocol calls the incarnation.
//   - An absence is a period in which an earlier class took a channel from a stream. It changes
//     the epoch in the positions of only that channel.
//   - A stream check reads a stream's state from its leader. On hawser's leader node, it also
//     creates or updates the stream.
//   - A fetch reads all publications after a position. It is used to resume a client's
//     subscription or to repair a gap.
//   - A page is a part of a channel's history that a client has requested.
//   - A sweep is a single pass over a stream that serves the fetches of many channels.
//   - A purge marker is an empty message that ends a channel's earlier history. Clients
//     never receive it.
//   - A proof is the evidence that a result is free of gaps. Streams remove their oldest
//     messages first, so the usual proof is that the message at the position still exists.
//   - The index records the sequence numbers that each channel has had. It provides the proof
//     when the message at the position has been removed. Package index defines its contents.
//   - A table of ends has the position of each channel's last message in one replica. Package ends defines it.
//   - A digest lists the channels that have had a message in a range of a stream. It comes from a table of ends, or
//     else from the leader node's log. A cursor marks the end of one digest and the start of the next.
//   - A pace limits a node's reads of the stored messages of one stream.
//
// # Goroutines
//
// History.Run starts these goroutines, and History.Stop waits for them:
//
//   - readLoop reads streams, and owns the state of all reads.
//   - streamLoop (one per stream) runs the stream checks.
//   - indexLoop maintains the index on the leader node. It starts one goroutine per update and
//     review, and waits for them. nats.go runs the handlers of its three subscriptions.
//   - tableLoop (only with embedded NATS) starts a serveLoop for each replica on the node's own server, and
//     waits for them. Each serveLoop owns one table of ends.
//   - tenantLoop (only if the cluster has tenants) finds and deletes the streams of tenants on
//     the leader node, and announces their usage.
//
// The caller runs Retirer.Loop.
//
// The documentation of package fabric lists the queues and describes what happens when they
// are full.
package history
