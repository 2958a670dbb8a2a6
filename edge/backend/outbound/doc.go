// Package outbound provides the HTTP transport from a node to an application backend.
// Hooks, webhooks and routes use it for HTTP, HTTPS, and gRPC with or without TLS.
//
// # Terms
//
//   - A [Transport] sends requests to one origin, which is a scheme, a host and a port.
//   - An endpoint is one IP address of the host. Requests are distributed over the
//     endpoints in round-robin order. If an endpoint is unreachable, the request is sent to
//     the next endpoint.
//   - A pool is the set of connections to one endpoint. A retired pool does not receive new
//     requests, and its connections are closed when their requests have ended.
//
// # Dead connections
//
// A connection can stop working without being reset, for example if a machine loses power
// or a NAT gateway drops its state. Four mechanisms detect this. Pings are the last resort,
// because gRPC servers reject frequent pings.
//
//   - If a request reaches its deadline and its connection has been silent, the pool is
//     retired. Other requests on the connection continue, because the backend may merely be
//     slow.
//   - If the function passed to Transport.Check fails, the pool is retired. If a connection
//     in that pool does not respond to any check for the next 10 seconds, it is closed.
//   - TCP keepalive and, on Linux, TCP_USER_TIMEOUT close a connection whose peer has not
//     acknowledged anything for 30 seconds.
//   - An HTTP/2 connection with open requests is pinged after 5 minutes of silence.
//
// # Goroutines
//
// A Transport runs at most one goroutine, which resolves the host name. Close waits for it.
// The goroutines of net/http exit when their connections close.
//
// # Limits
//
//	resource                         limit   when exceeded
//	response headers                 32 KiB  the request fails
//	unread data per HTTP/2 stream    64 KiB  the server waits
//	addresses per host               64      the remaining addresses are not used
//
// Callers are responsible for limiting concurrent requests and for giving each request a
// deadline.
package outbound
