// Package outbox implements the queue of outgoing frames for one socket. It enforces a size
// limit, drops publications for slow clients if the channel's policy allows it, and writes
// frames in batches. An Outbox is safe for concurrent use and does not start any
// goroutines.
package outbox
