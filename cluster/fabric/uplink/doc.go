// Package uplink connects a node to the NATS server of a core node, and moves its connections to
// another server without losing a message.
//
// # Terms
//
//   - A tunnel is a connection to the peer port of a core node that continues to its NATS server.
//   - A [Conn] is what nats.go sees as its socket. It outlasts a move.
//   - A leg is one connection to one server. A Conn has one leg, and two during a move.
//   - A barrier is a request that every core node answers. NATS keeps the order of each connection
//     and route, so every server has then processed all that the leg sent earlier, and the leg has
//     received all that was published before the request.
//   - An [Uplink] holds a node's Conns and keeps them on the same core node.
//   - A [Host] serves the tunnels on a core node.
//   - A [Filter] holds a tunnel's subscriptions to channels with history, in place of the server.
//
// # Moves
//
// A reconnect would miss the messages that are published until the subscriptions exist again, and only
// the numbered ones can be fetched afterwards. A Conn therefore reads the NATS protocol, remembers
// its subscriptions, and moves in these steps:
//
//  1. Subscribe on the new leg, and discard what arrives there.
//  2. Hold the node's writes, and pass a barrier on the new leg. From now on, every message
//     arrives on both legs.
//  3. Buffer the new leg, and pass a barrier on the old one. The old leg has then delivered
//     everything that was discarded, and the servers have processed the node's earlier writes.
//  4. Close the old leg and resume the writes. Drop the messages that the old leg has already
//     delivered, until another barrier shows that no more can arrive.
//
// Messages are compared by their contents. A publication of a node has a unique stamp. If a backend
// repeats the same bytes on a subject within the milliseconds of steps 2 to 4, the number of delivered
// copies can be wrong by those in flight at the start.
//
// # Goroutines
//
// Each leg has one goroutine that reads from it, and closing the leg waits for that goroutine. A Host
// runs one accept loop and two goroutines for each tunnel, and Close waits for them.
//
// # Limits
//
//	resource                          limit           behavior at the limit
//	bytes that nats.go has not read   maxQueuedBytes  the Conn stops reading, as a socket would
//	bytes buffered during a move      maxQueuedBytes  the Conn is closed, and nats.go reconnects
//	subscriptions without a barrier   subsPerBarrier  the next one waits for a barrier
//	bytes of unsent subscriptions     maxUnsentBytes  they are written immediately
//	tunnels of one node               maxTunnels      the newest is refused
package uplink
