// Package relay forwards a client's bytes between the node that accepted its socket and
// the node that owns its session.
//
// # Terms
//
//   - The entry node accepted the client's socket. [Entry] implements its side.
//   - The home node runs the client's session. [Home] implements its side.
//   - A tunnel is a relayed client as seen by the entry node. A guest is the same client
//     as seen by the home node.
//   - A [Trunk] is a connection between two nodes that carries many clients. Each client
//     occupies one [Line] of the trunk.
//   - A dedicated connection carries a single client. It is used if the client's handshake
//     is too large for a trunk frame.
//
// The entry node sends a RelayOpen message, and the home node responds with a RelayAnswer.
// No client data is forwarded before the home node accepts. The entry node can therefore
// still serve the client itself if the request fails.
//
// Home reaches the socket engines only through the [Engine] interface. The goroutine engine
// relays a client by calling [Entry.Relay]. The poll engine keeps relayed sockets in its epoll
// loops, so it implements [LineHandler] itself and uses the lower-level methods of Entry.
//
// # Trunk frames
//
// Each frame starts with an 8-byte, big-endian header: one byte for the kind, three bytes for
// the length, and four bytes for the line ID.
//
//	open    opens a line and carries its RelayOpen; line IDs are never reused
//	data    carries bytes of the line
//	credit  has no body; the length is added to the line's send window
//	end     closes the sender's half of the line; an optional byte gives the reason
//	suspend is the sender's last frame on this connection; see suspend.go
//
// Flow control is per line, so a slow client never blocks its trunk. If a handler cannot
// forward data, it buffers up to [Window] bytes. If a peer exceeds the window or sends a
// malformed frame, the trunk is closed.
//
// # Goroutines
//
//   - Each trunk has a reader (Trunk.Run) and a writer.
//   - A lineTunnel has a reader, and also a writer while data is waiting for the client.
//   - A dedicatedTunnel has one goroutine for each direction.
//   - Home has one goroutine for each incoming connection. It exits after the relay handshake,
//     unless the connection is a trunk.
//
// # Limits
//
//	resource                      limit                   when the limit is reached
//	trunks to one node            one per CPU, at most 4  clients share the trunks
//	time to open a relay          Config.OpenTimeout      the entry node serves the client
//	size of a RelayOpen           1 MiB + 4 KiB           the connection is closed
//	bytes in flight on a line     Window                  Line.Write accepts fewer bytes
//	bytes queued for a trunk      256 KiB                 Line.Write accepts no bytes
//	time that a write may stall   Config.StallTimeout     the connection is closed
//	duration of a suspension      maxSuspension           its lines end
package relay
