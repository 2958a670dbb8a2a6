package transport

import (
	"sync"
	"syscall"

	"hawser/edge/transport/tcp"
)

// AcceptOverflows returns a function that reports how many connection attempts the kernel
// has dropped because the client listener's accept queue was full. Each retransmission is
// counted separately. The function is safe for concurrent use, and returns the last count
// after the listener is closed. It always returns 0 on systems other than Linux.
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

// listeningSocket returns the listener's socket. It returns nil before Serve is called, or
// if the listener is simulated.
func (e *goroutineEngine) listeningSocket() syscall.Conn {
	e.mu.Lock()
	defer e.mu.Unlock()
	socket, _ := e.listener.(syscall.Conn)
	return socket
}
