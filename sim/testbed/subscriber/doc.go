// Package subscriber provides a reconnecting client for every protocol that hawser speaks. A [Client]
// subscribes to one channel and records all that it receives, and all that it is told, in a ledger.Account.
//
// The SDK clients are the Go SDK, with its own reconnect policy. The other kinds are minimal clients in
// this package, which reconnect after a random delay.
//
// A Client runs on the goroutine that calls Run. An SDK has further goroutines, which Run waits for.
package subscriber
