// Package h2 serves clients that speak HTTP/2. Each WebSocket is a stream of its own (RFC
// 8441), so that those of one browser share a TCP connection and a TLS handshake. To an
// Engine such a stream is a connection like any other, with the same messages, limits, and
// end.
//
// net/http speaks HTTP/2; see package xconnect for how it is told to. Requests that are for
// no WebSocket go to the handler for pages.
//
// # Limits and their overflows
//
//	streams of a connection   MaxStreams       the client waits, or opens another connection
//	bytes sent by a client    receiveBytes     they wait at the client, whose other streams go on
//	connection without streams  idleTimeout    it ends
//	header of a request       Config.MaxHeaderBytes  431; far above it, the connection ends
//	time to the first request Config.HeaderTimeout   the connection ends
//
// HTTP/2 allows one unfinished header on a connection, and no other frame until it is
// complete. A client that stalls in a later header therefore holds one header's memory and
// blocks only its own streams.
//
// # Goroutines
//
// Those of net/http: some for each connection, and one for each request, which lasts as long
// as the WebSocket and carries what the client sends to the Engine. Server.Close joins them.
package h2
