// Package machine implements the client's connection state machine. It does not use
// goroutines, sockets, clocks or randomness. Package client can therefore run it in real
// time, and the simulator can run it in virtual time.
//
// Applications should use package client. The API of this package may change in any
// release.
//
// # Terminology
//
//   - An attempt covers getting a token, connecting and serving the connection until it
//     ends. Attempts are numbered from 1, and events from outdated attempts are ignored.
//   - A round is one pass over the client's URLs, in one or more attempts. The backoff
//     grows after each failed round.
//   - A move switches to another node without disconnecting. Its attempt runs alongside the
//     current connection and then replaces it.
//   - A move is fenced once the server has accepted its new connection. The server then
//     rejects commands on the old connection.
//   - A connection is stalled while the response to its ping is late. The client keeps it
//     until a new connection works.
//
// # Usage
//
// Pass events to [Machine.Step] one at a time, and apply the returned effects in order
// before the next event. Report exactly one [Lost] event for each attempt started by [Dial]
// or [StartMove]. This includes attempts ended by [CancelMove], [FinishMove] or
// [Disconnect].
package machine
