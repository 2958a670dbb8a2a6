// Package testbed runs clusters of real hawser processes on the local machine. The chaos tests, the
// soak tests, the benchmarks and the end-to-end tests all use it.
//
// # Terms
//
//   - A [Process] is a child process. On Linux, it never outlives its parent.
//   - A [Node] runs successive processes on the same addresses and the same data. A node that runs
//     only once can instead choose its own ports; see [AnyPorts].
//   - A [Cluster] is a group of nodes that form one hawser cluster. Its nodes are configured either
//     with files or, by [Cluster.SetUp], with "hawser cluster init" and "hawser cluster join".
//   - A [NATSServer] is an external NATS server, which can be killed without killing a node.
//   - A [Balancer] is a load balancer inside the calling process.
//   - A [Disk] is a small file system that can be filled.
//
// # Subpackages
//
//   - postgres runs a PostgreSQL server.
//   - proxy impairs and cuts the links between processes.
//   - subscriber provides a client for every protocol.
//   - wsclient provides WebSocket clients that a test drives one message at a time.
//   - ledger compares what the clients received with what the cluster confirmed.
//
// # Goroutines
//
// Each Process has one goroutine that waits for its exit, plus the goroutines of exec.Cmd that copy
// its output. They have ended when Process.Exited is closed.
//
// The package listens only on loopback addresses and needs no privileges.
package testbed
