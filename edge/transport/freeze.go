package transport

import (
	"context"
	"errors"
	"syscall"

	"hawser/actors"
	"hawser/actors/ports"
	handoverv1 "hawser/proto/support/handover/v1"
)

// ErrCannotCarry is returned by Server.Carrier if the server does not use the poll engine.
var ErrCannotCarry = errors.New("transport: only the poll engine can pass its sockets to another process")

// Carrier passes a server's sockets to the next process during an in-place upgrade, and takes
// them over from the previous process. Only one goroutine may use it at a time. See "In-place
// upgrades" in DESIGN.md.
type Carrier interface {
	// Listener returns the client listener's socket, or nil before Serve has started.
	Listener() syscall.Conn
	// Conns returns the connections that can be carried.
	Conns() map[*actors.Conn]bool
	// Tunnels returns how many of the clients that this node relays can be carried.
	Tunnels() int
	// PauseAccepting leaves new sockets in the kernel's accept queue, and closes idle HTTP
	// connections so that their next request waits there too. TLS sockets that wait for a turn are
	// admitted or closed at once. The returned function must be called, after Server.Stop if the
	// server is not to accept again.
	PauseAccepting() (resume func())
	// Handshakes returns the number of sockets that cannot be carried until they have completed
	// their TLS and WebSocket handshakes, or their request for an event stream or its commands.
	Handshakes() int
	// Freeze stops reading from all sockets, and suspends their timeouts. Connections that are
	// waiting to be placed are first opened on this node. Clients are closed if they are relayed from or
	// to a node that has not responded when ctx is done.
	Freeze(ctx context.Context) Frozen
	// Adopt serves the sockets of the previous process, and takes ownership of their descriptors.
	// It does not read from them until Thaw is called. The second result is the number of
	// connections that were restored. A socket that cannot be restored is closed.
	Adopt(state *handoverv1.Process, attach Reattach) (f Frozen, conns int)
}

// Reattach restores the connection with the given record number. It must call bind unless it
// returns an error. It is called concurrently.
type Reattach func(record uint32, t ports.Transport, remote string, bind func(*actors.Conn)) error

// Frozen is a set of sockets that are not being read. Its user must end it with Thaw or Release.
type Frozen interface {
	// Conns returns the connections that can be carried.
	Conns() map[*actors.Conn]bool
	// Export stops all writes, and adds everything that can be carried to the state. The callback returns
	// the record number of a connection, or false if the connection cannot be carried. The result is
	// the number of relayed clients that are closed without a call.
	Export(state *handoverv1.Process, carry func(*actors.Conn) (record uint32, ok bool)) (closed int)
	// Thaw resumes reading and writing. The result of Export must not be used afterward.
	Thaw()
	// Release removes the exported sockets from the server without closing them or notifying
	// their actors. The server never writes again, and must be closed.
	Release()
}

// carrierEngine is an Engine that can carry its sockets.
type carrierEngine interface{ carrier() Carrier }

// Carrier returns the server's Carrier, or ErrCannotCarry.
func (s *Server) Carrier() (Carrier, error) {
	if e, ok := s.engine.(carrierEngine); ok {
		return e.carrier(), nil
	}
	return nil, ErrCannotCarry
}
