// Package fleet implements simulator tier S2, a statistical model of a cluster with
// millions of connections over several days. It estimates how often connections close, why
// they close, and how long clients take to reconnect. Use it to compare policies before
// applying them in production. Its results are computed from assumptions, not measured.
//
// The model represents connections as counts and advances in steps of one second. It makes
// decisions with production code: the ring, placement and rebalance plans of cluster/ring,
// the failure detector of cluster/health, the drain rates of cluster/home, and the retry
// slots of admission control. [Costs] and [Population] hold the assumed inputs and document
// their sources.
//
// # Terms
//
//   - A cohort is a group of disconnected clients that take the same action at the same
//     time.
//   - The entry node is the node that the load balancer chooses. The home node is the node
//     that the ring assigns to a session.
//   - A move transfers a session to another node without a disconnect.
//   - A storm is a mass reconnect with a single cause.
//   - The disconnect rate is the number of closes per connected client per five minutes.
//   - Detection time runs from a failure until the client notices it.
//   - Reconnect time runs from detection until the session has resumed.
//   - Attempt time is the part of the reconnect time that starts with the last dial. It is
//     a multiple of the assumed round-trip time, so only the JSON report includes it.
//
// # Accuracy
//
// Each component has its own random number generator. Counts with a mean above 30 are drawn
// from a normal approximation, and smaller counts from the exact distribution. The tests in
// closed_form_test.go compare the model with analytic results for user sessions (M/G/∞),
// crashes, detection times, storms and CPU queuing (D/D/c).
//
// After each step, [Run] verifies that the connection counts satisfy opened = closed +
// online, and panics if they do not. A seed gives identical results only on the same
// architecture, because Go may fuse floating-point operations on some architectures.
//
// # Simplifications
//
//   - Sockets, kernels, file descriptors, memory and publications are not modeled.
//   - Load balancers never route to a dead node. There are no partial partitions, and
//     voters always agree.
//   - There are no elections. In a real cluster, losing the leader delays an eviction by
//     0.9 to 1.8 s.
//   - A client that fails to complete a move is disconnected immediately instead of after
//     cluster.move_within.
//   - The entry node serves a client unless it is full. The random choice in home.Entry is
//     not modeled.
//   - A session that has moved does not return to its ring owner at the next reconnect.
//
// # Limits
//
// [Config.Validate] accepts at most 10^9 connections, 2000 nodes, 366 days and 4 client
// kinds. The peak load must not exceed 99% of the nodes' connection limit or accept rate.
//
// A mass disconnect is split into at most 64 cohorts. It is not split at all once 2^20
// cohorts are waiting. The model tracks 10,000 storms individually and reports the largest
// 50. Later storms count only toward the totals.
//
// Run starts no goroutines and depends only on its Config. [Config.Expect] estimates its
// CPU time, which is about an hour for a simulated week with 1000 nodes.
package fleet
