package peer

import (
	"crypto/tls"
	"net"
)

// Conn is a connection between two nodes that has completed the handshake. The code that
// accepted or dialed it must close it, even after the Port is closed.
type Conn struct {
	net.Conn
	node string
}

// PeerNode returns the ID of the remote node. The ID comes from that node's certificate or,
// in plaintext mode, from its handshake message.
func (c *Conn) PeerNode() string { return c.node }

// PlainTCP returns the underlying TCP connection in plaintext mode, so that the caller can
// use splice or epoll on it directly. It returns nil if the connection uses TLS.
func (c *Conn) PlainTCP() *net.TCPConn {
	tcp, _ := c.Conn.(*net.TCPConn)
	return tcp
}

// CloseWrite shuts down the writing side of the connection. The peer reads io.EOF but can
// continue to write.
func (c *Conn) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return c.Close()
}

var _ interface{ CloseWrite() error } = (*tls.Conn)(nil)

// Socket returns the underlying TCP socket for setting socket options. If the connection
// uses TLS, the caller must not read from or write to the socket. The result is nil if a
// test uses a non-TCP connection.
func (c *Conn) Socket() *net.TCPConn {
	under := c.Conn
	if secure, ok := under.(*tls.Conn); ok {
		under = secure.NetConn()
	}
	tcp, _ := under.(*net.TCPConn)
	return tcp
}
