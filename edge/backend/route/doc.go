// Package route forwards the rpc of clients to gRPC services and NATS subjects, by a table
// of methods. A client needs to know neither gRPC nor the address: it sends JSON, or the
// message itself in a google.protobuf.Any.
//
// # Vocabulary
//
//   - Route: a pattern of methods, and the service that they are forwarded to.
//   - Backend: the servers at the address of a route. Each address of its host is checked
//     with grpc.health.v1, and gets calls while it is healthy; see package outbound.
//   - Schema: the services and messages of a backend, from a descriptor set or from gRPC
//     reflection.
//   - Slot: the right to have one call in progress; see Limiter.
//
// # Goroutines
//
// Each gRPC call has one goroutine, and each backend has one that monitors it. Table.Close
// ends them and waits for them.
//
// # Limits
//
//	resource                       limit                  if it is exceeded
//	calls in progress on a route   Route.MaxInFlight      error 503
//	of one user or tenant          a share of the above   error 503
//	duration of a unary call       Route.Timeout          error 504
//	size of a response message     maxAnswer              error 500
//	unread messages of a stream    one HTTP/2 window      the service waits
package route
