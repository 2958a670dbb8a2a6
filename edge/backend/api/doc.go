// Package api serves the API for applications over JSON, gRPC, gRPC-Web, Connect and NATS from one
// schema, proto/app/v1. deploy/manual/apps/api.md describes the methods. Publications go through
// the same code of the fabric as those of applications that use NATS directly.
//
// # Vocabulary
//
//   - Key: the credential of an application. It is valid for one tenant or for all, and has scopes.
//     The configuration contains only its SHA-256.
//   - Scope: a group of methods: publish, read or users.
//   - method: one rpc of the schema. Server.begin starts its work and returns a function that waits
//     for the result, so that a batch starts its commands in order without waiting for each.
//   - call slot: the right to have one call in progress.
//
// # Goroutines
//
// net/http runs one goroutine for each connection and one for each HTTP/2 stream. Each call by NATS
// has one as well. Close waits for them.
//
// # Limits
//
//	resource                       limit                     when exceeded
//	calls in progress              Config.MaxCalls           503 with Retry-After
//	calls of one key or tenant     see callSlots             503 with Retry-After
//	connections without a key      4 × MaxCalls              the oldest is closed
//	connections with a key         4 × MaxCalls              the longest idle is closed
//	requests without a call slot   see streamsPerConnection  the HTTP/2 stream is reset
//	size of a request              MaxRequestBytes           413
//	items of a broadcast or batch  MaxItems                  400
//	channels of other methods      MaxCounted                400
//	messages that wait for NATS    see pendingBudget         the call waits
//	duration of a call             callTimeout               504; no further item starts
package api
