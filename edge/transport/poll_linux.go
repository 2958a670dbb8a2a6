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

// pollEngine serves plain TCP with one epoll loop per CPU and no goroutine,
// buffer or gws.Conn per idle connection. See DESIGN.md, "The poll engine".
type pollEngine struct {
	core
	start   time.Time      // deadlines count from here; immutable
	loops   []*pollLoop    // immutable after newPollEngine
	running sync.WaitGroup // loops

	mu       sync.Mutex
	accepter *os.File // guarded by mu; a duplicate of the listener, in Go's poller
}

var _ Engine = (*pollEngine)(nil)

// pollSupported says that this system has the poll engine.
const pollSupported = true

func newPollEngine(c Config, a *admission.Admission, d Deps, g *relay.Guests) (Engine, error) {
	e := &pollEngine{start: time.Now()}
	e.init(c, a, d, g)
	for range runtime.GOMAXPROCS(0) {
		l, err := newPollLoop(e)
		if err != nil {
			e.web.close()
			for _, l := range e.loops {
				l.file.Close()
			}
			return nil, fmt.Errorf("edge: epoll: %w", err)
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
		return fmt.Errorf("edge: the poll engine serves TCP listeners, got %T: use edge.engine goroutine", ln)
	}
	// A TCPListener's own RawConn cannot be waited on; that of a duplicate can,
	// and what it accepts stays a plain descriptor that Go's poller never
	// hears of.
	file, err := tcp.File()
	if err != nil {
		return fmt.Errorf("edge: duplicate the listener: %w", err)
	}
	tcp.Close()
	e.mu.Lock()
	e.accepter = file
	e.mu.Unlock()
	if e.stopping.Load() {
		file.Close()
	}
	raw, err := file.SyscallConn()
	if err != nil {
		return fmt.Errorf("edge: listener: %w", err)
	}
	err = raw.Read(func(fd uintptr) (done bool) { return e.acceptAll(int(fd)) })
	if e.stopping.Load() || errors.Is(err, os.ErrClosed) {
		return nil
	}
	return fmt.Errorf("edge: accept: %w", err)
}

// acceptAll takes what waits in the listen queue. It returns true when the
// listener is to be left for good.
func (e *pollEngine) acceptAll(listener int) (done bool) {
	for !e.stopping.Load() {
		fd, addr, err := syscall.Accept4(listener, syscall.SOCK_NONBLOCK|syscall.SOCK_CLOEXEC)
		switch err {
		case nil:
			e.accepted(fd, remoteOf(addr))
		case syscall.EAGAIN:
			return false
		case syscall.EINTR, syscall.ECONNABORTED, syscall.EPROTO: // that client is gone
		case syscall.EMFILE, syscall.ENFILE, syscall.ENOBUFS, syscall.ENOMEM:
			e.acceptFailed(err)
			time.Sleep(50 * time.Millisecond) // those in use must end first
		default:
			e.log.Error("accept failed for good", "err", err)
			return true
		}
	}
	return true
}

func remoteOf(addr syscall.Sockaddr) netip.Addr {
	switch a := addr.(type) {
	case *syscall.SockaddrInet4:
		return netip.AddrFrom4(a.Addr)
	case *syscall.SockaddrInet6:
		return netip.AddrFrom16(a.Addr).Unmap()
	}
	return netip.Addr{}
}

// accepted turns the excess away before it costs anything, and gives the rest
// to the loop with the fewest sockets.
func (e *pollEngine) accepted(fd int, from netip.Addr) {
	in, ok := e.enter(from, fd)
	if !ok {
		syscall.Write(fd, e.admission.RefuseAtOnce(in, fd))
		syscall.Close(fd)
		return
	}
	if err := e.least().accept(fd, in); err != nil {
		e.log.Warn("epoll refused a socket", "err", err)
		syscall.Close(fd)
		if in.Counted {
			e.leave(in.Remote)
		} else {
			e.release()
		}
	}
}

// least is the loop with the fewest sockets.
func (e *pollEngine) least() *pollLoop {
	least := e.loops[0]
	for _, l := range e.loops[1:] {
		if l.open.Load() < least.open.Load() {
			least = l
		}
	}
	return least
}

// adopt implements adopter, for plain TCP. The loop gets a descriptor of its
// own, that Go's poller does not know.
func (e *pollEngine) adopt(nc net.Conn, s *pendingConn) error {
	fd, err := ownDescriptor(nc)
	if err != nil {
		return err
	}
	if err := e.least().adopt(fd, s); err != nil {
		syscall.Close(fd)
		return err
	}
	nc.Close()
	return nil
}

// ownDescriptor duplicates the descriptor of a connection in plain TCP.
func ownDescriptor(nc net.Conn) (fd int, err error) {
	socket := tcp.Plain(nc)
	if socket == nil {
		return 0, fmt.Errorf("edge: the poll engine serves TCP, got %T", nc)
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
	if e.accepter != nil {
		e.accepter.Close()
	}
}

// Close implements Engine.
func (e *pollEngine) Close(ctx context.Context) error {
	e.Stop()
	e.web.close()
	e.relays.Close()
	for _, l := range e.loops {
		l.close()
	}
	return e.await(ctx, e.running.Wait)
}
