package embedded

import (
	"net"
	"reflect"
	"sync"

	"github.com/nats-io/nats-server/v2/server"
)

// RefuseConnections permanently closes the client port. Call it before backends are disconnected from a
// stopping server. nats.js waits for 20s if a new connection ends during the login.
func (e *Server) RefuseConnections() {
	if e == nil {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.gates.refuseClients()
	if e.running.Load() && checkInternals(server.VERSION, reflect.TypeFor[server.Server]()) == nil {
		closeListener(e.server)
	}
}

// closeListener performs the first step of lameDuckMode in nats-server. The public LameDuckShutdown
// would also stop JetStream and close the node's own links.
func closeListener(s *server.Server) {
	mu, listener, isLame := fieldOf[sync.RWMutex](s, "mu"), fieldOf[net.Listener](s, "listener"), fieldOf[bool](s, "ldm")
	mu.Lock()
	defer mu.Unlock()
	if *listener == nil {
		return
	}
	stopped := make(chan bool, 1)
	*isLame, *fieldOf[chan bool](s, "ldmCh") = true, stopped
	_ = (*listener).Close()
	*listener = nil
	mu.Unlock()
	<-stopped
	mu.Lock()
	*isLame = false // the server must still accept connections within the process
}
