package balancer

import (
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"
)

const (
	// maxCallers is the maximum number of load balancer addresses that the server tracks.
	// At the limit, new addresses are ignored until an entry expires.
	maxCallers = 64
	// callerRetention is the time for which the server keeps a caller's address after the
	// last connection from that address closes.
	callerRetention = 10 * time.Minute
)

// Caller is a load balancer that has recently connected to the health check port.
type Caller struct {
	Addr   netip.Addr
	Silent time.Duration // time since the load balancer's last connection closed; 0 while it is connected
}

// callers tracks the load balancers that connect to the health check port.
type callers struct {
	mu  sync.Mutex
	all map[netip.Addr]*caller // guarded by mu; at most maxCallers
}

type caller struct {
	open int       // number of open connections
	last time.Time // when a connection last closed
}

// recordConnect records a new connection. Each call must be matched by a call to
// recordDisconnect.
func (c *callers) recordConnect(from netip.Addr, now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.all[from] == nil {
		maps.DeleteFunc(c.all, func(_ netip.Addr, one *caller) bool { return one.open == 0 && now.Sub(one.last) > callerRetention })
		if len(c.all) >= maxCallers {
			return
		}
		c.all[from] = new(caller)
	}
	c.all[from].open++
}

func (c *callers) recordDisconnect(from netip.Addr, now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if one := c.all[from]; one != nil && one.open > 0 { // the address has no entry if the map was full when the connection opened
		one.open--
		one.last = now
	}
}

// Callers returns the load balancers that have recently connected, sorted by address. It is
// safe for concurrent use.
func (s *Server) Callers() (all []Caller) {
	now := time.Now()
	s.callers.mu.Lock()
	defer s.callers.mu.Unlock()
	for at, one := range s.callers.all {
		c := Caller{Addr: at}
		if one.open == 0 {
			c.Silent = now.Sub(one.last)
		}
		if c.Silent <= callerRetention {
			all = append(all, c)
		}
	}
	slices.SortFunc(all, func(a, b Caller) int { return a.Addr.Compare(b.Addr) })
	return all
}

// addrOf returns the remote IP address of c. The result is invalid if c is not an IP
// connection.
func addrOf(c net.Conn) netip.Addr {
	at, _ := netip.ParseAddrPort(c.RemoteAddr().String())
	return at.Addr().Unmap()
}
