// Package fleet models a cluster of millions of connections over days, in
// virtual time and from a seed: how often connections close and why, how long
// clients are away, and what a policy changes about that before it is tried on
// people. All of its results are modelled: see Report.
//
// Connections are counts. What decides about them is production code: the
// commands and the ring of cluster/ring, its placement, bounded load and
// rebalance plans, the Detector of cluster/health with its jitter rule, gate
// and budget, the drain rates of cluster/home, the slots of edge/transport/pace, and the
// token bucket of the edge. What those take as given (how long a handshake takes, how often a
// phone changes its network) is in Costs and Population, with sources.
//
// # Vocabulary
//
//   - Step: one second of virtual time.
//   - Kind: a sort of client, with its path, habits and hazards. Population: the mix.
//   - Cause: why a connection closed; each has a Group that answers for it.
//   - Cohort: clients that are away and do the same next at the same moment.
//   - Entry: the node that a balancer gives a client. Home: the one that the
//     ring gives its session.
//   - Move: a session that changes its node make-before-break. It closes nothing.
//   - Storm: many clients coming back for one reason.
//   - Disconnect rate: closes ÷ (mean online × 5-minute windows).
//   - Reconnect: from when a client knows that it is cut off until it has
//     resumed. Detection: from the cut until it knows. Attempt: the part of
//     Reconnect from the last dial on, without the waits before it. It is a
//     multiple of the assumed round trip, so only the JSON report has it.
//   - Study: runs with many seeds, and the interval of their mean.
//
// # How exact it is
//
// Each purpose has its own stream of random numbers. Counts above 30 are drawn from the
// normal distribution with the right mean and variance, smaller ones exactly.
// closed_form_test.go compares the model with M/G/∞ for users, 1/MTBF for crashes, uniform
// detection, (N/n − burst)/rate for a storm and D/D/c for the CPU.
//
// # What it leaves out
//
//   - Kernels, descriptors, memory and publications.
//   - Balancers that lead to dead nodes, partial partitions, and voters that disagree.
//   - Elections: a lost leader delays an eviction by 0.9 to 1.8 s.
//   - cluster.move_within: a client that misses a move is closed at once.
//   - The lots that home.Entry draws: a client is served by the node that it reaches, unless
//     that is full.
//   - The way back of a moved session: in a cluster the ring's owner gets it at the client's
//     next reconnect.
//
// # Limits
//
//	connections         10^9, and 99 % of what the nodes take   Config.Validate refuses more
//	new connections     99 % of what edge.accept_rate lets in   the same
//	nodes, days, kinds  2000, 366, 4                            the same
//	cohorts of one cut  64                                      the moments inside one are alike
//	waiting cohorts     2^20                                    later ones are not cut up
//	storms              10,000, the report has the largest 50   later ones are in the sums only
//
// # Goroutines
//
// None. Run is a function of its Config. Config.Expect says how long it takes: about an
// hour for a week of 1000 nodes.
//
// # What it refuses to do
//
// It never invents a connection: at the end of each step, opened must be
// closed plus online, node by node, or Run panics. It knows no sockets, no
// kernels and no bytes; for those there are the other tiers. And it is exact for a
// seed on one architecture only, as Go may fuse floating-point operations on
// some.
package fleet
