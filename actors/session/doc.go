// Package session implements the client protocol for one connection as a pure state
// machine. Session.Step takes an Event and returns the Effects that the caller must
// perform. Package actors performs them and passes the results back as new events.
//
// The package does not use a clock, goroutines or I/O. It is tested by the scripts
// in testdata/scripts and by FuzzSession.
//
// # Terms
//
//   - An attempt number distinguishes successive subscriptions to a channel, so that a late
//     result for an old subscription is not applied to a new one.
//   - A session is superseded when its client has moved and a newer connection has taken
//     over. It still delivers publications but rejects commands.
//   - A write is a publish command, an update or a unary RPC. A session finishes the writes that it
//     has accepted even after it has ended, unless its user is removed.
//   - Strikes are penalty points for commands that exceed the rate limit. Too many strikes
//     close the connection.
//   - The setup allowance is a separate rate limit for subscription-related commands.
//   - A Rule defines what clients may do on the channels that match a pattern.
//   - Public claims are the token claims that other clients may see.
package session
