// Package tcp provides the low-level socket operations for the engines: listener options,
// non-blocking writes, and reads that do not hold a buffer while they wait. It operates on
// raw bytes and is independent of WebSocket framing and connection limits.
//
// The fast paths require the underlying TCP socket. [Plain] finds that socket even if it is
// wrapped, as it is in a connection between nodes. TLS connections fall back to blocking
// reads and writes.
//
// # How a connection ended
//
// [ClassifyEnd] determines which side ended a connection and why. It runs once, just before
// the descriptor is closed. It examines the last I/O error and, on Linux, the kernel's
// TCP_INFO. It does not require any privileges or add overhead while the connection is
// open.
//
// The I/O error alone does not identify the cause. A read returns ETIMEDOUT both for
// unacknowledged data and for unanswered keepalive probes. In addition, WebSocket pings
// usually detect a dead client long before TCP times out. In that case there is no error,
// and only TCP_INFO shows whether the client's host acknowledged the ping.
package tcp
