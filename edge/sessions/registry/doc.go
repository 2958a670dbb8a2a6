// Package registry queries and changes sessions and channels across the whole cluster.
// Operators use it through the admin API, and backends use it through the backend API and
// NATS.
//
// There is no central index. Each node tracks only its own sessions, so a [Registry] sends
// a request to every node and merges the responses. Nodes that do not respond in time are
// listed in the result.
//
// Requests between nodes use the NATS subject node.<id> followed by a topic, such as
// ".sessions". The registry also transports requests on behalf of package access, which
// stores blocked users, revoked grants and kicked sessions. A third node forwards the requests between the
// ends of a broken link.
//
// # Absent nodes
//
// A change fails if a member of the ring does not respond. It succeeds without a node that is marked as down, unless
// that node's peer heartbeats arrive. Such a node may still have its connections, so every change that takes access away
// leaves an entry in the access lists. Package absence makes the node fetch them before it delivers anything.
// A purge waits for the same nodes, but leaves no entry, because a node that returns drops all its caches.
//
// # Goroutines
//
// Registry.Run handles read-only requests from other nodes one at a time, because scanning
// all connections is slow. Each request that changes sessions or access lists runs in its
// own goroutine, and the stop function returned by Listen waits for those goroutines.
// requestAll starts one goroutine for each node and waits for all of them.
//
// # Limits
//
//	read-only requests in the queue  16   further requests are dropped without a response
//	concurrent changes               256  further requests are dropped without a response
package registry
