package embedded

import (
	"fmt"
	"math"

	"github.com/nats-io/nats-server/v2/server"
)

// ReleaseClients closes all network connections, so that they reconnect to another
// server. It returns the number of connections closed. The node's own in-process
// connections stay open.
//
// New connections are still accepted. See SetAccepting.
func (e *Server) ReleaseClients() (released int, err error) {
	if e == nil || !e.running.Load() {
		return 0, nil
	}
	open, err := e.server.Connz(&server.ConnzOptions{Limit: math.MaxInt32})
	if err != nil {
		return 0, fmt.Errorf("embedded NATS: cannot list connections: %w", err)
	}
	for _, c := range open.Conns {
		if c.Port != 0 && e.server.DisconnectClientByID(c.Cid) == nil { // fails only if the connection is already closed
			released++
		}
	}
	return released, nil
}
