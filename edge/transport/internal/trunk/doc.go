// Package trunk carries many relayed clients over one connection between two nodes.
//
// # Vocabulary
//
//   - Trunk: one connection between two nodes, plain or with TLS.
//   - Line: one client in it. The entry, where the client is connected, opens it.
//   - User: the end of a line: a client's socket at the entry, its session at home.
//   - Room: how many bytes a line may still send. At most Window bytes are under way, and
//     the other side gives room back for what its user took.
//
// # Frames
//
// Eight bytes of head, big endian: a kind, three bytes of length, four bytes that name the
// line.
//
//	open    the opener's first words; a line's number is never used again
//	data    bytes of the line
//	credit  no bytes follow: the length is room given back
//	end     the sender sends nothing more on this line; one byte may say why
//
// # Goroutines
//
//   - Trunk.Run: the caller's; reads, and calls the users.
//   - write: one for a Trunk; joined by Run.
//
// # Queues and their overflows
//
//	bytes under way in a line   Window       Line.Write takes less, and User.Ready follows
//	frames of all its lines     maxQueued    the same
//
// # What it refuses to do
//
// It waits for no user: Data returns at once, and a user that cannot pass bytes on keeps
// them, at most a Window. A node that sends more than it has room for, or a malformed frame,
// loses the connection.
package trunk
