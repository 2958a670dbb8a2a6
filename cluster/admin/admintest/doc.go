// Package admintest provides an in-memory cluster for testing the admin API, its client and
// the console. It implements the interfaces of package admin with the real rules of
// cluster/ring, but without Raft, NATS or sockets.
//
// A [Cluster] holds the shared state, the leader and the session count of each node. A
// [Member] represents one node and provides the dependencies for its admin server.
// [Cluster.Tick] simulates one second of drains and rebalances.
//
// The package does not run a consensus protocol, so every node sees a command immediately.
// Raft behavior is tested in cluster/placement.
//
// The package does not start any goroutines. A Cluster is safe for concurrent use.
package admintest
