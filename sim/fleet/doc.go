// Package fleet implements simulator tier S2, a statistical model of a cluster with
// millions of connections over several days. It estimates how often connections close, why
// they close, and how long clients take to reconnect. Use it to compare policies before
// applying them in production. Its results are computed from assumptions, not measured.
//
// The model tracks only the number of connections and advances in steps of one second. It
// makes decisions with production code. The ring, placement and rebalance plans come from
// cluster/ring, the failure detector from cluster/health, and the drain rates from
// cluster/home. Retry slots come from admission control. [Costs] and [Population] contain
// the model's assumptions and document where they come from.
//
// # Terms
//
//   - A cohort is a group of disconnected clients that take the same action at the same
//     time.
//   - The entry node is the node that the load balancer chooses. The home node is the node
//     that the ring assigns to a session.
//   - A move transfers a session to another node without a disconnect.
//   - A storm is a mass reconnect with a single cause.
//   - A connection is carried if it stays open through an in-place upgrade.
//   - The disconnect rate is defined in deploy/manual/operate/monitoring.md. It counts the
//     causes in the [Fabric] group. Reports give the mean of the five-minute rates.
//   - Detection time is the time from a failure until the client detects it.
//   - Reconnect time is the time from detection until the session has resumed.
//   - Attempt time is the duration of the final, successful connection attempt. It is a
//     multiple of the assumed round-trip time, so it is included only in the JSON report.
//
// # Accuracy
//
// Each component has its own random number generator. Counts with a mean above 30 are drawn
// from a normal approximation, and smaller counts are drawn from the exact distribution.
// The tests in closed_form_test.go compare the model with analytic results for user
// sessions (M/G/∞), crashes, deploys, detection times, storms and CPU queuing (D/D/c).
//
// While clients do not compete for capacity, the model computes their ordinary churn in
// batches of up to one minute (see batch.go). Faults and deploys are never batched.
//
// After each step, [Run] verifies that the connection counts satisfy opened = closed +
// online. It panics if they do not. A seed produces identical results only on the same
// architecture, because Go may fuse floating-point operations on some architectures.
//
// # Simplifications
//
//   - Sockets, kernels, file descriptors, memory and publications are not modeled.
//   - Load balancers never route to a dead node. There are no partial partitions, and
//     voters always agree.
//   - The first nodes are the core nodes, and each serves a fixed share of the other nodes.
//     Only their crashes affect those nodes. Their clients stay connected, although a real node
//     closes Pusher and Centrifugo clients if it cannot fetch what they have missed.
//   - Overload, evacuation and reads of stored history are not modeled.
//   - Leader elections are not modeled. In a real cluster, losing the leader delays an
//     eviction by 0.9 to 1.8 s.
//   - In a drain, a client that does not move is disconnected immediately instead of after
//     cluster.move_within.
//   - Clients that cannot move or be carried are shares of each kind, not separate counts.
//     They reconnect and are placed like SDK clients.
//   - The pause of an in-place upgrade is not modeled, because it closes no connection.
//   - A client stays on its entry node unless that node is full. The random choice in
//     home.Entry is not modeled.
//   - A session that has moved does not return to its owner in the ring when it next
//     reconnects.
//
// # Limits
//
// [Config.Validate] accepts at most 10^9 connections, 2000 nodes, 366 days and 4 client
// kinds. The peak load must not exceed 99% of the nodes' connection limit or accept rate.
//
// The clients in a mass disconnect are split into at most 64 cohorts. They are not split at
// all once 2^20 cohorts are waiting. The model tracks the first 10,000 storms individually
// and reports the largest 50. Later storms are included only in the totals.
//
// Run does not start any goroutines, and its result depends only on its Config.
// [Config.Expect] estimates the CPU time of a run.
package fleet
