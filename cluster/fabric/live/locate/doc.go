// Package locate sends a direct message to the one node that probably has its session. It involves the other nodes
// only if that node declines the message or stays silent.
//
// Invariant: a node is offered each message until it has delivered it once, and a session receives a
// sender's messages in order.
//
// # Terms
//
//   - A session's home is the node that the placement ring assigns to it. A node generates session IDs that the ring
//     assigns to itself, so a session is elsewhere only after a change of the ring or a reconnect to another node.
//   - A search offers a message to all nodes. Its response names the node that has the session, which is
//     then tried first.
//   - A round is the messages to one session that are in flight together. Further messages wait for the next round,
//     because they could otherwise overtake a search.
//
// # Rules
//
//  1. A round goes to the session's last known node, or else to its home.
//  2. When that node has responded to all messages, or after Config.Patience, the undelivered ones are
//     searched for in order.
//  3. A search excludes a node that has not responded. Its copy is numbered, so it arrives even after a
//     pause or a reconnect. If the search finds nothing, a node that is still connected is awaited for
//     Config.StallWait, because it may only be slow.
//  4. A message is given up if the node has delivered a later one. The session was then away when the message arrived.
//
// # Goroutines
//
// The package has none. The timer of a round is stopped when the Transport completes the round's requests.
//
// # Limits
//
//	resource                        limit         behavior at the limit
//	waiting messages of a session   maxWaiting    error 503; Stats.Refused
//	sessions away from their home   maxKnown      the least recently found are forgotten, and need another search
//
// Each message belongs to a call of the application API, whose limits therefore bound the total.
package locate
