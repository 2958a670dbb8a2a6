// Package transport serves the clients' sockets of a node: it accepts them, refuses some,
// does the WebSocket handshake, and moves bytes between sockets and the actors.
// DESIGN.md has the reasons.
//
// # Vocabulary
//
//   - Socket: one TCP connection, from accept on. Connection (actors.Conn): what it
//     becomes with the 101 response.
//   - Admission: the limits that are checked before a socket costs anything, and the
//     checks of its request. Refusal: one reason, with its HTTP status, its metric label,
//     and the close code for pages. Both are of edge/transport/admission.
//   - Engine: reads and writes sockets. There are two, with the same tests: poll
//     (Linux, plain TCP) and goroutine (TLS in this process, other systems).
//   - Home: the node that serves a session. Entry: the node that the client connected
//     to. Placer: names the home.
//   - Peek: reading a connection's first message to find its home.
//   - Relay: carrying a client's bytes between entry and home. Tunnel: its end at the
//     entry. Guest: its end at home. Trunk: a connection between two nodes that many
//     relays share, each with a line.
//   - Conn: what an engine calls for one connection: the actor, or in the conformance
//     tests an echo. edge/transport/message reads the client's frames for it.
//
// # Packages below it
//
// Each does one job for the engines, which are here with what they share (core).
//
//   - admission: whether a socket becomes a connection, and what a refused client gets.
//   - tcp: options, reads and writes of client sockets. tcpend: how they ended, and
//     tcpend/probe: what broke them.
//   - frame, message: the client's bytes as messages, and messages as frames.
//   - eventstream: clients without WebSocket.
//   - relay, trunk: the connections between nodes on which clients are relayed.
//
// # What owns a socket
//
// In the goroutine engine, readLoop owns the socket. A writeLoop exists only while the
// socket is full, or for each burst where writes block (TLS). The one that ends last
// closes the descriptor and calls Conn.SocketEnded.
//
// In the poll engine, pollLoop owns the pollSocket. Other goroutines may call only its
// methods of actors.Transport. end first calls Conn.SocketEnded, after which no goroutine
// writes, and then closes the descriptor. The socket of a relayed client is also written
// to by the goroutine that reads the trunk, under pollTunnel.mu.
//
// # Goroutines
//
// Server.Close joins all but those of its callers.
//
//   - goroutineEngine.Serve, pollEngine.Serve: the caller's; accepts.
//   - Server.ServeRelay: the caller's; accepts what other nodes relay.
//   - shake: one per handshake, at most HeaderTimeout long.
//   - readLoop, writeLoop: see above.
//   - pollLoop.run: one per CPU.
//   - webServer: that of net/http, for the demo page and /v1/place.
//   - lookAway: one per client that waits for a connection to its home, at most
//     RelayTimeout long.
//   - those of edge/transport/internal/relay and edge/transport/internal/trunk: per trunk.
//   - carry: one per relay of the goroutine engine while it is opened, then
//     lineTunnel.run, and its write while there is something for the client.
//   - tunnel.run and its pump: two per relay with a connection of its own.
//   - relayHome.ask: one per connection that another node opens, at most HeaderTimeout
//     long, or for the life of a trunk.
//
// # Limits and their overflows
//
// deploy/manual/reference/configuration.md has the limits that are configuration keys. Beside them, and those of
// edge/transport/admission and edge/transport/message:
//
//	waiting for the first message        PeekTimeout          the client is served here
//	opening a relay                      RelayTimeout         the client is served here
//	bytes under way to a relayed client  64 KiB               they wait in the home's outbox
//	frames waiting for a trunk           256 KiB, 64 KiB a client  the same; at the entry, TCP pushes back
//	time a relayed client takes no byte  RelayStall           TCP is closed
//	question to /v1/place                16 KiB, session id 128 bytes  400
//	frames waiting for the actor         64                   the reader waits; TCP pushes back
//	bytes read after the last answer     1 MiB                TCP is closed
//
// # Invariants
//
//   - Each byte of a connection passes a message.Reader, in both engines.
//   - No client blocks this package: reads have a deadline until the handshake is done,
//     and writes do not block or have a goroutine of their own.
//   - A peek consumes nothing: the home gets every byte.
//   - A relayed client is never relayed again.
//   - Each socket that admission lets in leaves it once. Each Conn gets one SocketEnded, as
//     its last call.
//
// # What it refuses to do
//
// It knows no channel, no token's meaning, no NATS and no ring: a Placer names the home,
// and a Relay connects to it. It has no queue for clients: what waits for one is in its
// outbox.Outbox, which is bounded.
package transport
