// Package model implements simulator tier S0, which runs hawser's production logic on one
// goroutine in virtual time. The seed determines the order of execution, so the same seed
// produces identical events, even with an unmodified Go toolchain.
//
// # Structure
//
// The world type contains one cluster, its clients and the applications that publish to it.
// Package fault injects faults into the world. The event loop runs units of work, called
// turns, in chronological order. A turn can be a message arrival, a timer or an actor
// activation. The seed determines the order of simultaneous turns.
//
// Each turn belongs to a process or a connection. If its owner has ended, the turn is
// discarded. If the process is paused, the turn is delayed.
//
// The member type is a simulated node. The bus type simulates NATS, raftGroup simulates
// Raft, and balancer simulates the load balancer. A netPath is one direction of the network
// between two hosts, and a pipe is one direction of a TCP connection.
//
// # Production code in the model
//
// The model runs these components unmodified:
//
//   - actors.System, with shards scheduled through actors.Deps.Dispatch
//   - cluster/fabric's subscriptions, gap repair, history reads and acknowledgments, driven
//     through fabric.Manual
//   - cluster/ring, cluster/home and cluster/health
//   - the reconnect state machine in edge/client/machine
//   - the node configuration
//
// The model reimplements cluster/detector and the subscription handling of edge/client. The
// model's assumptions are listed in ../DESIGN.md.
//
// # Concurrency
//
// [Run] executes on the caller's goroutine, and several runs may proceed in parallel. A run
// does not read the clock or any files. Long operations do not overlap. For example, a step
// that is due during a deploy starts when the deploy finishes.
//
// # Limits
//
//   - An application stops publishing while it has 64 publications queued.
//   - Once a client's unread data reaches bufferBytes, further frames wait in the
//     connection's outbox, which has its own size limit.
//   - After maxUndispatched publications have been delivered, the shards run before the
//     next publication is delivered.
package model
