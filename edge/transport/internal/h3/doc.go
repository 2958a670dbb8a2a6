// Package h3 serves clients that speak HTTP/3, over QUIC. They are programs: no browser opens
// a WebSocket there. Each WebSocket is a stream of its own (RFC 9220), and a lost packet holds
// up the streams that it has bytes of, and no others.
//
// quic-go speaks QUIC and HTTP/3. Streams are served by a Handler of package h2, with the same
// limits and the same end as over HTTP/2.
//
// A connection counts once the client has shown that its address is its own. That takes a
// round trip, but for a client that has a token of this node from an earlier connection.
//
// # Early data
//
// A client that comes back may send its request before the handshake (0-RTT), which others can
// send again. It gets its answer, and what it says next is read once the handshake is done: a
// copy never gets so far. See admission.Request.Early.
//
// # Limits and their overflows
//
//	connections                   Gate            refused before any cryptography
//	streams of a connection       h2.MaxStreams   the client waits, or opens another connection
//	bytes sent by a client        receiveBytes    they wait at the client, whose other streams go on
//	header of a request           Config.MaxHeaderBytes  431
//	time for that header          Config.Handshake       the stream is reset
//	connection without streams    idleTimeout     it ends
//	connection without packets    Config.Silence  it ends
//
// # Goroutines
//
// Those of quic-go, some for each connection and one for each request; and one for each
// handshake. Server.Close joins them.
package h3
