// Package pace computes when a refused client should come back. It is apart from the edge so
// that the simulator runs the same rule.
//
// # Vocabulary
//
//   - Slot: the moment at which the node can take a refused client.
//
// # Goroutines
//
// None, and no clock: time is an argument. One goroutine at a time may use a Slots; the edge
// guards it.
package pace
