// Package embedded runs a nats-server inside a hawser node and manages its membership in
// the NATS cluster.
//
// # Terms
//
//   - [Server] is this node's nats-server. A held server does not start until the hawser
//     cluster has admitted the node.
//   - A standalone server cannot be joined. A sole server is clustered, but is the only member
//     of its JetStream cluster.
//   - [Servers] tracks the peer heartbeats of the embedded servers in the NATS cluster.
//   - A [Group] lists the servers that count toward the JetStream quorum, whether or not
//     they are running.
//   - The store is the directory that holds the JetStream data. It belongs to one process
//     and one mode, either standalone or clustered.
//   - The marker is a file in the store that reveals a power loss. The counts file reveals a restored
//     copy, and has the last count of each replica's messages.
//   - A verdict states whether a replica is a complete past state of its stream. A review gathers the
//     evidence for it, and the witness reports it. See "Trust" in ../history/DESIGN.md.
//
// # Cluster membership
//
// A node that is alone and has no routes starts a sole server, which others can join.
// Once a server has connected over a route, JetStream counts it toward the quorum. A new
// node's server therefore does not start until Admit is called. When a node is removed from
// the placement ring, the leader node calls RemoveServer to remove that node's server from
// JetStream. The same happens when a core node is demoted, which then calls RetireStore.
//
// # TLS
//
// With [TLS.RequireRoutes], nats-server itself encrypts the routes. In all other cases, TLS is
// provided by package gate, which listens on the configured port in place of nats-server.
//
// # Goroutines
//
// Watch starts these goroutines and adds them to the caller's WaitGroup:
//
//   - diskLoop stops JetStream while the disk is full or has failed, and restarts it after a suspension or
//     to repair a replica.
//   - syncLoop writes the changed files of the store to the disk.
//   - syncRequestLoop does the same for the streams whose writers wait for it.
//   - cacheLoop limits the memory of the blocks that the server has loaded, and of their lists of subjects.
//   - witnessLoop runs a replicaLoop for each replica, which reviews the replica and serves its reads.
//     It also runs announceLoop and forgetLoop, which deal with a power loss, and waits for all of them.
//   - companionLoop lets a sole server elect itself leader. It runs only in
//     clustered mode.
//
// The caller runs StorageLoop, which measures and compacts the streams' files, and ElectionLoop, which
// replaces the leaders on a failed server.
//
// Suspend starts a goroutine for each stream and Raft group, which diskLoop or Close waits for.
// nats-server also runs goroutines, which Close stops.
//
// # Handover
//
// When the node replaces its process, StepDown hands the server's leader roles to other servers.
// Export and Inherit carry the streams with memory storage of a standalone or sole server over
// to the new process.
//
// # Private parts of nats-server
//
// INTERNALS.md lists the unexported fields, files and log messages of nats-server that this package
// depends on, and the faults that it works around. Only package private can reach those fields, and Start
// refuses a version of nats-server that has not been reviewed.
//
// # Store safety
//
// Before JetStream starts, a private server rebuilds the indexes that nats-server would rebuild with a loss of
// retained messages. See reindex.go.
//
// A node that is alone converts its standalone store when it first starts in clustered mode.
// In all other cases, the server refuses to start if its store was written in the other mode or
// is in use by another process. Starting in either situation would cause streams to be lost.
package embedded
