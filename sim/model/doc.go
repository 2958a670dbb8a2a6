// Package model runs tier S0: the production rules on one goroutine, in virtual
// time and in an order that the seed decides. The same seed makes the same events,
// bit by bit, on a stock Go.
//
// # Vocabulary
//
//   - World: one cluster with all its users; package fault breaks it.
//   - Turn: one thing that happens: a message arrives, a timer fires, an actor has
//     the CPU. Loop: the turns to come, by time; the seed orders those of one
//     moment.
//   - Life: the process or connection that a turn belongs to. After its end the turn
//     does not happen, and while it is paused the turn waits.
//   - Member: a node, with the actors and the fabric that every node has.
//   - Way: one direction between two hosts. Pipe: one of a TCP connection. Strain:
//     a fault of ways.
//   - Bus: NATS. Group: Raft, as its users see it. Front: the balancer.
//   - Mutant: a rule broken on purpose, for tests of the checkers.
//
// # What is real
//
// actors.System whole, with shards by actors.Deps.Dispatch; cluster/fabric's
// interests, chains, healing, fetches, pages and acks, by fabric.Manual;
// cluster/ring, cluster/home and cluster/health; edge/transport/pace; edge/client/machine; the
// configuration. What is written again here, after the rules of the original:
// cluster/detector, and the subscriptions of edge/client. ../DESIGN.md
// has the assumptions.
//
// # Goroutines
//
// None. Run uses its caller's only, and several may run at once.
//
// # Queues and their overflows
//
//	publications of an app  64           it publishes no more until it has caught up
//	bytes towards a client  bufferBytes  they wait in its outbox, which has its own limit
//	shard turns             hurry        the shards run before the next publication
//
// # What it refuses to do
//
// It reads no clock and no file, and draws no number but from its seed. It does not
// overlap operations that take long: a step that is due during a deploy comes after
// it.
package model
