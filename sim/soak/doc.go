// Package soak runs clients of every protocol against a real cluster while it performs operations and
// injects faults. It belongs to simulator tier S3, and is built on package testbed.
//
// [Run] connects the clients, publishes numbered messages at a steady rate, and performs one action at
// a time. A ledger checks what each client receives. There are two sources of actions:
//
//   - A [Schedule] repeats four actions at fixed intervals, in order to measure the disconnect rate. Every
//     connection that ends is attributed to the action in progress. Such a run proxies no traffic.
//   - A [Combination] is a random set of features and a random list of steps, which a seed selects. Such a run
//     looks for faults that appear only where two features meet, and ends at the first violation. Its backends
//     use every entrance, and its traffic surges around each fault. [Suite] lists the seeds that the tests run.
//
// # Goroutines
//
// Each client, each channel's publisher, each node's probes and each health check of the load balancer run on
// their own goroutines. Run waits for all of them, and stops the nodes before it returns.
package soak
