// Package harness provides the fixtures for the end-to-end tests below tests: hawser
// processes, clusters, NATS servers, clients and publishers. It adapts package
// hawser/sim/testbed to package testing.
//
// # Main types
//
//   - Process is one run of a testbed.Node. The testbed starts, awaits, measures and stops it,
//     while the harness checks its log and exit code when the test ends. The binary is built
//     once per test run. It uses the race detector if the test binary does, except in load tests.
//   - Cluster is a group of nodes named n1, n2 and so on, behind a load balancer.
//     Each node has its own loopback address. By default, the nodes embed NATS with the settings
//     of hawser cluster init.
//   - DevCluster is one hawser dev process that runs three nodes.
//   - Machines is a three-node cluster in separate network namespaces, which can be
//     partitioned.
//   - Crowd is a group of SDK clients. Each is a Listener that tracks the
//     numbered messages from a Publisher in a Tally.
//   - Transcript checks that a saved position recovers all later publications.
//   - RawClient, PlainClient and Swarm adapt wsclient.Raw, which speaks the JSON protocol without
//     the SDK. A RawClient fails the test on an error, a PlainClient returns the error, and a Swarm
//     has thousands of connections. DialSocket opens a wsclient.Socket for any other protocol.
//   - Attendee is an SDK client that tracks the members of a channel. Firewall blocks a client's
//     WebSockets, and Collector receives the metrics and spans of nodes.
//   - Release is an earlier version built from the Git history. SDKApp is a program that
//     uses a released or the current SDK.
//
// # Goroutines
//
// A Process has a goroutine that waits for it to exit, and an SDKApp has the goroutines of
// exec.Cmd. A Swarm has a reader per connection. Test cleanup waits for all of these. A
// Publisher has one goroutine, which Stop waits for. Child processes are stopped when the
// test ends and, on Linux, when the test process is killed.
//
// # Restrictions
//
// The harness uses only loopback addresses and the subnets of its own namespaces. It avoids
// fixed ports. Production code must not import it.
package harness
