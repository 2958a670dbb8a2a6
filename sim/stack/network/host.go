package network

import (
	"context"
	"net"
	"strconv"
	"sync/atomic"
	"syscall"
)

// Host is a machine with a name and an IP address. It runs one process at a time.
type Host struct {
	// Immutable.
	network *Network
	name    string
	ip      net.IP

	paused atomic.Bool
	off    atomic.Bool // true while the host is powered off
	prompt atomic.Bool

	// Guarded by Network.mu.
	process   *Process
	listeners map[int]*Listener
	port      int // most recently assigned ephemeral port
}

// firstPort is the first ephemeral port, as in the default net.ipv4.ip_local_port_range on
// Linux.
const firstPort = 32768

// Host returns the named host, creating it if necessary. Hosts get sequential addresses
// starting at 10.0.0.1.
func (n *Network) Host(name string) *Host {
	n.mu.Lock()
	defer n.mu.Unlock()
	if h := n.byName[name]; h != nil {
		return h
	}
	i := len(n.hosts)
	h := &Host{
		network:   n,
		name:      name,
		ip:        net.IPv4(10, byte(i/250>>8), byte(i/250), byte(i%250+1)).To4(),
		listeners: make(map[int]*Listener),
		port:      firstPort - 1,
	}
	h.process = newProcess(h)
	n.hosts = append(n.hosts, h)
	n.byName[name], n.byIP[h.ip.String()] = h, h
	return h
}

// Name returns the name that was passed to Network.Host.
func (h *Host) Name() string { return h.name }

// IP returns the host's address, which is in 10.0.0.0/8.
func (h *Host) IP() string { return h.ip.String() }

// SetPrompt makes dials to this host succeed or fail instantly. Data sent at the instant of
// connecting also arrives without delay. After that instant, the link behaves normally.
//
// Use SetPrompt for servers whose clients hold a lock while they connect, as nats.go does.
// Without SetPrompt, a goroutine waiting for that lock would stop virtual time, and the
// dial would never complete.
func (h *Host) SetPrompt(on bool) { h.prompt.Store(on) }

// Process returns the process that is running on the host. If the host is down, it returns
// the process that crashed.
func (h *Host) Process() *Process {
	h.network.mu.Lock()
	defer h.network.mu.Unlock()
	return h.process
}

// Listen opens a listener that belongs to the host's current process.
func (h *Host) Listen(network, address string) (net.Listener, error) {
	return h.Process().Listen(network, address)
}

// DialContext opens a connection that belongs to the host's current process.
func (h *Host) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	return h.Process().DialContext(ctx, network, address)
}

// Crash kills the host's process. The process's listeners close, its peers receive resets,
// and its later network calls fail. A real kernel would close most connections with a FIN
// instead.
func (h *Host) Crash() { h.terminate(false) }

// PowerOff turns the machine off without notifying its peers. A peer that sends data after
// the machine has restarted receives a reset.
func (h *Host) PowerOff() { h.terminate(true) }

func (h *Host) terminate(off bool) {
	n := h.network
	n.mu.Lock()
	defer n.mu.Unlock()
	if h.process.isDead() {
		return
	}
	close(h.process.over)
	now := n.now()
	for _, l := range h.sortedListeners() {
		l.stop(now)
	}
	clear(h.listeners)
	frozen := h.paused.Swap(false)
	h.off.Store(off)
	for k, next := n.first, (*circuit)(nil); k != nil; k = next {
		next = k.next
		if k.closeEndsOn(h, off || frozen, now) {
			n.drop(k)
		}
	}
}

// closeEndsOn closes the ends of the connection that are on host h. It reports whether both
// ends are now closed.
func (k *circuit) closeEndsOn(h *Host, silent bool, now int64) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	for i := range k.ends {
		c := &k.ends[i]
		switch {
		case c.process.host != h || c.closed:
		case h.off.Load():
			c.closeSilently(now)
		default:
			if silent {
				c.peer.in.discardInFlight(now) // discard data written while the process was paused
			}
			c.abort(now)
		}
	}
	k.updateTimeouts(now)
	return k.ends[0].closed && k.ends[1].closed
}

// Restart starts a new process without any sockets. The host's name and address do not
// change. Restart does nothing if the host is already running.
func (h *Host) Restart() {
	n := h.network
	n.mu.Lock()
	defer n.mu.Unlock()
	if !h.process.isDead() {
		return
	}
	h.process = newProcess(h)
	if h.off.Swap(false) {
		h.releaseTraffic(true)
	}
}

// Pause simulates SIGSTOP. Connections stay open, but reads and accepts block, and written
// data is held until Resume. Goroutines that do not use the network keep running. The
// host's kernel still accepts connections and data. To freeze the whole machine, cut its
// links as well.
func (h *Host) Pause() { h.paused.Store(true) }

// Resume undoes Pause.
func (h *Host) Resume() {
	h.network.mu.Lock()
	defer h.network.mu.Unlock()
	if h.paused.Swap(false) {
		h.releaseTraffic(false)
	}
}

// releaseTraffic lets the delayed traffic to and from h continue, and wakes the calls that
// are blocked on h. The caller must hold Network.mu.
func (h *Host) releaseTraffic(retransmit bool) {
	now := h.network.now()
	for k := h.network.first; k != nil; k = k.next {
		if k.ends[0].process.host != h && k.ends[1].process.host != h {
			continue
		}
		k.mu.Lock()
		k.updateTimeouts(now)
		for i := range k.ends {
			k.ends[i].resume(now, retransmit)
			k.ends[i].wakeReader(now)
		}
		k.mu.Unlock()
	}
	for _, l := range h.sortedListeners() {
		l.mu.Lock()
		l.wake(now)
		l.mu.Unlock()
	}
}

// resolve returns the host and port that a "host:port" address refers to when h uses the
// address.
func (h *Host) resolve(network, address string) (*Host, int, error) {
	if network != "tcp" && network != "tcp4" {
		return nil, 0, net.UnknownNetworkError(network)
	}
	name, service, err := net.SplitHostPort(address)
	if err != nil {
		return nil, 0, err
	}
	port, err := strconv.ParseUint(service, 10, 16)
	if err != nil {
		return nil, 0, &net.AddrError{Err: "invalid port", Addr: address}
	}
	ip := net.ParseIP(name)
	if name == "" || name == "localhost" || ip != nil && (ip.IsLoopback() || ip.IsUnspecified()) {
		return h, int(port), nil
	}
	n := h.network
	n.mu.Lock()
	defer n.mu.Unlock()
	to := n.byName[name]
	if ip != nil {
		to = n.byIP[ip.String()]
	}
	switch {
	case to != nil:
		return to, int(port), nil
	case ip != nil:
		return nil, 0, syscall.EHOSTUNREACH
	}
	return nil, 0, &net.DNSError{Err: "no such host", Name: name, IsNotFound: true}
}
