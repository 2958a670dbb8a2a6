// Package membership manages a node's membership in its cluster. It bootstraps or joins the
// cluster and registers the node at every start. It then keeps the node's copy of the
// placement ring up to date. On shutdown, it leaves the cluster.
//
// # Terms
//
//   - Member: this node's cluster membership, from Open to Close.
//   - StartupStatus: whether the other nodes still consider this node a member. The node
//     checks this before it opens any port.
//   - Identity: the node's ID and incarnation, stored in its data directory.
//   - Seed: a node listed in cluster.join.
//   - Successor: a machine that joined under the ID of a removed node.
//   - Leader: the current Raft leader as seen by this node. All components of a node share
//     one Leader value.
//   - Pause: the time in which a node replaces its process and keeps its incarnation. The node
//     announces the pause in its record, so that it is not evicted.
//   - NATS check: a request that asks another node whether it can reach this node over
//     NATS.
//   - NATSGroup: the set of NATS servers embedded in the nodes. When a node is removed, its
//     server is expelled from the set.
//   - Core node: a node that runs one of those servers. Any other node is a client node.
//
// The functions in reachability.go probe the other nodes for a diagnosis, and those in relay.go avoid a broken link.
// The functions in releases.go keep a node out of a cluster whose release is too old.
// The functions in rules.go are pure, so the simulator can use them too.
//
// # Goroutines
//
// Open starts the HTTP server on the peer port, and Close waits for it to exit. The caller
// is responsible for running the following loops: Member.Enter, Member.FollowRing,
// Member.FollowRole, Member.SealJournal, Member.AwaitRemoval and NATSGroup.Run.
//
// The only queue is Member.behind, which has capacity 1. A request to fetch the ring is
// dropped if another request is already pending.
package membership
