package network

import (
	"context"
	"maps"
	"net"
	"os"
	"slices"
	"syscall"
	"time"

	"hawser/proto/support/backoff"
)

// Process opens sockets for one execution of a program on a host. Go cannot kill
// goroutines, so they keep running after a simulated crash. If the program opens its
// sockets through its Process rather than through the Host, those goroutines cannot reach
// the network after the host restarts.
type Process struct {
	host *Host
	over chan struct{} // closed under Network.mu when the process dies
}

func newProcess(h *Host) *Process { return &Process{host: h, over: make(chan struct{})} }

func (p *Process) isDead() bool {
	select {
	case <-p.over:
		return true
	default:
		return false
	}
}

// Listen returns a *Listener. The host part of address may be empty, 0.0.0.0, localhost, or
// the host's own name or IP; all are equivalent. Port 0 selects a free port. If the port is
// in use, the error wraps syscall.EADDRINUSE.
func (p *Process) Listen(network, address string) (net.Listener, error) {
	h, n := p.host, p.host.network
	fail := func(addr net.Addr, err error) (net.Listener, error) {
		if errno, ok := err.(syscall.Errno); ok {
			err = os.NewSyscallError("bind", errno)
		}
		return nil, &net.OpError{Op: "listen", Net: network, Addr: addr, Err: err}
	}
	to, port, err := h.resolve(network, address)
	if err != nil {
		return fail(nil, err)
	}
	addr := &net.TCPAddr{IP: to.ip, Port: port}
	if to != h {
		return fail(addr, syscall.EADDRNOTAVAIL)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if port == 0 {
		addr.Port = h.nextFreePort()
	}
	switch {
	case p.isDead():
		return fail(addr, syscall.ENETDOWN)
	case h.listeners[addr.Port] != nil:
		return fail(addr, syscall.EADDRINUSE)
	}
	l := &Listener{network: n, process: p, addr: addr, backlog: defaultBacklog}
	h.listeners[addr.Port] = l
	return l, nil
}

// nextFreePort returns the next free ephemeral port. The caller must hold Network.mu.
func (h *Host) nextFreePort() int {
	for {
		h.port++
		if h.port > 65535 {
			h.port = firstPort
		}
		if h.listeners[h.port] == nil {
			return h.port
		}
	}
}

// sortedListeners returns the host's listeners in port order. The caller must hold
// Network.mu.
func (h *Host) sortedListeners() []*Listener {
	all := make([]*Listener, 0, len(h.listeners))
	for _, port := range slices.Sorted(maps.Keys(h.listeners)) {
		all = append(all, h.listeners[port])
	}
	return all
}

// synTimeout is the timeout for each SYN of a dial. It doubles on each retry (RFC 6298 §2).
var synTimeout = backoff.Policy{First: time.Second, Max: 64 * time.Second}

// synRetries is net.ipv4.tcp_syn_retries, with which Linux gives up after 127 s.
const synRetries = 6

// DialContext opens a *Conn to "host:port", where host is the name or IP of a simulated
// host. It takes one round trip. It fails with syscall.ECONNREFUSED if nothing is
// listening. If the host is unreachable, it blocks for 127 s or until ctx is done.
func (p *Process) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	to, port, err := p.host.resolve(network, address)
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: network, Err: err}
	}
	k := p.host.network.newCircuit(p, to, port)
	if to.prompt.Load() {
		return k.connect(to, port)
	}
	for retries := range synRetries + 1 {
		wait := synTimeout.Delay(retries)
		trip, answered := k.sendSYN()
		if !answered {
			trip = wait
		}
		if err := p.sleep(ctx, trip); err != nil {
			return nil, k.dialError(err)
		}
		if !answered {
			continue
		}
		done, err := p.host.network.establish(k, to, port)
		if err != nil {
			return nil, k.dialError(err)
		}
		if done {
			return &k.ends[0], nil
		}
		if err := p.sleep(ctx, wait); err != nil {
			return nil, k.dialError(err)
		}
	}
	return nil, k.dialError(syscall.ETIMEDOUT)
}

// connect establishes the connection without any delay. It is used for hosts that have
// SetPrompt enabled.
func (k *circuit) connect(to *Host, port int) (net.Conn, error) {
	if k.ends[0].in.isSilent() || k.ends[1].in.isSilent() {
		return nil, k.dialError(os.ErrDeadlineExceeded)
	}
	done, err := k.network.establish(k, to, port)
	if err == nil && !done {
		err = os.ErrDeadlineExceeded
	}
	if err != nil {
		return nil, k.dialError(err)
	}
	return &k.ends[0], nil
}

func (k *circuit) dialError(err error) error {
	if errno, ok := err.(syscall.Errno); ok {
		err = os.NewSyscallError("connect", errno)
	}
	return &net.OpError{Op: "dial", Net: "tcp", Addr: k.ends[0].remote, Err: err}
}

func (p *Process) sleep(ctx context.Context, d time.Duration) error {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-p.over:
		return syscall.ENETDOWN
	}
}

// newCircuit creates a connection that is not yet established.
func (n *Network) newCircuit(p *Process, to *Host, port int) *circuit {
	n.mu.Lock()
	defer n.mu.Unlock()
	from := p.host
	out := n.path(from, to)
	out.dials++
	k := &circuit{network: n}
	dialer, accepter := &k.ends[0], &k.ends[1]
	dialer.circuit, dialer.peer, dialer.process = k, accepter, p
	dialer.local = &net.TCPAddr{IP: from.ip, Port: from.nextFreePort()}
	dialer.remote = &net.TCPAddr{IP: to.ip, Port: port}
	dialer.in = n.newStream(to, from, out.dials, 1)
	accepter.circuit, accepter.peer = k, dialer
	accepter.local, accepter.remote = dialer.remote, dialer.local
	accepter.in = n.newStream(from, to, out.dials, 0)
	return k
}

// sendSYN returns the round-trip time of a handshake attempt. The second result is false if
// the SYN or its response is lost.
func (k *circuit) sendSYN() (trip time.Duration, answered bool) {
	for i := range k.ends {
		s := &k.ends[i].in
		l := s.path.link.Load()
		if s.isSilent() || s.randomBool(l.Loss) || s.randomBool(l.DialLoss) {
			return 0, false
		}
		trip += time.Duration(s.losslessDelay(l))
	}
	return trip, true
}

// establish completes the TCP handshake. It returns false and a nil error if the
// destination host does not respond.
func (n *Network) establish(k *circuit, to *Host, port int) (done bool, err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	l := to.listeners[port]
	switch {
	case k.ends[0].process.isDead():
		return false, syscall.ENETDOWN
	case to.off.Load():
		return false, nil
	case l == nil:
		return false, syscall.ECONNREFUSED
	}
	k.ends[1].process = l.process
	now := n.now()
	there, back := &k.ends[1].in, &k.ends[0].in
	at := now
	if to.prompt.Load() {
		there.instant, back.instant = now, now
	} else {
		at += there.losslessDelay(there.path.link.Load())
	}
	done = l.offer(&k.ends[1], now, at)
	if done {
		n.addCircuit(k)
	}
	return done, nil
}
