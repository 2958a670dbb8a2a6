// Package api serves the API that application backends call. A single schema, proto/app/v1,
// is served as JSON over HTTP, as gRPC, gRPC-Web and Connect, and over NATS. The methods
// are documented in deploy/manual/apps/api.md. Publications take the same path through the
// fabric as publications that an application sends directly to NATS.
//
// # Terms
//
//   - A [Key] is the credential of an application. It is valid for one tenant or for all
//     tenants, and it has scopes. The configuration contains only the SHA-256 hash of its
//     bearer token.
//   - A [Scope] is a group of methods: publish, read, users or purge.
//   - A [Login] is the key of a connection to the embedded NATS server.
//   - A method is an RPC in the schema. Server.startRequest starts a method and returns a function
//     that waits for the result. This lets a batch start its commands in order without
//     waiting for each result.
//   - A [Gateway] translates the HTTP API of another product to these methods. Gateways are
//     also served on the client port.
//   - A call slot is the permission to have one call in progress.
//
// # Goroutines
//
// Package net/http runs one goroutine for each connection and one for each HTTP/2 stream.
// Each call over NATS also runs in its own goroutine. An append request has two more,
// which read its body and wait for its key to end. Close waits for all of them.
//
// # Limits
//
//	resource                       limit                     when exceeded
//	calls in progress              Config.MaxCalls           503 with Retry-After
//	calls per key or tenant        see callSlots             503 with Retry-After
//	bytes of buffered requests     see callMemory            503 with Retry-After
//	memory of running calls        see callMemory            the call waits for memoryWait; then 503
//	memory of responses            see responseMemory        the call waits for memoryWait; then 503
//	messages of a tenant           Deps.AdmitMessage         429 with Retry-After; an append request waits
//	append requests in progress    2 × MaxCalls              503 with Retry-After
//	unconfirmed text of an append  see appendBytes           the body is not read
//	silence of an append's body    maxSilence                408
//	connections without a key      4 × MaxCalls              the oldest connection is closed
//	connections with a key         4 × MaxCalls              the longest-idle connection is closed
//	requests without a call slot   see streamsPerConnection  the HTTP/2 stream is reset
//	request size                   MaxRequestBytes           413
//	items in a broadcast or batch  MaxItems                  400
//	channels in a count            MaxCounted                400
//	channels in other methods      apilimits.MaxChannels     400
//	messages waiting for NATS      see pendingBudget         the call waits
//	call duration                  callTimeout               504; remaining items are not started
package api
