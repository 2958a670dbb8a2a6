package relay

import "sync"

// tunnel is a relayed client that runs on its own goroutines: a lineTunnel or a dedicatedTunnel.
type tunnel interface {
	// abort closes the tunnel immediately. It may be called from any goroutine.
	abort()
}

// tunnelSet tracks the clients that an Entry is relaying.
type tunnelSet struct {
	mu     sync.Mutex
	open   map[tunnel]struct{} // guarded by mu
	polled int                 // guarded by mu; number of clients that epoll loops relay, which are not in the map
	closed bool                // guarded by mu
}

// add registers t. It returns false if the set is closed.
func (s *tunnelSet) add(t tunnel) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return false
	}
	s.open[t] = struct{}{}
	return true
}

func (s *tunnelSet) remove(t tunnel) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.open, t)
}

// dedicated returns the tunnels that have their own connection to the home node.
func (s *tunnelSet) dedicated() (all []*dedicatedTunnel) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for t := range s.open {
		if d, ok := t.(*dedicatedTunnel); ok {
			all = append(all, d)
		}
	}
	return all
}

// close aborts all registered tunnels and rejects new ones.
func (s *tunnelSet) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	for t := range s.open {
		t.abort()
	}
}

// AddPolled counts a client that an epoll loop relays. It returns false if the Entry is
// closed. Otherwise the caller must call RemovePolled when the relay ends.
func (e *Entry) AddPolled() bool {
	e.tunnels.mu.Lock()
	defer e.tunnels.mu.Unlock()
	if e.tunnels.closed {
		return false
	}
	e.tunnels.polled++
	return true
}

// RemovePolled reverses a successful call to AddPolled.
func (e *Entry) RemovePolled() {
	e.tunnels.mu.Lock()
	defer e.tunnels.mu.Unlock()
	e.tunnels.polled--
}

// Tunnels returns the number of relayed clients, including clients whose home node has not
// responded yet.
func (e *Entry) Tunnels() int {
	e.tunnels.mu.Lock()
	defer e.tunnels.mu.Unlock()
	return len(e.tunnels.open) + e.tunnels.polled
}

// Goroutines returns the number of long-lived goroutines that relayed clients use. A client
// uses two goroutines on a dedicated connection, one on a shared connection (a trunk), and
// none in an epoll loop.
func (e *Entry) Goroutines() (n int) {
	e.tunnels.mu.Lock()
	defer e.tunnels.mu.Unlock()
	for t := range e.tunnels.open {
		n++
		if _, dedicated := t.(*dedicatedTunnel); dedicated {
			n++
		}
	}
	return n
}
