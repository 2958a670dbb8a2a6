package bare

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"hawser/edge/frame"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
)

// epollServer implements the connect, subscribe and publish commands on a single epoll
// loop. It writes each message to each subscriber separately. It does not buffer output, so
// it disconnects a subscriber whose socket buffer is full.
//
// The server accepts only the benchmark's fixed handshake key and does not validate frames,
// so it listens only on loopback.
type epollServer struct {
	// Immutable after newEpollServer.
	listener int
	addr     string // listen address
	epoll    int
	wake     int // eventfd; writing to it makes the run method return

	// Accessed only by the run method.
	conns    map[int]*epollConn // indexed by file descriptor
	channels map[string][]*epollConn
	buf      []byte
}

// epollConn is a client connection. Only the server's run method accesses it.
type epollConn struct {
	fd       int
	codec    codec.Protocol
	upgraded bool
	channel  string
	in       []byte // incomplete frame or HTTP request, or nil
}

func newEpollServer() (s *epollServer, err error) {
	s = &epollServer{listener: -1, epoll: -1, wake: -1, conns: make(map[int]*epollConn),
		channels: make(map[string][]*epollConn), buf: make([]byte, 256<<10)}
	if err := s.open(); err != nil {
		s.close()
		return nil, fmt.Errorf("bench: bare epoll: %w", err)
	}
	return s, nil
}

// open creates the epoll, eventfd and listener descriptors. The caller must call s.close
// even if there is an error.
func (s *epollServer) open() (err error) {
	if s.epoll, err = unix.EpollCreate1(unix.EPOLL_CLOEXEC); err != nil {
		return os.NewSyscallError("epoll_create1", err)
	}
	if s.wake, err = unix.Eventfd(0, unix.EFD_CLOEXEC|unix.EFD_NONBLOCK); err != nil {
		return os.NewSyscallError("eventfd", err)
	}
	if s.listener, err = unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0); err != nil {
		return os.NewSyscallError("socket", err)
	}
	if err := unix.Bind(s.listener, &unix.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}); err != nil {
		return os.NewSyscallError("bind", err)
	}
	if err := unix.Listen(s.listener, unix.SOMAXCONN); err != nil {
		return os.NewSyscallError("listen", err)
	}
	name, err := unix.Getsockname(s.listener)
	if err != nil {
		return os.NewSyscallError("getsockname", err)
	}
	s.addr = fmt.Sprintf("127.0.0.1:%d", name.(*unix.SockaddrInet4).Port)
	return errors.Join(s.watch(s.listener), s.watch(s.wake))
}

func (s *epollServer) watch(fd int) error {
	event := unix.EpollEvent{Events: unix.EPOLLIN, Fd: int32(fd)}
	return os.NewSyscallError("epoll_ctl", unix.EpollCtl(s.epoll, unix.EPOLL_CTL_ADD, fd, &event))
}

// close releases all file descriptors. Call it after the run method has returned.
func (s *epollServer) close() {
	for fd := range s.conns {
		_ = unix.Close(fd)
	}
	for _, fd := range []int{s.listener, s.wake, s.epoll} {
		if fd >= 0 {
			_ = unix.Close(fd)
		}
	}
}

// stop causes the run method to return. It may be called from any goroutine, but only
// before the server is closed.
func (s *epollServer) stop() { _, _ = unix.Write(s.wake, []byte{1, 0, 0, 0, 0, 0, 0, 0}) }

// run serves clients until the stop method is called.
func (s *epollServer) run() error {
	events := make([]unix.EpollEvent, 512)
	for {
		n, err := unix.EpollWait(s.epoll, events, -1)
		if err != nil && !errors.Is(err, unix.EINTR) {
			return fmt.Errorf("bench: bare epoll: %w", os.NewSyscallError("epoll_wait", err))
		}
		for i := range max(n, 0) {
			switch fd := int(events[i].Fd); fd {
			case s.wake:
				return nil
			case s.listener:
				s.accept()
			default:
				if c := s.conns[fd]; c != nil { // nil if an earlier event closed the connection
					s.handleReadable(c)
				}
			}
		}
	}
}

// accept takes all pending connections from the listener.
func (s *epollServer) accept() {
	for {
		fd, _, err := unix.Accept4(s.listener, unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC)
		if err != nil {
			return // the error is usually EAGAIN; after other errors, the next event triggers a retry
		}
		_ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_NODELAY, 1)
		if s.watch(fd) != nil {
			_ = unix.Close(fd)
			continue
		}
		s.conns[fd] = &epollConn{fd: fd}
	}
}

// handleReadable performs one read. Epoll reports the socket again if more data remains.
func (s *epollServer) handleReadable(c *epollConn) {
	n, err := unix.Read(c.fd, s.buf)
	switch {
	case errors.Is(err, unix.EAGAIN), errors.Is(err, unix.EINTR):
		return
	case err != nil, n == 0:
		s.closeConn(c)
		return
	}
	whole := s.buf[:n]
	if c.in != nil {
		c.in = append(c.in, whole...)
		whole = c.in
	}
	rest, ok := s.consume(c, whole)
	switch {
	case !ok:
		s.closeConn(c)
	case len(rest) == 0:
		c.in = nil
	default:
		c.in = append([]byte(nil), rest...)
	}
}

