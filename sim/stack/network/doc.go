// Package network is a TCP network in memory, for testing/synctest bubbles: on
// it the real Raft, NATS, HTTP, WebSocket and our own client run unmodified, in
// virtual time, and their links can be made slow, lossy, deaf or dead. Outside of
// a bubble it works as well, in real time.
//
// # Vocabulary
//
//   - Host: a machine, with a name and an IP. Process: one start of it.
//   - Link: what one direction between two hosts is like.
//   - Circuit: a TCP connection. Conn: one end of it. Stream: one direction.
//   - Segment: what one Write sends, or a part of it; it has a moment of arrival.
//   - Silent: a link or host through which nothing gets.
//
// # What may wait
//
// Virtual time passes while all goroutines of a bubble wait for something inside
// of it. One that waits for a sync.Mutex does not count. So when the holder of a
// mutex waits for time, and another goroutine wants the mutex, the bubble stands
// still for ever. Three rules keep the usual libraries from that:
//
//   - Write does not wait. A peer that never reads makes it fail at 16 MiB as if
//     its deadline had passed. gws, nats.go, crypto/tls, HTTP/2 and our client all
//     write with a lock held.
//   - Listener.SetBlocking and Conn.SetBlocking make Write wait for room behind
//     256 KiB, as a socket does. That is for programs whose only writer holds no
//     lock that others want: the edge is one, and finds its slow clients so.
//   - Host.SetPrompt makes connecting take no time, for servers whose clients
//     connect with a lock held: nats.go does.
//
// A dump of a bubble that stands still has a goroutine in state sync.Mutex.Lock. The
// holder of that mutex breaks the rule.
//
// # What follows Linux
//
//   - The errors of Read, Write and Close after a FIN, a reset, a deadline or unread data,
//     and their order (TestKernel).
//   - A cut is silence. Then comes the next retransmission, or ETIMEDOUT after 150 s
//     without data to send and 924 s with it.
//   - A reset that gets lost is not sent again: an end that does not send stays half open
//     (TestLateReset).
//   - A dial takes one round trip. SYNs are repeated after 1 s, 3 s, 7 s … up to 127 s.
//   - A machine without power is silent. After its restart it resets what peers send
//     (TestPowerOff).
//
// # What differs from real networks
//
//   - A paused process still computes: it reads and sends nothing, but its timers fire. So a
//     paused leader steps down by itself. In tier S3 it wakes up as leader.
//   - A crash resets all connections. A kernel sends a FIN where nothing was unread.
//   - There is no congestion window, delayed ACK or Nagle. Over a link that is cut one way,
//     the other way has no limit.
//
// # Goroutines
//
// None. A segment costs its reader one wake, by a timer of the reader.
//
// # Queues and their overflows
//
//	unread bytes, blocking            256 KiB   Write waits
//	unread bytes, others              16 MiB    Write fails with os.ErrDeadlineExceeded
//	connections not accepted          4096      the dial is not answered: Listener.SetBacklog
//
// # What it refuses to do
//
// It has no UDP, no names but those of its hosts, and no file descriptors: its
// connections have no SyscallConn. It decides about no fault, as sim/fault does that.
package network
