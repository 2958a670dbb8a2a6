// Package sse serves clients over HTTP event streams instead of WebSockets. Server messages
// are sent as events in one long HTTP response. The client sends its commands in separate
// HTTP requests. A stream translates between HTTP and WebSocket frames, so the [Engine]
// sees an ordinary connection. The poll engine takes the socket from net/http and writes a
// [Direct] itself. All other streams stay in net/http, behind a streamConn.
//
// SDKs open an event stream with POST. Such a stream accepts commands from its owner, who
// is identified by a secret (see secret.go).
//
// Clients such as EventSource and curl open a read-only event stream with GET. They cannot
// handle the protocol's subscription logic, so a server-side helper (the follower type)
// runs that logic for them.
//
// # Limits
//
//	resource                              limit                   when the limit is reached
//	size of the commands in a request     edge.max_message_bytes  413 too_big
//	time to send the request body         h2.ReadTimeout          408 body_timeout
//	time for the engine to read commands  commandWait             503 busy
//	channels in a GET request             maxFollowed             400 bad_request
//	events buffered before the status     maxHeldBytes            status 200 is sent
//
// # Goroutines
//
// A Direct has none. For any other stream, ServeHTTP blocks until the stream ends. Each reply to the
// engine and each pending subscription retry then uses a temporary goroutine, which ServeHTTP waits for.
package sse
