// Package route forwards client RPCs to gRPC services and NATS subjects, according to a
// table of method patterns. A client does not need to speak gRPC or know the service's
// address. It sends either JSON or the protobuf message wrapped in a google.protobuf.Any. A
// call that has no route is offered to Deps.Fallback, which the node connects to the rpc
// hook.
//
// # Terms
//
//   - A [Route] maps a method pattern to the service that handles those methods.
//   - A backend is the set of servers at a route's address. Each IP address of the host is
//     checked with grpc.health.v1, and receives calls while it is healthy. See package
//     outbound.
//   - A schema describes a backend's services and messages. It comes from a descriptor set
//     or from gRPC reflection.
//   - A slot is the permission to have one call in progress. See [Limiter].
//
// # Goroutines
//
// Each gRPC call runs in its own goroutine, and each backend has a goroutine that monitors
// its health. Table.Close stops these goroutines and waits for them.
//
// # Limits
//
//	resource                            limit                   when exceeded
//	calls in progress per route         Route.MaxInFlight       error 503
//	calls per user or tenant            a share of that limit   error 503
//	duration of a unary call            Route.Timeout           error 504
//	size of a response message          maxResponseBytes        error 500
//	unread messages of a streaming RPC  one HTTP/2 window       the service waits
package route
