package bench

import (
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"

	"golang.org/x/sys/unix"
)

const pollOffered = true

// pollWait is the epoll timeout in milliseconds. It limits how long an event loop takes to
// stop.
const pollWait = 50

// pollEngine uses one epoll instance and one thread per event loop. An idle connection
// needs only a struct, not a goroutine, so the load generator has little effect on the
// results.
type pollEngine struct {
	swarm *swarm
	polls []*poll
	stop  atomic.Bool
	loops sync.WaitGroup
}

// poll is the epoll instance of one event loop.
type poll struct {
	// Immutable after newPollEngine.
	engine *pollEngine
	loop   *loop
	fd     int // epoll descriptor

	// Guarded by loop.mu.
	sockets []*pollSocket // indexed by file descriptor
	last    int32         // generation number of the newest socket, used to detect reused descriptors

	// Accessed only by the run method.
	events []unix.EpollEvent
	buf    []byte
}

func newPollEngine(s *swarm) (engine, error) {
	e := &pollEngine{swarm: s}
	for _, l := range s.loops {
		fd, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
		if err != nil {
			e.close()
			return nil, fmt.Errorf("bench: %w", os.NewSyscallError("epoll_create1", err))
		}
		p := &poll{engine: e, loop: l, fd: fd, events: make([]unix.EpollEvent, 512), buf: make([]byte, 256<<10)}
		e.polls = append(e.polls, p)
		e.loops.Go(p.run)
	}
	return e, nil
}

// close implements engine.
func (e *pollEngine) close() {
	e.stop.Store(true)
	e.loops.Wait()
	for _, p := range e.polls {
		_ = unix.Close(p.fd)
	}
}

// dial implements engine.
func (e *pollEngine) dial(p *peer) (socket, error) {
	s := &pollSocket{peer: p}
	for _, poll := range e.polls {
		if poll.loop == p.loop {
			s.poll = poll
		}
	}
	fd, err := startConnect(p.visit.address(e.swarm), e.swarm.source+p.index/sourcePorts)
	if err != nil {
		return nil, err
	}
	s.fd = fd
	if err := s.poll.add(s); err != nil {
		_ = unix.Close(fd)
		return nil, err
	}
	return s, nil
}

// startConnect opens a socket and starts to connect it.
func startConnect(to netip.AddrPort, source int) (fd int, err error) {
	family := unix.AF_INET
	if to.Addr().Is6() {
		family = unix.AF_INET6
	}
	fd, err = unix.Socket(family, unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return 0, os.NewSyscallError("socket", err)
	}
	if err := connectFrom(fd, to, source); err != nil {
		_ = unix.Close(fd)
		return 0, err
	}
	return fd, nil
}

func connectFrom(fd int, to netip.AddrPort, source int) error {
	_ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_NODELAY, 1)
	if to.Addr().Is4() && to.Addr().IsLoopback() {
		// On Linux, all of 127.0.0.0/8 is local, and each source address has its own port
		// range.
		_ = unix.SetsockoptInt(fd, unix.IPPROTO_IP, unix.IP_BIND_ADDRESS_NO_PORT, 1)
		if err := unix.Bind(fd, &unix.SockaddrInet4{Addr: [4]byte{127, 0, 0, byte(1 + source%250)}}); err != nil {
			return os.NewSyscallError("bind", err)
		}
	}
	var sa unix.Sockaddr = &unix.SockaddrInet6{Port: int(to.Port()), Addr: to.Addr().As16()}
	if to.Addr().Is4() {
		sa = &unix.SockaddrInet4{Port: int(to.Port()), Addr: to.Addr().As4()}
	}
	if err := unix.Connect(fd, sa); err != nil && !errors.Is(err, unix.EINPROGRESS) {
		return os.NewSyscallError("connect", err)
	}
	return nil
}

// add registers a connecting socket with epoll. The caller must hold loop.mu.
func (p *poll) add(s *pollSocket) error {
	for len(p.sockets) <= s.fd {
		p.sockets = append(p.sockets, nil)
	}
	p.last++
	s.generation, s.writing = p.last, true
	event := s.event()
	if err := unix.EpollCtl(p.fd, unix.EPOLL_CTL_ADD, s.fd, &event); err != nil {
		return os.NewSyscallError("epoll_ctl", err)
	}
	p.sockets[s.fd] = s
	return nil
}

// run waits for epoll events and handles them until the engine stops.
func (p *poll) run() {
	for !p.engine.stop.Load() {
		n, err := unix.EpollWait(p.fd, p.events, pollWait)
		if err != nil && !errors.Is(err, unix.EINTR) {
			panic(fmt.Sprintf("bench: epoll_wait on descriptor %d: %v", p.fd, err))
		}
		p.loop.mu.Lock()
		for i := range max(n, 0) {
			p.handle(&p.events[i])
		}
		p.loop.mu.Unlock()
	}
}

