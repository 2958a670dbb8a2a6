package tcp

import "net"

// receiveBytes limits the data that the kernel buffers on a dedicated relay connection when
// the client reads slowly. The kernel doubles this value. Setting a fixed size disables
// autotuning, which could otherwise buffer megabytes of data in addition to the home node's
// outbox limit.
const receiveBytes = 64 << 10

// LimitReceiveBuffer sets a fixed 64 KiB receive buffer on the TCP socket underlying nc, if
// there is one.
func LimitReceiveBuffer(nc net.Conn) {
	if tcp := socketOf(nc); tcp != nil {
		tcp.SetReadBuffer(receiveBytes)
	}
}

// socketOf returns the TCP socket underlying nc, or nil if there is none. Use it to set
// socket options. Unlike Plain, it also works for TLS connections between nodes.
func socketOf(nc net.Conn) *net.TCPConn {
	if c, ok := nc.(interface{ Socket() *net.TCPConn }); ok {
		return c.Socket()
	}
	return Plain(nc)
}

// Plain returns the TCP socket underlying nc if the socket carries the bytes of nc
// unchanged. Otherwise it returns nil, for example for a TLS connection.
func Plain(nc net.Conn) *net.TCPConn {
	switch c := nc.(type) {
	case *net.TCPConn:
		return c
	case interface{ PlainTCP() *net.TCPConn }:
		return c.PlainTCP()
	}
	return nil
}