// consume processes the upgrade request and all complete frames in b, and returns the
// remaining bytes. If ok is false, the caller must close the connection.
func (s *epollServer) consume(c *epollConn, b []byte) (rest []byte, ok bool) {
	if !c.upgraded {
		end := bytes.Index(b, []byte("\r\n\r\n"))
		if end < 0 {
			return b, len(b) <= maxRequest
		}
		if !s.upgrade(c, b[:end]) {
			return nil, false
		}
		b = b[end+4:]
	}
	for len(b) > 0 {
		h, size := frame.Next(b)
		if size == 0 || size > len(b) {
			return b, size <= maxFrame
		}
		frame.Mask(b[h.Offset:size], h.Key)
		if h.Op == frame.Close || h.Op.Data() && !s.handleMessage(c, b[h.Offset:size]) {
			return nil, false
		}
		b = b[size:]
	}
	return nil, true
}

// upgrade responds to the benchmark's fixed upgrade request.
func (s *epollServer) upgrade(c *epollConn, head []byte) bool {
	c.codec = codec.Proto
	if bytes.Contains(head, []byte(codec.JSON.Subprotocol())) {
		c.codec = codec.JSON
	}
	if !bytes.Contains(head, []byte(Key)) {
		return false
	}
	c.upgraded = true
	return s.write(c, fmt.Appendf(nil, "HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"+
		"Sec-WebSocket-Accept: %s\r\nSec-WebSocket-Protocol: %s\r\n\r\n", Accept, c.codec.Subprotocol()))
}

func (s *epollServer) handleMessage(c *epollConn, payload []byte) bool {
	commands, err := codec.DecodeClient(c.codec, payload)
	if err != nil {
		return false
	}
	for _, m := range commands {
		if !s.handleCommand(c, m) {
			return false
		}
	}
	return true
}

func (s *epollServer) handleCommand(c *epollConn, m *clientv1.ClientMessage) bool {
	switch body := m.Body.(type) {
	case *clientv1.ClientMessage_Connect:
		return s.write(c, encode(c.codec, connectedMessage(m.Id)))
	case *clientv1.ClientMessage_Subscribe:
		c.channel = body.Subscribe.Channel
		s.channels[c.channel] = append(s.channels[c.channel], c)
		return s.write(c, encode(c.codec, subscribedMessage(m.Id, c.channel)))
	case *clientv1.ClientMessage_Publish:
		return s.publish(c, body.Publish)
	}
	return true
}

// publish sends a message to all subscribers of a channel. It assumes that the subscribers
// use the same wire format as the publisher. It returns false if the publisher's connection
// must be closed.
func (s *epollServer) publish(from *epollConn, m *clientv1.Publish) bool {
	push := encode(from.codec, publicationMessage(m))
	var full []*epollConn
	for _, c := range s.channels[m.Channel] {
		if !s.write(c, push) {
			full = append(full, c)
		}
	}
	for _, c := range full {
		// Reset the connection, because a FIN would be queued behind the unread data.
		_ = unix.SetsockoptLinger(c.fd, unix.SOL_SOCKET, unix.SO_LINGER, &unix.Linger{Onoff: 1})
		if c != from { // the caller closes the publisher's connection
			s.closeConn(c)
		}
	}
	return !slices.Contains(full, from)
}

// write sends b and reports whether a single system call wrote all of it.
func (s *epollServer) write(c *epollConn, b []byte) bool {
	n, err := unix.Write(c.fd, b)
	return err == nil && n == len(b)
}

func (s *epollServer) closeConn(c *epollConn) {
	delete(s.conns, c.fd)
	if c.channel != "" {
		s.channels[c.channel] = slices.DeleteFunc(s.channels[c.channel], func(o *epollConn) bool { return o == c })
	}
	_ = unix.Close(c.fd)
}

// encode returns a frame that contains m.
func encode(p codec.Protocol, m *clientv1.ServerMessage) []byte {
	op := frame.Binary
	if p.Text() {
		op = frame.Text
	}
	return frame.Append(nil, op, codec.AppendServer(nil, p, m))
}

// ServeEpoll prints the server's addresses to out and serves until ctx is done.
func ServeEpoll(ctx context.Context, out io.Writer) error {
	s, err := newEpollServer()
	if err != nil {
		return err
	}
	defer s.close()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return fmt.Errorf("bench: %w", err)
	}
	admin := &http.Server{Handler: adminHandler(), ReadHeaderTimeout: 5 * time.Second}
	failed := make(chan error, 2) // room for one error from each goroutine
	var serving sync.WaitGroup
	serving.Go(func() { failed <- admin.Serve(listener) })
	serving.Go(func() { failed <- s.run() })
	if err = json.NewEncoder(out).Encode(addresses{s.addr, listener.Addr().String()}); err == nil {
		select {
		case err = <-failed:
		case <-ctx.Done():
		}
	}
	s.stop()
	_ = admin.Close()
	serving.Wait()
	return err
}
