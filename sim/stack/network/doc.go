// Package network simulates a TCP network in memory, for use in testing/synctest bubbles.
// Raft, NATS, HTTP, WebSocket and the hawser client run on it unmodified in virtual time,
// over links that can be slow, lossy or cut. It also works in real time outside a bubble.
//
// # Terms
//
//   - A Host is a machine with a name and an IP address. A Process is one run of a program
//     on a host.
//   - A Link describes one direction between two hosts.
//   - A circuit is a TCP connection. A Conn is one end of it, and a stream is one
//     direction.
//   - A segment is all or part of one Write. It has a scheduled arrival time.
//   - A link or host is silent if no traffic gets through it.
//
// # Blocking and virtual time
//
// Virtual time advances only when every goroutine in the bubble is durably blocked, and a
// goroutine that waits for a sync.Mutex is not durably blocked. If one goroutine holds a
// mutex while it waits for time to pass, and another tries to lock that mutex, the bubble
// hangs. The package avoids this in three ways:
//
//   - By default, Write never blocks. If the peer leaves 16 MiB unread, Write fails with a
//     deadline error. gws, nats.go, crypto/tls, HTTP/2 and the hawser client all hold a
//     lock while they write.
//   - Listener.SetBlocking and Conn.SetBlocking make Write block at 256 KiB, like a real
//     socket. Use them only if the writer holds no contended lock. The hawser transport
//     meets this condition and relies on blocking writes to detect slow clients.
//   - Host.SetPrompt makes connecting instantaneous, for clients such as nats.go that hold
//     a lock while they connect.
//
// To debug a hang, look in the goroutine dump for the state sync.Mutex.Lock. The holder of
// that mutex is the cause.
//
// # Behavior that matches Linux
//
//   - Read, Write and Close return the same errors in the same order after a FIN, a reset,
//     a deadline or unread data (TestKernel).
//   - A cut link drops traffic silently. Once the link is restored, a connection resumes at
//     the next retransmission. If the link stays cut, the connection fails with ETIMEDOUT.
//     The timeout is 150 s for an idle connection and 924 s for one with unacknowledged
//     data.
//   - A lost reset is not retransmitted, so an idle peer stays half-open (TestLateReset).
//   - A dial takes one round trip. SYNs are retransmitted after 1 s, 3 s, 7 s and so on,
//     for up to 127 s.
//   - A powered-off machine is silent. After it restarts, it responds to old connections
//     with resets (TestPowerOff).
//
// # Differences from real networks
//
//   - A paused process cannot read or send, but its timers still fire. A paused leader
//     therefore steps down, whereas in tier S3 it is still the leader when it resumes.
//   - A crash resets all connections. A real kernel sends a FIN if there is no unread data.
//   - There is no congestion window, delayed ACK or Nagle algorithm. If one direction of a
//     link is cut, the other is unaffected.
//   - There is no UDP, and only the names of simulated hosts resolve. Connections have no
//     file descriptors and do not implement SyscallConn.
//
// # Goroutines and queues
//
// The package does not start any goroutines. Each segment wakes its reader once, through
// the reader's timer.
//
//	queue                       limit    when full
//	unread bytes, blocking      256 KiB  Write blocks
//	unread bytes, non-blocking  16 MiB   Write fails with os.ErrDeadlineExceeded
//	accept backlog              4096     the dial gets no response; see Listener.SetBacklog
//
// The package provides the means to inject faults. Package sim/fault schedules them.
package network
