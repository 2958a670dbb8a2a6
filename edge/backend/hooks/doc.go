// Package hooks lets an application authorize connections, subscriptions and publications, and
// respond to the rpc calls of clients. It sends JSON over HTTP or NATS, or uses gRPC. The schema
// is proto/app/v1/hooks.proto, and deploy/manual/apps/hooks.md describes the behaviour.
//
// # Vocabulary
//
//   - Hook: one kind of request: connect, refresh, subscribe, publish or rpc.
//   - Decision: a valid response. It approves the request or refuses it.
//   - Failure: a request that ends without a decision. The client is told to retry.
//   - Outage: the application is unreachable or unavailable. With Config.AllowOutage, a request
//     that fails during an outage is approved. See outageDetector for the exact conditions.
//   - Requester: the party that a request is charged to. It is a user, the address of a client
//     that connects without a token, or all anonymous sessions of a tenant.
//
// # Goroutines
//
// There are two for each request in flight, one for the probe, and none for a request that
// waits. Client.Close cancels them and waits for them.
//
// # Limits
//
//	resource               limit                     if it is exceeded
//	requests in flight     see scheduler             the request waits
//	waiting requests       see scheduler             failure with the reason Busy
//	time spent waiting     twice Config.Timeout      failure with the reason Busy
//	time for a response    Config.Timeout            failure with the reason Timeout
//	size of a response     maxResponseBytes          failure with the reason Invalid
//	cached decisions       see cache                 decisions are evicted or not stored
//	tracked requesters     maxRecords                outages approve nothing for a while
package hooks
