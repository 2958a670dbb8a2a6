//go:build slow

package clustered

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"hawser/sim/stack/network"
)

// redirector is the method that package patch adds to nats-server. It applies to all servers of the process.
type redirector interface {
	RedirectSockets(
		listen func(server, address string) (net.Listener, error),
		dial func(server, address string, timeout time.Duration) (net.Conn, error),
	)
}

func findRedirector() (redirector, bool) {
	r, ok := any((*server.Server)(nil)).(redirector)
	return r, ok
}

// redirectNATS gives each NATS server the sockets of its node's host.
func redirectNATS(to *network.Network) error {
	r, ok := findRedirector()
	if !ok {
		return errors.New("this program was built without the patch for nats-server")
	}
	hostOf := func(server string) *network.Host { return to.Host(strings.TrimSuffix(server, "-companion")) }
	listen := func(server, address string) (net.Listener, error) {
		l, err := hostOf(server).Listen("tcp", address)
		if err != nil {
			return nil, err
		}
		closed := make(chan struct{})
		return &natsListener{Listener: l, closed: closed, markClosed: sync.OnceFunc(func() { close(closed) })}, nil
	}
	r.RedirectSockets(listen, func(server, address string, timeout time.Duration) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(context.Background(), timeout)
		defer cancel()
		return hostOf(server).DialContext(ctx, "tcp", address)
	})
	return nil
}

// natsListener reports an error only after Close. When a host has crashed, its nats-server would otherwise
// call Accept in a busy loop, which stops virtual time.
type natsListener struct {
	net.Listener
	closed     chan struct{} // closed by markClosed
	markClosed func()
}

func (l *natsListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		<-l.closed
	}
	return conn, err
}

func (l *natsListener) Close() error {
	l.markClosed()
	return l.Listener.Close()
}
