package api

import (
	"context"
	"errors"
	"net"
	"net/http"
	"os"
	"time"

	"hawser/proto/support/steady"
	"hawser/proto/support/ticks"
)

// This file makes the backends give up their connections before an in-place upgrade, without failing a call.

const (
	// reuseTime is how long EndKeepAlive waits for the next request on a connection. HTTP/1 can announce a close
	// only in a response, and a backend whose request crosses the close cannot tell whether it was executed.
	reuseTime = 2 * time.Second
	// firstRequestTime is how long Pause waits for the first request on a connection.
	firstRequestTime = time.Second
	// goAwayTime is how long Pause waits for HTTP/2 clients to close their connections.
	goAwayTime = 500 * time.Millisecond
	pausePoll  = 5 * time.Millisecond
)

// EndKeepAlive makes each HTTP/1 response close its connection until Resume is called. It returns when the
// remaining connections have been unused for reuseTime. Calls are served as usual meanwhile.
func (s *Server) EndKeepAlive(ctx context.Context) {
	s.keepAliveEnded.Store(true)
	ticks.Sleep(ctx, reuseTime-steady.Since(s.lastKeptAlive.Load()))
}

// decideKeepAlive tells the backend to use a new connection if this node is about to stop serving it.
func (s *Server) decideKeepAlive(w http.ResponseWriter, r *http.Request, now time.Time) {
	switch {
	case s.isEvacuating() || r.ProtoMajor < 2 && s.keepAliveEnded.Load():
		w.Header().Set("Connection", "close") // with HTTP/2, net/http sends GOAWAY instead
	case r.ProtoMajor < 2 && !r.Close:
		s.lastKeptAlive.Store(steady.Nanos(now))
	}
}

// Pause leaves new connections in the kernel's accept queue until Resume is called. It waits for the calls in
// progress or for ctx, and closes the unused connections. Close gives slower calls a little more time.
func (s *Server) Pause(ctx context.Context) {
	s.mu.Lock()
	server, l := s.http, s.listener
	s.pausing.Store(true)
	s.mu.Unlock()
	if l == nil {
		return
	}
	_ = l.SetDeadline(time.Unix(1, 0)) // fails only if the listener is closed
	isUnused := func() bool { unused, all := s.conns.unused(); return len(unused) == all }
	_ = ticks.Await(ctx, pausePoll, func() bool { return !s.isAccepting.Load() && isUnused() })
	goAway, cancel := context.WithTimeout(ctx, goAwayTime)
	defer cancel()
	_ = server.Shutdown(goAway) // the only way to send GOAWAY on an idle connection
	_ = ticks.Await(ctx, pausePoll, isUnused)
	s.conns.closeUnused()
}

// Resume undoes EndKeepAlive and Pause.
func (s *Server) Resume() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.keepAliveEnded.Store(false)
	if s.pausing.Swap(false) && s.listener != nil {
		s.retired, s.http = append(s.retired, s.http), s.newHTTP()
		_ = s.listener.SetDeadline(time.Time{}) // fails only if the listener is closed
	}
}

// OutsideCalls returns the number of calls in progress that have arrived on another HTTP server.
func (s *Server) OutsideCalls() int { return int(s.outsideRequests.Load()) }

// A deadlineListener is a listener whose Accept can be interrupted without closing its socket.
type deadlineListener interface {
	net.Listener
	SetDeadline(time.Time) error
}

var errPaused = errors.New("the listener is paused")

// A lentListener lets an http.Server use a listener until a pause, which the listener must outlast.
type lentListener struct {
	net.Listener
	server *Server
}

// Accept implements net.Listener.
func (l lentListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if errors.Is(err, os.ErrDeadlineExceeded) { // net/http would retry
		return nil, errPaused
	}
	return c, err
}

// Close implements net.Listener.
func (l lentListener) Close() error {
	if l.server.serving.Err() == nil {
		return nil
	}
	return l.Listener.Close()
}

// awaitTurn returns the HTTP server that must accept from l as soon as there is no pause, or nil after Close.
func (s *Server) awaitTurn(l net.Listener) (server *http.Server) {
	s.isAccepting.Store(false)
	_ = ticks.Await(s.serving, pausePoll, func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		if !s.pausing.Load() && s.serving.Err() == nil {
			s.listener, _ = l.(deadlineListener)
			s.isAccepting.Store(true)
			server = s.http
		}
		return server != nil
	})
	return server
}

func (cs *connections) closeUnused() {
	unused, _ := cs.unused()
	for _, c := range unused {
		c.close()
	}
}

// unused returns the connections on which no call is arriving or running, and the number of all connections.
// A health stream never ends, so it does not count as use.
func (cs *connections) unused() (unused []*connection, all int) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	for _, c := range cs.open {
		isOpening := c.state == http.StateNew && time.Since(c.accepted) < firstRequestTime
		if c.calls == 0 && !isOpening && (c.state != http.StateActive || c.streams > 0) {
			unused = append(unused, c)
		}
	}
	return unused, len(cs.open)
}
