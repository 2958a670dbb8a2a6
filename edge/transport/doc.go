// Package transport serves a node's client connections. It accepts sockets, applies the
// connection limits, performs the WebSocket handshake, and moves bytes between the sockets and
// their actors. [Server] is the entry point. DESIGN.md explains the design decisions.
//
// # Terms
//
//   - A socket is an accepted TCP connection. After the WebSocket handshake, it is attached to a
//     connection actor (actors.Conn).
//   - An [Engine] performs the I/O of sockets. The poll engine serves WebSockets and event streams
//     over plain TCP and TLS on Linux. The goroutine engine serves all other connections and
//     operating systems. Both pass the same tests.
//   - A handover moves a TLS connection from crypto/tls to the poll engine.
//   - To carry a socket is to keep it open while the process replaces its binary. See [Carrier].
//   - A session's home node is the node that the placement ring assigns to it. A [Placer] looks
//     up that node. The entry node is the node that accepted the client's socket.
//   - To peek is to read a connection's first message, without consuming it, in order to find the
//     home node.
//   - To relay is to forward a client's bytes between the entry node and the home node.
//
// # Subpackages
//
//   - admission enforces the limits, validates requests and builds refusals.
//   - turnstile lets new clients wait until the node has served the earlier ones.
//   - message converts between bytes and messages.
//   - tcp provides socket options and non-blocking I/O, and determines how a connection ended.
//   - tlsrecord encrypts and decrypts TLS records after a handover.
//   - handover replaces the binary of the process during an in-place upgrade.
//   - ebpf uses kernel tracing to find out why a connection failed.
//   - sse serves clients over HTTP event streams.
//   - internal/h2 and internal/h3 serve WebSockets over HTTP/2 and HTTP/3.
//   - internal/relay implements both ends of a relay.
//
// # Socket ownership
//
// In the goroutine engine, readLoop owns the socket. A writeLoop runs only while the socket's
// send buffer is full. On a TLS connection, it runs for each burst of writes. Whichever of the two
// goroutines exits last closes the descriptor and calls Conn.SocketEnded.
//
// In the poll engine, a pollLoop owns each pollSocket. Other goroutines may call only the
// socket's ports.Transport methods. When the socket ends, the loop calls Conn.SocketEnded to
// stop all writes before it closes the descriptor. For a relayed client, the goroutine that reads
// from the home node also writes to the socket. That goroutine holds pollTunnel.mu while it writes.
//
// A TLS socket belongs to its handshake goroutine until the handover. The loop receives a
// duplicate of the descriptor, and the handshake goroutine closes the original.
//
// # Goroutines
//
// Serve, ServeRelay and ServeHTTP3 run on their callers' goroutines. [Server.Close] waits for
// the following goroutines, and for those of the subpackages:
//
//   - The poll engine runs one pollLoop per CPU. It also starts a temporary goroutine for each
//     client that has to wait for a new connection to its home node. With TLS, it runs a
//     goroutine engine for the handshakes, and one goroutine that sweeps the cipher cache.
//   - The goroutine engine runs one goroutine for each handshake or relay request. For each
//     connection, it runs a readLoop and occasionally a writeLoop.
//   - Each engine runs a net/http server for requests that are not WebSocket handshakes.
//
// # Limits
//
// The configurable limits are described in deploy/manual/reference/configuration.md. The
// subpackages document their own limits.
//
//	resource                           limit         when the limit is reached
//	time until the first message       PeekTimeout   the client is served locally
//	time to open a relay               RelayTimeout  the client is served locally
//	time a relayed client may stall    RelayStall    the socket is closed
//	body of a /v1/place request        16 KiB        status 400
//	session ID in a /v1/place request  128 bytes     status 400
//	frames waiting for the actor       64            reading pauses and TCP applies backpressure
//	bytes read after a final response  1 MiB         the socket is closed
//	TLS handshakes computing at once   CPUs / 2      the handshake waits
//	time until a client's turn         HeaderTimeout status 503, or a TLS socket is closed
//	cached TLS ciphers                 262,144       a cipher is expanded for each read or write
//
// # Invariants
//
//   - In both engines, every byte of a WebSocket passes through a message.Reader.
//   - A client cannot block an engine. Reads have a deadline until the handshake completes, and
//     writes are either non-blocking or run on their own goroutine.
//   - Peeking does not consume input, so the home node receives every byte.
//   - A relayed client is never relayed a second time.
//   - Each admitted socket frees its admission slot exactly once.
//   - SocketEnded is called exactly once for each Conn, and is the last call.
//
// # Scope
//
// This package does not interpret channels or tokens, and does not depend on NATS or the
// placement ring. Outgoing messages are queued in each connection's bounded outbox.Outbox.
package transport
