// Package tcp provides the low-level socket operations of the engines: listener options,
// reads that hold no buffer while they wait, and non-blocking writes. It works on bytes,
// and has no concept of WebSocket frames or connection limits.
//
// The fast paths need the underlying TCP socket, which [Plain] can find even if it is
// wrapped, for example in a connection between nodes. TLS connections fall back to blocking
// reads and writes.
//
// # How a connection ended
//
// [ClassifyEnd] determines which side ended a connection and why. It runs once, just before
// the descriptor is closed. It examines the last I/O error and, on Linux, the kernel's
// TCP_INFO. It requires no privileges and costs nothing while the connection is open.
//
// The error alone is not enough. A read returns ETIMEDOUT both for unacknowledged data and
// for unanswered keepalive probes. In addition, WebSocket pings usually detect a dead
// client long before TCP times out. In that case there is no error, and only TCP_INFO shows
// whether the client's host acknowledged the ping.
package tcp
