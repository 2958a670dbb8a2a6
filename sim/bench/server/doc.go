// Package server starts the servers that bench measures, ends them, and reads what
// they use: CPU and memory, from /metrics or /proc.
//
// A Process has three goroutines, two of them reading its output; Stop joins them. A
// Server can be started again, and keeps its addresses and its data.
package server
