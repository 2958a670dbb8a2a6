package embedded

import "time"

// closedPortPause slows the server's accept loop, which keeps retrying after RefuseConnections. It is
// also the longest time by which that loop delays Close.
const closedPortPause = 5 * time.Millisecond

// RefuseConnections permanently closes the NATS port. Call it before backends are disconnected from a
// stopping server. nats.js waits for 20s if a new connection ends during the login.
//
// Existing connections stay open, and the node can still connect within the process.
func (e *Server) RefuseConnections() {
	if e == nil {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.gates.refuseClients()
	if e.listener != nil {
		e.refusing.Store(true)
		_ = e.listener.Close() // fails only if the listener is already closed
	}
}
