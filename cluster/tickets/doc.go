// Package tickets manages the TLS session ticket keys of a cluster. All nodes share these
// keys, so a client can resume its TLS session on any node.
//
// # Terms
//
//   - Ticket: an encrypted token that lets a client resume a TLS session (RFC 8446 §4.6.1).
//   - Sealing key: the key that encrypts new tickets. All other keys only decrypt tickets.
//   - Wrapped key: a ticket key encrypted with a key derived from auth.resume_secret. The
//     Raft log, snapshots, backups and ring updates contain only wrapped keys.
//   - Generation: a counter that increases whenever the set of keys changes. Each node
//     reports its current generation in its heartbeats.
//
// # Rotation
//
// The leader generates the next key and distributes it for decryption only. That key
// becomes the sealing key once every running node has it, or after FollowWait at the
// latest. The previous key continues to decrypt tickets for the duration given by Keep. As
// a result, every node can decrypt the tickets of every other node.
//
// A revocation replaces all keys with one new key, which invalidates all existing tickets.
// A node that does not receive updates continues to use its current keys and never waits
// for other nodes.
//
// At most ring.MaxTicketKeys keys are retained. If there are more, the oldest key is
// discarded. Clients with tickets from that key must then do a full handshake.
//
// # Concurrency
//
// The package does not start any goroutines. Keeper.Run runs on the caller's goroutine, and
// the other methods may be called from any goroutine.
package tickets
