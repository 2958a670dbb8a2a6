// Package place carries out where sessions live. The rules are cluster/home's; here they
// meet the ring, the loads and the connections of a running node.
//
//   - Placer answers where a client that connects is served.
//   - Mover has clients go to other nodes in a drain or a rebalance, and Guide has those
//     come directly that another node relays here.
//   - Loads is how many sessions each node has, as the leader says.
//   - Teller has balancers that speak xDS follow the ring.
//   - Tokens are the resume tokens, with the time for which they are good.
//
// Run of a Mover, a Guide and a Teller is one goroutine each, of the caller. There are no queues.
package place
