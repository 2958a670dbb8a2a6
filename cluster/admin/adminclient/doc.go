// Package adminclient is the Go client for the hawser admin API. It is used by the command
// line, by joining nodes and by operators' own programs.
//
// A [Client] uses the addresses of one or more nodes of a cluster. An [Option] modifies a
// single call, for example to request a dry run, an If-Match condition or a consistency
// level.
//
// # Retries
//
// A call consists of one or more attempts that share an idempotency key, so a change is
// applied only once even if a response is lost.
//
// The client retries after a connection failure or a temporary error. If the error response
// includes the leader's address, the retry goes there. Otherwise, it goes to the next
// address. The delay between attempts grows exponentially and is capped by the response's
// Retry-After header. Any other error ends the call. Use errors.As to obtain the
// *api.Error.
//
// With several addresses, a hung node delays a call by less than a second. A change is sent
// only to a node that has just responded to GET /livez. If a node stops responding to GET
// /livez during a read, the client switches to a node that still responds. A change that is
// not idempotent is never resent if it may have been executed; see [ErrUnknownOutcome].
//
// A node that is cut off from the majority serves reads from its own state. Call
// [Client.PreferLeader] first to avoid such a node.
//
// # Concurrency
//
// A Client is safe for concurrent use. A call runs on the caller's goroutine and ends when
// its context is canceled. With several addresses, a call starts goroutines for liveness
// checks and waits for them to exit.
//
// # Security
//
// The client does not cache responses or read files or environment variables. It sends its
// token only to the configured addresses and to a leader address that those nodes report.
// If all configured addresses use HTTPS, it never sends the token over plain HTTP.
package adminclient
