// Package fair divides a limited resource among keys, such as tenants or users, so that one key
// cannot take all of it.
//
//   - A [Share] is the rule that determines how much one key may hold.
//   - A [Counter] counts what each key holds, and applies a Share.
//   - A [Queue] holds items that have a cost, and serves the keys in round-robin order.
//   - [Turns] is the round-robin order alone, for a scheduler that keeps its own items.
//
// The zero values are ready to use. The package has no goroutines and no locks, so the caller
// must serialize access. Retries, timeouts and circuit breakers belong to the caller as well.
//
// deploy/manual/reference/shares.md lists the shares of the main resources.
package fair
