// Package tcp has what the engines of edge do with a client's socket: the options that its
// listener hands down, reads that hold no buffer while they wait, and writes that do not
// block. It knows neither frames nor limits of connections.
//
// A net.Conn may be a TCP socket underneath, as a connection between nodes is: Plain finds
// the one whose bytes are the connection's own. TLS has none, and is read and written by
// waiting.
package tcp
