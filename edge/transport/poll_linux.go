package transport

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"runtime"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"hawser/edge/transport/admission"
	"hawser/edge/transport/internal/relay"
	"hawser/edge/transport/tcp"
)

// pollEngine serves sockets with one epoll loop per CPU. An idle connection does not need
// a goroutine, a buffer or a gws.Conn. See "The poll engine" in DESIGN.md.
type pollEngine struct {
	core
	start   time.Time      // immutable; the reference point for all deadlines
	loops   []*pollLoop    // immutable after newPollEngine
	running sync.WaitGroup // counts the goroutines that run the epoll loops

	mu       sync.Mutex
	listener *os.File // guarded by mu; a duplicate of the listener's descriptor
}

var _ Engine = (*pollEngine)(nil)

// pollSupported indicates whether the poll engine is available on this system.
const pollSupported = true

// newPollEngines returns the poll engine, and a goroutine engine for the connections that the
// epoll loops cannot serve.
func newPollEngines(c Config, a *admission.Admission, d Deps, g *relay.Guests) (poll, blocking Engine, err error) {
	e, err := newPollEngine(c, a, d, g)
	if err != nil {
		return nil, nil, err
	}
	if c.TLS != nil {
		front := newGoroutineEngineOn(&e.core)
		return newTLSPollEngine(e, front), front, nil
	}
	c.Fallback = nil
	d.Placer = nil // a relayed client is never relayed a second time
	return e, newGoroutineEngine(c, a, d, g), nil
}

func newPollEngine(c Config, a *admission.Admission, d Deps, g *relay.Guests) (*pollEngine, error) {
	e := &pollEngine{start: time.Now()}
	e.init(c, a, d, g)
	for range runtime.GOMAXPROCS(0) {
		l, err := newPollLoop(e)
		if err != nil {
			e.web.Close()
			for _, l := range e.loops {
				l.file.Close()
			}
			return nil, fmt.Errorf("transport: cannot create epoll instance: %w", err)
		}
		e.loops = append(e.loops, l)
	}
	for _, l := range e.loops {
		e.running.Go(l.run)
	}
	return e, nil
}

// Name implements Engine.
func (e *pollEngine) Name() string { return "poll" }

// Serve implements Engine. ln must be a *net.TCPListener.
func (e *pollEngine) Serve(ln net.Listener) error {
	tcp, ok := ln.(*net.TCPListener)
	if !ok {
		return fmt.Errorf("transport: the poll engine requires a TCP listener, not %T; set edge.engine to goroutine", ln)
	}
	// The RawConn of a TCPListener does not support waiting, but the RawConn of a
	// duplicated file does. Accepting through the file also yields plain descriptors, which
	// are not registered with Go's network poller.
	file, err := tcp.File()
	if err != nil {
		return fmt.Errorf("transport: cannot duplicate the listener's descriptor: %w", err)
	}
	tcp.Close()
	e.mu.Lock()
	e.listener = file
	e.mu.Unlock()
	if e.stopping.Load() {
		file.Close()
	}
	raw, err := file.SyscallConn()
	if err != nil {
		return fmt.Errorf("transport: cannot access the listener's descriptor: %w", err)
	}
	err = raw.Read(func(fd uintptr) (done bool) { return e.acceptAll(int(fd)) })
	if e.stopping.Load() || errors.Is(err, os.ErrClosed) {
		return nil
	}
	return fmt.Errorf("transport: accept: %w", err)
}

// acceptAll accepts connections until the listen queue is empty. It returns true if the
// engine is stopping or the listener has failed permanently.
func (e *pollEngine) acceptAll(listener int) (done bool) {
	for !e.stopping.Load() {
		if e.acceptPaused.Load() {
			time.Sleep(time.Millisecond) // returning would lose the event for the waiting connections
			continue
		}
		fd, addr, err := syscall.Accept4(listener, syscall.SOCK_NONBLOCK|syscall.SOCK_CLOEXEC)
		switch err {
		case nil:
			e.admitSocket(fd, sockaddrIP(addr))
		case syscall.EAGAIN:
			return false
		case syscall.EINTR, syscall.ECONNABORTED, syscall.EPROTO: // transient; try the next connection
		case syscall.EMFILE, syscall.ENFILE, syscall.ENOBUFS, syscall.ENOMEM:
			e.logAcceptError(err)
			time.Sleep(50 * time.Millisecond) // wait for descriptors or memory to be freed
		default:
			e.log.Error("accept failed permanently; no longer accepting clients", "err", err)
			return true
		}
	}
	return true
}

