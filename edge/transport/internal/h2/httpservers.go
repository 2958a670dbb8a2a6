package h2

import (
	"net"
	"net/http"
	"sync"
)

// HTTPServers passes connections that were accepted elsewhere to net/http. The header limit of a running
// http.Server cannot change, so there is one server for each value that the limit has had.
type HTTPServers struct {
	// Immutable after NewHTTPServers.
	headerLimit func() int
	newServer   func(headerLimit int) *http.Server

	serving sync.WaitGroup

	mu         sync.Mutex
	byLimit    map[int]*listener // guarded by mu; nil after Close
	keepAlives bool              // guarded by mu
}

// NewHTTPServers returns an HTTPServers that calls newServer for each new result of headerLimit.
func NewHTTPServers(headerLimit func() int, newServer func(headerLimit int) *http.Server) *HTTPServers {
	s := &HTTPServers{headerLimit: headerLimit, newServer: newServer, byLimit: map[int]*listener{}, keepAlives: true}
	s.currentListener() // starts the first server, so that its goroutine does not look like a leak later
	return s
}

// Serve passes c to the current server. After Close, it closes c and returns false.
func (s *HTTPServers) Serve(c net.Conn) bool {
	if l := s.currentListener(); l != nil {
		select {
		case l.conns <- c:
			return true
		case <-l.done:
		}
	}
	c.Close()
	return false
}

// currentListener returns the listener of the server for the current limit, or nil after Close.
func (s *HTTPServers) currentListener() *listener {
	limit := s.headerLimit()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byLimit != nil && s.byLimit[limit] == nil {
		l := &listener{server: s.newServer(limit), conns: make(chan net.Conn), done: make(chan struct{})}
		l.server.SetKeepAlivesEnabled(s.keepAlives)
		s.byLimit[limit] = l
		s.serving.Go(func() { l.server.Serve(l) })
	}
	return s.byLimit[limit]
}

// SetKeepAlivesEnabled is like the method of http.Server.
func (s *HTTPServers) SetKeepAlivesEnabled(enabled bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.keepAlives = enabled
	for _, l := range s.byLimit {
		l.server.SetKeepAlivesEnabled(enabled)
	}
}

// Close closes all connections and waits for the servers to stop.
func (s *HTTPServers) Close() {
	s.mu.Lock()
	all := s.byLimit
	s.byLimit = nil
	s.mu.Unlock()
	for _, l := range all {
		l.server.Close()
	}
	s.serving.Wait()
}

// listener passes connections to one http.Server.
type listener struct {
	server *http.Server
	conns  chan net.Conn // unbuffered; never closed
	done   chan struct{} // closed by Close
	once   sync.Once
}

// Accept implements net.Listener.
func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.done:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (l *listener) Close() error {
	l.once.Do(func() { close(l.done) })
	return nil
}

// Addr implements net.Listener.
func (*listener) Addr() net.Addr { return &net.TCPAddr{} }
