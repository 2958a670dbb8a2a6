// Package proxy forwards TCP connections between named endpoints, and can delay, throttle and cut them.
//
// A [Network] owns all proxy ports. A stream is one proxied connection, and a way is one direction of a
// stream. A [Toxic] describes the impairments of one direction.
//
// A cut link delays all data and connection closes until it is restored. If a process dials a proxy
// port across a cut link, the kernel accepts the connection but no data flows.
//
// # Goroutines
//
// There is one acceptLoop per port. Each stream has a run goroutine, plus a reader and a writer per
// direction. Network.Close waits for all of them.
//
// # Queues
//
// Each direction of a stream buffers 32 chunks of up to 16 KiB. When the buffer is full, the sender
// blocks, as it would on a full TCP window.
package proxy
