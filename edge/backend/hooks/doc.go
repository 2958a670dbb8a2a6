// Package hooks sends synchronous requests to the application backend. The backend uses
// them to authorize connections, subscriptions and publications, and to respond to client
// RPCs. Requests are sent as JSON over HTTP or NATS, or as gRPC. The schema is
// proto/app/v1/hooks.proto, and the behavior is documented in deploy/manual/reference/hooks.md.
//
// # Terms
//
//   - A hook is one kind of request: connect, refresh, subscribe, publish or rpc.
//   - A decision is a valid response. It either approves or denies the request.
//   - A failure is a request that ends without a decision. The client receives a temporary
//     error and can retry.
//   - An outage is a period when the backend is unreachable or unavailable. If
//     Config.AllowOutage is set, a request that fails during an outage is approved. See
//     outageDetector for the exact conditions.
//   - The requester identifies whose limits a request counts against. It is a user, the IP
//     address of a client that connects without a token, or all anonymous sessions of a
//     tenant.
//
// # Goroutines
//
// Each request in flight uses two goroutines, and an outage probe uses one. A queued
// request does not use a goroutine. Client.Close cancels the goroutines and waits for them
// to exit.
//
// # Limits
//
//	resource            limit                 when exceeded
//	requests in flight  see scheduler         the request is queued
//	queued requests     see scheduler         the request fails with reason Busy
//	time in the queue   twice Config.Timeout  the request fails with reason Busy
//	response time       Config.Timeout        the request fails with reason Timeout
//	response size       maxResponseBytes      the request fails with reason Invalid
//	cached decisions    see cache             decisions are evicted or not stored
//	tracked requesters  maxRecords            outage approval is suspended for an hour
package hooks
