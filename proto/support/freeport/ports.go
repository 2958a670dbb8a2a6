// Package freeport finds free ports for servers whose address must be known before they
// start.
package freeport

import (
	"fmt"
	"math/rand/v2"
	"net"
	"strconv"
)

// Systems give outgoing connections ports from 32768 on (Linux) or 49152 on (macOS).
// One of those that is free now may be taken when the server starts.
const first, last = 10_000, 32_767

// Hold listens on a free port of host, an IP address, that no outgoing connection takes.
// To use the address, close the listener first.
func Hold(host string) (l net.Listener, err error) {
	for range 100 {
		l, err = net.Listen("tcp", net.JoinHostPort(host, strconv.Itoa(first+rand.N(last-first+1))))
		if err == nil {
			return l, nil
		}
	}
	return nil, fmt.Errorf("no free port on %s: %w", host, err)
}

// Reservation holds free ports until all that are needed are picked, so that none is
// picked twice. Between its Release and the start of a server another process could take
// one; the server that misses it says so. The zero value holds none.
type Reservation struct{ held []net.Listener }

// Pick returns an address of host with a free port, which the reservation then holds.
func (r *Reservation) Pick(host string) (address string, err error) {
	l, err := Hold(host)
	if err != nil {
		return "", err
	}
	r.held = append(r.held, l)
	return l.Addr().String(), nil
}

// Take holds an address of the caller's, unless another process has it.
func (r *Reservation) Take(address string) error {
	l, err := net.Listen("tcp", address)
	if err == nil {
		r.held = append(r.held, l)
	}
	return err
}

// Release frees all ports for their servers.
func (r *Reservation) Release() {
	for _, l := range r.held {
		_ = l.Close() // no connection was accepted
	}
	r.held = nil
}