func sockaddrIP(addr syscall.Sockaddr) netip.Addr {
	switch a := addr.(type) {
	case *syscall.SockaddrInet4:
		return netip.AddrFrom4(a.Addr)
	case *syscall.SockaddrInet6:
		return netip.AddrFrom16(a.Addr).Unmap()
	}
	return netip.Addr{}
}

// admitSocket applies the admission limits to a new socket. Unless the socket is refused
// immediately, it is assigned to the loop with the fewest sockets. The result is nil if the
// socket was closed.
func (e *pollEngine) admitSocket(fd int, from netip.Addr) *pollSocket {
	in, ok := e.acquireSlot(from, fd)
	if !ok {
		syscall.Write(fd, e.admission.RefuseImmediately(in, fd))
		syscall.Close(fd)
		return nil
	}
	s, err := e.leastLoaded().accept(fd, in)
	if err != nil {
		e.log.Warn("cannot register a client socket with epoll", "err", err)
		syscall.Close(fd)
		if in.Counted {
			e.releaseSlot(in.Remote)
		} else {
			e.releaseRefusedSlot()
		}
	}
	return s
}

// leastLoaded returns the loop with the fewest sockets.
func (e *pollEngine) leastLoaded() *pollLoop {
	least := e.loops[0]
	for _, l := range e.loops[1:] {
		if l.sockets.Load() < least.sockets.Load() {
			least = l
		}
	}
	return least
}

// adopt implements adopter. nc must use plain TCP or be a detachedTLS that is not in use.
func (e *pollEngine) adopt(nc net.Conn, s *pendingConn) error {
	secure, ok := nc.(*detachedTLS)
	if !ok {
		return e.adoptAs(new(pollSocket), nc, s)
	}
	err := e.adoptAs(&secure.socket.pollSocket, secure.Conn, s)
	if err == nil {
		secure.cleared.Do(func() {}) // the loop owns the record layer
	}
	return err
}

// adoptAs registers s with a duplicate of nc's descriptor, which is not known to Go's network
// poller. On success, it closes nc.
func (e *pollEngine) adoptAs(s *pollSocket, nc net.Conn, st *pendingConn) error {
	fd, err := dupDescriptor(nc)
	if err != nil {
		return err
	}
	if err := e.leastLoaded().adopt(s, fd, st); err != nil {
		syscall.Close(fd)
		return err
	}
	nc.Close()
	return nil
}

// dupDescriptor duplicates the file descriptor of a plain TCP connection.
func dupDescriptor(nc net.Conn) (fd int, err error) {
	socket := tcp.Plain(nc)
	if socket == nil {
		return 0, fmt.Errorf("transport: the poll engine requires a TCP connection, not %T", nc)
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return 0, err
	}
	var dupErr error
	if err := raw.Control(func(old uintptr) { fd, dupErr = unix.FcntlInt(old, unix.F_DUPFD_CLOEXEC, 0) }); err != nil {
		return 0, err
	}
	return fd, os.NewSyscallError("fcntl", dupErr)
}

// Stop implements Engine.
func (e *pollEngine) Stop() {
	e.stopping.Store(true)
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.listener != nil {
		e.listener.Close()
	}
}

// Close implements Engine.
func (e *pollEngine) Close(ctx context.Context) error {
	e.Stop()
	e.web.Close()
	e.relays.Close()
	e.closeLoops()
	return e.awaitShutdown(ctx, e.running.Wait)
}

// closeLoops signals the loops to close their sockets and exit. It does not wait.
func (e *pollEngine) closeLoops() {
	for _, l := range e.loops {
		l.close()
	}
}

// listeningSocket returns the listener's socket, or nil before Serve is called.
func (e *pollEngine) listeningSocket() syscall.Conn {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.listener == nil {
		return nil
	}
	return e.listener
}
