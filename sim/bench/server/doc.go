// Package server starts and stops the servers that `hawser bench` measures. It reads their
// CPU and memory usage from /metrics or /proc.
//
// A Process runs three goroutines: two read its output and one waits for it to exit. Stop
// waits for all three. A Server can be restarted with the same addresses and data.
package server
