package bus

import (
	"net"
	"sync/atomic"

	"github.com/nats-io/nats.go"
)

// abortingDialer creates TCP connections that discard unsent data when they are closed.
//
// When nats.go abandons an unresponsive connection, the kernel would normally keep
// retransmitting the connection's data for minutes. A publication to a channel without
// history could then arrive after later publications that were sent over the next
// connection. A normal shutdown does not lose any data, because Fabric.Close flushes first.
type abortingDialer struct {
	nats.CustomDialer
	dials  *atomic.Uint64
	isLate func() bool
}

// Dial implements nats.CustomDialer.
func (d abortingDialer) Dial(network, address string) (net.Conn, error) {
	d.dials.Add(1)
	conn, err := d.CustomDialer.Dial(network, address)
	if err != nil {
		return nil, err
	}
	if tcp, ok := conn.(interface{ SetLinger(seconds int) error }); ok {
		if err := tcp.SetLinger(0); err != nil {
			_ = conn.Close() // the connection is already broken
			return nil, err
		}
	}
	return newPatientConn(conn, d.isLate), nil
}

// countingServer counts the attempts to connect to an embedded server.
type countingServer struct {
	nats.InProcessConnProvider
	dials  *atomic.Uint64
	isLate func() bool
}

// InProcessConn implements nats.InProcessConnProvider.
func (s countingServer) InProcessConn() (net.Conn, error) {
	s.dials.Add(1)
	conn, err := s.InProcessConnProvider.InProcessConn()
	if err != nil {
		return nil, err
	}
	return newPatientConn(conn, s.isLate), nil
}
