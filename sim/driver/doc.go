// Package driver runs a cluster of real nodes for simulator tiers S1 and S3. It injects
// faults, performs admin operations and monitors the nodes. Each tier supplies the
// machines, the network and NATS.
//
// # Terms
//
//   - A Machine is a real or simulated host with a disk.
//   - A Node is a cluster member. It persists across restarts.
//   - A Process is a single run of a node.
//   - A Verb implements one verb of the scenario language.
//   - The balancer sends clients to nodes that are ready.
//
// # Goroutines
//
//   - Play injects faults on the caller's goroutine. See package fault.
//   - A single healthLoop polls the readiness and metrics of all nodes.
//   - For each process, three goroutines run ringLoop, leaderLoop and awaitExit.
//
// Close stops the loops and the processes, and waits for all of these goroutines.
//
// The driver records events but does not check them. It observes nodes only from the
// outside, using the admin endpoint, metrics, NATS and any warnings or panics in the log.
package driver
