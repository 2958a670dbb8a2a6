package transport

import (
	"sync"
	"syscall"

	"hawser/edge/transport/tcp"
)

// AcceptOverflows returns a counter of the connection attempts that the kernel dropped because the
// accept queue of the client listener was full. Retransmissions count again. The counter is safe
// for concurrent use, keeps its value after the listener is closed, and is 0 except on Linux.
func (s *Server) AcceptOverflows() func() uint64 {
	var mu sync.Mutex
	var last uint32 // the kernel's counter wraps around
	var total uint64
	return func() uint64 {
		mu.Lock()
		defer mu.Unlock()
		if socket := s.engine.(interface{ listeningSocket() syscall.Conn }).listeningSocket(); socket != nil {
			if drops, ok := tcp.ListenDrops(socket); ok {
				total, last = total+uint64(drops-last), drops
			}
		}
		return total
	}
}

// listeningSocket returns nil before Serve, and for a simulated listener.
func (e *goroutineEngine) listeningSocket() syscall.Conn {
	e.mu.Lock()
	defer e.mu.Unlock()
	socket, _ := e.listener.(syscall.Conn)
	return socket
}
