// Package overload tests that a cluster which lacks CPU time only becomes slow: it keeps its history and its
// established clients, and it recovers when the cause has ended. The tests use real nodes with TLS and default
// timeouts, and thousands of Go SDK clients. The tests need Linux, run one at a time, and take about a minute each.
//
// Each test measures what its nodes need on this machine, and derives their CPU budgets from that. A child process
// enforces the budgets by stopping and continuing the nodes, which needs neither root nor a cgroup.
package overload
