// Package h2 serves WebSockets over HTTP/2 (RFC 8441). Each WebSocket uses its own HTTP/2
// stream, so all WebSockets of a browser share one TCP connection and one TLS handshake.
// Each stream is presented to the [Engine] as an ordinary net.Conn, with the same limits
// and closing behavior as any other connection.
//
// net/http implements HTTP/2, and package xconnect enables its support for extended
// CONNECT. Requests other than WebSocket handshakes go to a regular http.Handler.
//
// # Limits
//
//	resource                   limit                  when the limit is reached
//	streams per connection     MaxStreams             the client waits or opens another connection
//	unread bytes per stream    receiveBytes           flow control pauses that stream
//	time without streams       idleTimeout            the connection is closed
//	request header size        Config.MaxHeaderBytes  status 431; far larger headers close the connection
//	time to the first request  Config.HeaderTimeout   the connection is closed
//
// HTTP/2 allows no other frames on a connection while a header block is incomplete. A
// client can stall while sending the headers of a later request, but it then blocks only
// its own streams. It also holds at most one header block in memory.
//
// # Goroutines
//
// net/http runs goroutines for each connection and one for each request. The request
// goroutine lives as long as the WebSocket and copies the client's data to the Engine.
// [Server.Close] waits for the request goroutines to exit.
package h2
