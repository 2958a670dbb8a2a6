// Package streams contains the code that all of hawser's JetStream streams share. It
// creates and updates streams, chooses their replica count, tracks the health of their
// replicas, and interprets JetStream API responses.
//
// The package starts goroutines only for the concurrent requests in Keeper.Reconcile, which
// waits for them before it returns.
package streams
