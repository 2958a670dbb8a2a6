// Package outbound is the HTTP transport from a node to an application. Hooks, webhooks and
// routes use it for HTTP, HTTPS, and gRPC with or without TLS.
//
// # Vocabulary
//
//   - Transport: sends requests to one origin, which is a scheme, a host and a port.
//   - Endpoint: one IP address of the host. Requests rotate over the endpoints. If an
//     endpoint cannot be reached, the request is sent to the next one.
//   - Pool: the connections to an endpoint. A retired pool gets no new requests, and its
//     connections close when their requests have ended.
//
// # Dead connections
//
// A connection can stop working without being reset, for example if a machine loses power or
// a NAT gateway drops its state. gRPC servers reject frequent pings, so pings are the last of
// these four mechanisms:
//
//   - If a request reaches its deadline on a silent connection, the pool is retired. Other
//     requests on the connection continue, because the application may only be slow.
//   - If the function given to Transport.Check fails, the pool is retired. A connection that
//     stays silent through the checks of the next 10 seconds is closed.
//   - TCP keepalive and, on Linux, TCP_USER_TIMEOUT close a connection whose peer has not
//     acknowledged anything for 30 seconds.
//   - An HTTP/2 connection with open requests is pinged after 5 minutes of silence.
//
// # Goroutines
//
// A Transport runs at most one goroutine, which resolves the host name. Close waits for it.
// The goroutines of net/http end when their connections close.
//
// # Limits
//
//	resource                          limit     if it is exceeded
//	response headers                  32 KiB    the request fails
//	unread data of an HTTP/2 stream   64 KiB    the server waits
//	addresses of a host               64        the others are not used
//
// Callers limit the number of concurrent requests and give each request a deadline.
package outbound
