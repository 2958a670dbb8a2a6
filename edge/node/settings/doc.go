// Package settings holds a node's configuration, and keeps its shared part equal to the version that
// the cluster has stored.
//
// [Store] holds the configuration that is in effect. [Service] follows the stored versions, and
// implements the admin operations. The leader makes a change in three steps:
//
//  1. Every running node validates the proposed version against its own keys, and stages it.
//  2. The leader commits the version to Raft. Package feed copies it to each node, which applies it
//     in the same way as a reload.
//  3. The leader waits until every running node reports that the version is in effect.
//
// A node that starts may have missed a change, such as the removal of a key. It therefore serves nobody
// until it has seen a ring that contains its own registration, and has applied that ring's version.
// Without a quorum, it can instead take the version of a node that is serving. This does not apply to
// clusters that have never stored settings.
// A node refuses a version with a key that it does not know, because the key could be a restriction.
//
// # Goroutines
//
// [Service.Run] applies versions and validates proposals, one at a time. Requests to other nodes run
// on the goroutine of the admin request, which waits for them.
package settings
