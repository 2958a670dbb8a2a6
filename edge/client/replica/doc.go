// Package replica maintains a client's copy of a state channel, as specified by "Receiving
// state" in proto/PROTOCOL.md. It does not use goroutines, sockets, clocks or randomness,
// so both package client and the simulator can run it.
//
// Applications should use package client. The API of this package may change in any
// release.
//
// A [Replica] outlives connections. Call [Replica.Subscribe] for each subscribe command, and
// send the returned position in its "since" field. Then pass every state message of that
// subscription to [Feed.Receive]. During a move, two feeds may receive messages in any
// interleaving.
package replica
