package tcp

import "net"

// receiveBytes bounds what the kernel takes from the other node for a
// client that reads slowly. A fixed size turns off autotuning, which would go
// up to megabytes that the home's outbox does not see; the kernel doubles it.
const receiveBytes = 64 << 10

// BoundReceive sets that for a stream whose socket can be reached.
func BoundReceive(nc net.Conn) {
	if tcp := socketOf(nc); tcp != nil {
		tcp.SetReadBuffer(receiveBytes)
	}
}

// socketOf is the TCP socket under a connection, for its options; nil where
// there is none.
func socketOf(nc net.Conn) *net.TCPConn {
	if c, ok := nc.(interface{ Socket() *net.TCPConn }); ok {
		return c.Socket()
	}
	return Plain(nc)
}

// Plain is the TCP socket of a connection whose bytes are the client's, or
// nil: a connection between nodes may be one underneath.
func Plain(nc net.Conn) *net.TCPConn {
	switch c := nc.(type) {
	case *net.TCPConn:
		return c
	case interface{ PlainTCP() *net.TCPConn }:
		return c.PlainTCP()
	}
	return nil
}
