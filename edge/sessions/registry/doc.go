// Package registry answers questions about sessions and channels of the whole
// cluster: of operators, by the admin endpoint, and of applications, by NATS.
//
// # Vocabulary
//
//   - Registry has the answers of this node, and collects those of all nodes.
//   - A topic is what nodes ask each other: a subject behind node.<id>, answered by
//     the node of that id. One that does not answer in time is named as such.
//   - A kicked session was ended by an operator or an application, and cannot be resumed.
//   - A blocked user cannot connect to any node until the block ends.
//   - A grant proves that an application subscribed a session to a channel. It is revoked
//     when the application ends the subscription.
//   - The access lists are the blocked users, the revoked subscriptions and the kicked
//     sessions. Every node holds all three in memory and on disk.
//   - A cutoff replaces the oldest revocations or kicks of a tenant when a list is full. It
//     rejects everything that they rejected, and other grants or tokens of the same age.
//   - A fence has the node that a session left end what it still has of it.
//
// # Goroutines
//
// Run has two: one answers other nodes, because a scan of all connections takes a while,
// and one compares the access lists with those of other nodes.
// What changes sessions has one for each question; the stop of Listen
// joins them. askAll has one for each node that it asks, and waits for them. A Fence has one for each question, which the node joins.
//
// # Queues and their overflows
//
//	inquiries    16                               further requests of other nodes get no response
//	changing     256                              the same
//	blocks       10,000 a tenant, 150,000 in all  a new block is rejected with error 429
//	revocations  50,000 a tenant, 200,000 in all  a cutoff replaces the oldest entries
//	kicks        the same                         the same
package registry
