package gate

import (
	"context"
	"errors"
	"net"
)

// Network opens the TCP sockets of the gates. The zero value uses the operating system. The simulator
// supplies its own functions.
type Network struct {
	Listen func(network, address string) (net.Listener, error)
	Dial   func(ctx context.Context, network, address string) (net.Conn, error)
}

// Bind opens a listener on the given address.
func (n Network) Bind(ctx context.Context, address string) (net.Listener, error) {
	if n.Listen != nil {
		return n.Listen("tcp", address)
	}
	return new(net.ListenConfig).Listen(ctx, "tcp", address)
}

// Dialer returns a Dialer for the given address.
func (n Network) Dialer(address string) Dialer {
	dial := n.Dial
	if dial == nil {
		dial = new(net.Dialer).DialContext
	}
	return func(ctx context.Context) (ServerConn, error) {
		conn, err := dial(ctx, "tcp", address)
		if err != nil {
			return nil, err
		}
		if server, ok := conn.(ServerConn); ok {
			return server, nil
		}
		return nil, errors.Join(errors.ErrUnsupported, conn.Close())
	}
}
