package bus

import (
	"net"

	"github.com/nats-io/nats.go"
)

// prompt dials for nats.go and has connections end at once. When nats.go gives
// one up that has gone silent, the kernel would go on for minutes trying to
// send what waits in it: a publication of a channel without history then comes
// behind later ones, which went over the next connection. So Close discards
// that data. It loses nothing that nats.go has not given up: Fabric.Close
// flushes first.
type prompt struct{ nats.CustomDialer }

// Dial implements nats.CustomDialer.
func (d prompt) Dial(network, address string) (net.Conn, error) {
	conn, err := d.CustomDialer.Dial(network, address)
	if err != nil {
		return nil, err
	}
	if tcp, ok := conn.(interface{ SetLinger(seconds int) error }); ok {
		if err := tcp.SetLinger(0); err != nil {
			_ = conn.Close() // it is broken already
			return nil, err
		}
	}
	return conn, nil
}