// handle processes one epoll event. Since epoll_wait returned, the socket may have been
// closed and its descriptor reused. handle detects this case by comparing generation
// numbers, and discards the event.
func (p *poll) handle(event *unix.EpollEvent) {
	s := p.sockets[event.Fd]
	if s == nil || s.generation != event.Pad {
		return
	}
	if s.stalled { // a socket that has stopped reading gets an event only when the connection closes
		p.loop.fail(s.peer, io.ErrUnexpectedEOF)
		return
	}
	if event.Events&(unix.EPOLLOUT|unix.EPOLLERR|unix.EPOLLHUP) != 0 {
		if err := s.handleWritable(); err != nil {
			p.loop.fail(s.peer, err)
		}
	}
	if event.Events&(unix.EPOLLIN|unix.EPOLLHUP) != 0 && s.peer.phase != gone {
		s.handleReadable()
	}
}

// pollSocket is a connection opened by pollEngine. Its fields are guarded by loop.mu.
type pollSocket struct {
	peer       *peer
	poll       *poll
	fd         int
	generation int32
	open       bool   // true once the TCP connection is established
	writing    bool   // true while waiting for the socket to become writable
	stalled    bool   // true if the socket no longer reads and is only waiting to be closed
	out        []byte // unsent bytes, or nil
}

func (s *pollSocket) event() unix.EpollEvent {
	event := unix.EpollEvent{Events: unix.EPOLLIN, Fd: int32(s.fd), Pad: s.generation}
	if s.stalled {
		event.Events = unix.EPOLLRDHUP
		return event
	}
	if s.writing {
		event.Events |= unix.EPOLLOUT
	}
	return event
}

// handleWritable completes a pending connect or writes buffered output.
func (s *pollSocket) handleWritable() error {
	if !s.open {
		code, err := unix.GetsockoptInt(s.fd, unix.SOL_SOCKET, unix.SO_ERROR)
		if err == nil && code != 0 {
			err = unix.Errno(code)
		}
		if err != nil {
			return os.NewSyscallError("connect", err)
		}
		s.open = true
		s.peer.loop.handleOpened(s.peer)
		if s.peer.phase == gone {
			return nil
		}
	}
	if len(s.out) > 0 {
		rest := s.out
		s.out = nil
		return s.write(rest)
	}
	return s.watchWritable(false)
}

// write implements socket.
func (s *pollSocket) write(b []byte) error {
	if len(s.out) > 0 || !s.open {
		s.out = append(s.out, b...)
		return s.watchWritable(true)
	}
	for len(b) > 0 {
		n, err := unix.Write(s.fd, b)
		switch {
		case errors.Is(err, unix.EINTR):
		case errors.Is(err, unix.EAGAIN):
			s.out = append([]byte(nil), b...)
			return s.watchWritable(true)
		case err != nil:
			return os.NewSyscallError("write", err)
		default:
			b = b[n:]
		}
	}
	return s.watchWritable(false)
}

// watchWritable enables or disables write readiness events.
func (s *pollSocket) watchWritable(writing bool) error {
	if s.writing == writing {
		return nil
	}
	s.writing = writing
	event := s.event()
	return os.NewSyscallError("epoll_ctl", unix.EpollCtl(s.poll.fd, unix.EPOLL_CTL_MOD, s.fd, &event))
}

// stallBuffer is the receive buffer size, in bytes, of a client that has stopped reading.
// The kernel doubles this value. The buffer is small so that the server quickly detects
// that the client is not reading.
const stallBuffer = 4 << 10

// stall stops reading from the socket and implements the staller interface. The socket
// still detects a TCP reset immediately. It does not detect a FIN, which remains queued
// behind the unread data.
func (s *pollSocket) stall() error {
	if err := unix.SetsockoptInt(s.fd, unix.SOL_SOCKET, unix.SO_RCVBUF, stallBuffer); err != nil {
		return os.NewSyscallError("setsockopt", err)
	}
	s.stalled = true
	event := s.event()
	return os.NewSyscallError("epoll_ctl", unix.EpollCtl(s.poll.fd, unix.EPOLL_CTL_MOD, s.fd, &event))
}

// handleReadable performs one read. Epoll reports the socket again if more data remains.
func (s *pollSocket) handleReadable() {
	n, err := unix.Read(s.fd, s.poll.buf)
	switch {
	case errors.Is(err, unix.EAGAIN), errors.Is(err, unix.EINTR):
	case err != nil:
		s.peer.loop.fail(s.peer, os.NewSyscallError("read", err))
	case n == 0:
		s.peer.loop.fail(s.peer, io.ErrUnexpectedEOF)
	default:
		s.peer.loop.handleData(s.peer, s.poll.buf[:n])
	}
}

// close implements socket. Closing the descriptor also removes it from epoll.
func (s *pollSocket) close() {
	s.poll.sockets[s.fd] = nil
	_ = unix.Close(s.fd)
}
