// Package core decides which embedded NATS server a node uses. A core node runs a server. Any other node is a
// client node, which reaches the server of a core node through package uplink.
//
// Invariant: apart from its own server, a node connects only to a server whose node accepts publications. A planned
// change of the server or of the role loses no message. After a failure, the node reconnects and package
// live fetches what it has missed.
//
//   - role.go starts and stops the server, and changes the role at run time.
//   - cores.go keeps a client node on the best core node, and serves the client nodes of a core node.
//   - slow.go takes a client node away from a core node that is slow.
//   - servercalls.go lets a client node perform the operations that need the inside of a server.
//   - jetstream.go contains those operations.
//
// With external NATS, a [Manager] has no server, and its methods return zero values. See "Core nodes" in ../DESIGN.md.
//
// # Goroutines
//
// [Manager.Run] starts coreLoop, groupLoop and the loops of the server. [Manager.Stop] waits for them.
package core
