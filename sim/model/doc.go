// Package model implements simulator tier S0, which runs hawser's production logic on one
// goroutine in virtual time. The seed determines the order of execution, so the same seed
// produces identical events with an unmodified Go toolchain.
//
// # Structure
//
// A world holds one cluster with its clients and publishing applications. Package fault
// injects faults into it. The event loop runs units of work, called turns, in time order. A
// turn can be a message arrival, a timer or an actor activation. The seed determines the
// order of simultaneous turns.
//
// Each turn belongs to the lifetime of a process or connection. The loop discards the turn
// if that lifetime has ended, and delays it while the process is paused.
//
// A member is a simulated node. The bus stands in for NATS, raftGroup for Raft, and
// balancer for the load balancer. A netPath is one direction between two hosts, and a pipe
// is one direction of a TCP connection.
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
// The model reimplements cluster/detector and the subscription handling of edge/client.
// ../DESIGN.md lists the model's assumptions.
//
// # Concurrency
//
// [Run] executes on the caller's goroutine, and several runs may proceed in parallel. A run
// does not read the clock or any files. Long operations do not overlap: a step that is due
// during a deploy starts when the deploy finishes.
//
// # Limits
//
//   - An application stops publishing while it has 64 publications queued.
//   - Once a client has bufferBytes of unread data, further frames wait in its outbox,
//     which has its own limit.
//   - After maxUndispatched publications, the shards run before the next publication is
//     delivered.
package model
