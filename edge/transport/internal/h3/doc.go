// Package h3 serves WebSockets over HTTP/3 (RFC 9220). It is meant for non-browser clients,
// because browsers do not open WebSockets over HTTP/3. Each WebSocket uses its own QUIC
// stream, so a lost packet delays only the streams whose data it contained.
//
// quic-go implements QUIC and HTTP/3. Requests are served by an h2.Handler, so limits and
// closing behavior are the same as for HTTP/2.
//
// A connection is counted only after the client has proved that it owns its source address.
// This takes one round trip, unless the client has a token from an earlier connection to
// this node.
//
// # Early data
//
// A returning client may send its request as 0-RTT early data, which an attacker can
// replay. The server responds immediately, but reads the client's messages only after the
// TLS handshake completes. A replay can never complete the handshake. See
// admission.Request.Early.
//
// # Limits
//
//	resource                 limit                  when the limit is reached
//	connections              Gate                   the connection is refused before any cryptography
//	streams per connection   h2.MaxStreams          the client waits or opens another connection
//	unread bytes per stream  receiveBytes           flow control pauses that stream
//	request header size      Config.MaxHeaderBytes  status 431
//	time to send headers     Config.HeaderTimeout   the stream is reset
//	time without streams     idleTimeout            the connection is closed
//	time without packets     Config.MaxSilence      the connection is closed
//
// # Goroutines
//
// quic-go runs several goroutines for each connection and one for each request. This
// package adds one for each TLS handshake in progress. [Server.Close] waits for them to
// exit.
package h3
