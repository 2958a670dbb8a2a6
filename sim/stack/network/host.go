package network

import (
	"context"
	"net"
	"strconv"
	"sync/atomic"
	"syscall"
)

// Host is a machine: a name, an IP and one process at a time.
type Host struct {
	// Immutable.
	network *Network
	name    string
	ip      net.IP

	paused atomic.Bool
	off    atomic.Bool // no power
	prompt atomic.Bool

	// Guarded by Network.mu.
	process   *Process
	listeners map[int]*Listener
	port      int // the last that was picked
}

// firstPort is where picking begins: net.ipv4.ip_local_port_range of Linux.
const firstPort = 32768

// Host returns the host of that name, and makes it when it is new. The first is
// 10.0.0.1, the next 10.0.0.2, and so on.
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

// Name is what Network.Host was given.
func (h *Host) Name() string { return h.name }

// IP is the address of the host, 10.x.y.z.
func (h *Host) IP() string { return h.ip.String() }

// SetPrompt is for servers whose clients connect with a lock held, as nats.go
// does: another goroutine that wants it would stop virtual time, and no answer
// could ever come. A dial to a prompt host takes no time, and fails at once where
// others would wait; what both ends say in the very moment of connecting arrives
// in it. From then on the link is as always.
func (h *Host) SetPrompt(on bool) { h.prompt.Store(on) }

// Process is the one that runs now, or that crashed last.
func (h *Host) Process() *Process {
	h.network.mu.Lock()
	defer h.network.mu.Unlock()
	return h.process
}

// Listen is Process.Listen of the process that runs now.
func (h *Host) Listen(network, address string) (net.Listener, error) {
	return h.Process().Listen(network, address)
}

// DialContext is Process.DialContext of the process that runs now.
func (h *Host) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	return h.Process().DialContext(ctx, network, address)
}

// Crash kills the process. All its calls fail from now on, nothing that it writes gets
// out, its peers get resets, and its ports do not answer until Restart. (A kernel would
// end most connections with a FIN instead.)
func (h *Host) Crash() { h.die(false) }

// PowerOff kills the whole machine: its peers see silence, until they send
// something after Restart.
func (h *Host) PowerOff() { h.die(true) }

func (h *Host) die(off bool) {
	n := h.network
	n.mu.Lock()
	defer n.mu.Unlock()
	if h.process.dead() {
		return
	}
	close(h.process.over)
	now := n.now()
	for _, l := range h.opened() {
		l.stop(now)
	}
	clear(h.listeners)
	frozen := h.paused.Swap(false)
	h.off.Store(off)
	for k, next := n.first, (*circuit)(nil); k != nil; k = next {
		next = k.next
		if k.die(h, off || frozen, now) {
			n.drop(k)
		}
	}
}

// die closes the ends on h, and reports whether both are closed then.
func (k *circuit) die(h *Host, silent bool, now int64) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	for i := range k.ends {
		c := &k.ends[i]
		switch {
		case c.process.host != h || c.closed:
		case h.off.Load():
			c.vanish(now)
		default:
			if silent {
				c.peer.in.lose(now) // what it wrote while it was frozen
			}
			c.abort(now)
		}
	}
	k.watch(now)
	return k.ends[0].closed && k.ends[1].closed
}

// Restart begins a new life with the same name and IP, without sockets. It does
// nothing to a host that is up.
func (h *Host) Restart() {
	n := h.network
	n.mu.Lock()
	defer n.mu.Unlock()
	if !h.process.dead() {
		return
	}
	h.process = newProcess(h)
	if h.off.Swap(false) {
		h.thaw(true)
	}
}

// Pause freezes the process, as SIGSTOP does: it reads nothing and sends
// nothing, and its connections stay. Its goroutines go on as long as they do not
// read or accept; what they write leaves at Resume. The machine still takes
// connections and data; one that is frozen as a whole is cut off as well.
func (h *Host) Pause() { h.paused.Store(true) }

// Resume ends Pause.
func (h *Host) Resume() {
	h.network.mu.Lock()
	defer h.network.mu.Unlock()
	if h.paused.Swap(false) {
		h.thaw(false)
	}
}

// thaw sends what was held back from and to h, and wakes the calls that wait on it. It
// needs Network.mu.
func (h *Host) thaw(retransmit bool) {
	now := h.network.now()
	for k := h.network.first; k != nil; k = k.next {
		if k.ends[0].process.host != h && k.ends[1].process.host != h {
			continue
		}
		k.mu.Lock()
		k.watch(now)
		for i := range k.ends {
			k.ends[i].resume(now, retransmit)
			k.ends[i].wakeReader(now)
		}
		k.mu.Unlock()
	}
	for _, l := range h.opened() {
		l.mu.Lock()
		l.wake(now)
		l.mu.Unlock()
	}
}

// resolve reads "host:port" as h sees it.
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
