package uplink

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"time"
)

// A Purpose is the first byte in a tunnel. The core node responds with one of the two bytes below.
type Purpose byte

const (
	// ForNode is the purpose of a node's own NATS connection.
	ForNode Purpose = 'n'
	// ForBackend is the purpose of a connection that a backend has opened to the node's NATS port.
	ForBackend Purpose = 'b'

	accepted, refused = '+', '-'
)

const (
	// maxTunnels limits the tunnels of one node, so that its backends cannot use up the core node's descriptors.
	maxTunnels = 4096
	// greetingTimeout limits the exchange of the first two bytes.
	greetingTimeout = 10 * time.Second
	// drainTimeout is how long the server may take to process the rest after a backend has stopped sending.
	drainTimeout = 10 * time.Second
)

// ErrRefused is returned by Greet if the other node does not accept NATS connections.
var ErrRefused = errors.New("it is starting, stopping, cut off or no longer a core node")

// Greet opens a tunnel over a new connection to the peer port of a core node. It closes the connection
// if it fails.
func Greet(ctx context.Context, conn net.Conn, purpose Purpose) error {
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	message := []byte{byte(purpose)}
	_, err := conn.Write(message)
	if err == nil {
		_, err = io.ReadFull(conn, message)
	}
	switch {
	case !stop():
		return context.Cause(ctx)
	case err == nil && message[0] == accepted:
		return nil
	case err == nil:
		err = ErrRefused
	}
	_ = conn.Close()
	return err
}

// A Host passes tunnels on to the NATS server of this node.
type Host struct {
	// Immutable after NewHost.
	listener net.Listener
	connect  func(Purpose) (net.Conn, error)
	ctx      context.Context // canceled by Close
	cancel   context.CancelFunc
	running  sync.WaitGroup

	mu      sync.Mutex
	tunnels map[tunnelOwner]int // guarded by mu; has no zero entries
}

type tunnelOwner struct {
	node    string
	purpose Purpose
}

// NewHost accepts tunnels until Close is called. The connect function opens a connection to the server, or
// returns an error to refuse the tunnel. The listener's connections must be authenticated.
func NewHost(listener net.Listener, connect func(Purpose) (net.Conn, error)) *Host {
	h := &Host{listener: listener, connect: connect, tunnels: make(map[tunnelOwner]int)}
	h.ctx, h.cancel = context.WithCancel(context.Background())
	h.running.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return // the peer port reports only that it was closed
			}
			h.running.Go(func() { h.serve(conn) })
		}
	})
	return h
}

// Close ends all tunnels and waits for their goroutines. It does nothing if h is nil.
func (h *Host) Close() {
	if h == nil {
		return
	}
	h.cancel()
	_ = h.listener.Close()
	h.running.Wait()
}

// Nodes returns the number of nodes whose own connections use this node's server. It is 0 if h is nil.
func (h *Host) Nodes() (n int) {
	if h == nil {
		return 0
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	for owner := range h.tunnels {
		if owner.purpose == ForNode {
			n++
		}
	}
	return n
}

// Tunnels returns the number of open tunnels. It is 0 if h is nil.
func (h *Host) Tunnels() (n int) {
	if h == nil {
		return 0
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, count := range h.tunnels {
		n += count
	}
	return n
}

// count changes the number of an owner's tunnels, and returns the new number.
func (h *Host) count(owner tunnelOwner, change int) int {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.tunnels[owner] += change; h.tunnels[owner] == 0 {
		delete(h.tunnels, owner)
	}
	return h.tunnels[owner]
}

func (h *Host) serve(tunnel net.Conn) {
	defer tunnel.Close()
	defer context.AfterFunc(h.ctx, func() { _ = tunnel.SetDeadline(time.Now()); _ = tunnel.Close() })()
	_ = tunnel.SetDeadline(time.Now().Add(greetingTimeout)) // fails only if the next read does too
	var greeting [1]byte
	if _, err := io.ReadFull(tunnel, greeting[:]); err != nil {
		return
	}
	owner := tunnelOwner{purpose: Purpose(greeting[0])}
	if peer, ok := tunnel.(interface{ PeerNode() string }); ok {
		owner.node = peer.PeerNode()
	}
	isAllowed := h.count(owner, 1) <= maxTunnels && (owner.purpose == ForNode || owner.purpose == ForBackend)
	defer h.count(owner, -1)
	var server net.Conn
	if isAllowed {
		server, _ = h.connect(owner.purpose) // the readiness of this node explains a refusal
	}
	if server == nil {
		_, _ = tunnel.Write([]byte{refused})
		return
	}
	defer server.Close()
	if _, err := tunnel.Write([]byte{accepted}); err == nil {
		_ = tunnel.SetDeadline(time.Time{})
		splice(tunnel, server)
	}
}

// splice copies in both directions until either side closes its connection.
func splice(tunnel, server net.Conn) {
	var sending sync.WaitGroup
	sending.Go(func() {
		_, _ = io.Copy(server, tunnel)
		if half, ok := server.(interface{ CloseWrite() error }); ok {
			_ = half.CloseWrite()
			_ = server.SetReadDeadline(time.Now().Add(drainTimeout))
		} else {
			_ = server.Close() // an in-process connection has no buffer, so the server has read everything
		}
		_ = tunnel.SetWriteDeadline(time.Now().Add(drainTimeout))
	})
	_, err := io.Copy(tunnel, server)
	if err == nil { // the server has closed the connection
		_ = tunnel.SetReadDeadline(time.Now())
	} else {
		_ = tunnel.SetReadDeadline(time.Now().Add(drainTimeout))
	}
	_ = server.SetWriteDeadline(time.Now().Add(drainTimeout))
	sending.Wait()
}
