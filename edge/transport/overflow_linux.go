package transport

import "syscall"

// listeningSocket returns nil before Serve.
func (e *pollEngine) listeningSocket() syscall.Conn {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.accepter == nil {
		return nil
	}
	return e.accepter
}
