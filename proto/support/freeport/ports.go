// Package freeport finds free ports for servers whose address must be known before they
// start.
package freeport

import (
	"fmt"
	"math/rand/v2"
	"net"
	"strconv"
)

// Ports are picked from a range below the ephemeral ports, which start at 32768 on Linux
// and 49152 on macOS. An ephemeral port is unsuitable because an outgoing connection could
// take it before the server starts.
const first, last = 10_000, 32_767

// Hold listens on a free port outside the ephemeral range. The host must be an IP address.
// Close the returned listener before starting a server on the same address.
func Hold(host string) (l net.Listener, err error) {
	for range 100 {
		l, err = net.Listen("tcp", net.JoinHostPort(host, strconv.Itoa(first+rand.N(last-first+1))))
		if err == nil {
			return l, nil
		}
	}
	return nil, fmt.Errorf("no free port on %s: %w", host, err)
}

// Reservation keeps ports open until all the required ports have been picked, so that no
// port is picked twice. Another process can still take a port after Release. The server
// that needs the port then fails to listen. The zero value is an empty reservation.
type Reservation struct{ held []net.Listener }

// Pick reserves a free port on host and returns its address.
func (r *Reservation) Pick(host string) (address string, err error) {
	l, err := Hold(host)
	if err != nil {
		return "", err
	}
	r.held = append(r.held, l)
	return l.Addr().String(), nil
}

// Take reserves the given address. It returns an error if the address is in use.
func (r *Reservation) Take(address string) error {
	l, err := net.Listen("tcp", address)
	if err == nil {
		r.held = append(r.held, l)
	}
	return err
}

// Release frees all reserved ports so that servers can listen on them.
func (r *Reservation) Release() {
	for _, l := range r.held {
		_ = l.Close() // the error can be ignored, because the listener never accepted a connection
	}
	r.held = nil
}
