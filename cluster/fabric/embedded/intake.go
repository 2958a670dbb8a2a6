package embedded

import (
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats-server/v2/server"
)

// maxLoginDelay limits how long a backend's login is delayed. The NATS client libraries try their
// next server after 2s.
const maxLoginDelay = 5 * time.Second

// intake delays the logins of backends while the server could not deliver their publications. The
// zero value is open.
type intake struct {
	mu      sync.Mutex
	held    chan struct{} // nil while backends may log in, and otherwise closed when the hold ends; guarded by mu
	stopped bool          // guarded by mu
}

func (in *intake) set(open bool) {
	in.mu.Lock()
	defer in.mu.Unlock()
	switch {
	case open && in.held != nil:
		close(in.held)
		in.held = nil
	case !open && in.held == nil && !in.stopped:
		in.held = make(chan struct{})
	}
}

// await waits until backends may log in. It returns false if that takes too long.
func (in *intake) await() bool {
	if held, _ := in.state(); held != nil {
		timeout := time.NewTimer(maxLoginDelay)
		defer timeout.Stop()
		select {
		case <-held:
		case <-timeout.C:
			return false
		}
	}
	_, stopped := in.state()
	return !stopped
}

func (in *intake) state() (held <-chan struct{}, stopped bool) {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.held, in.stopped
}

// close ends all waits, because the server cannot shut down before they have ended.
func (in *intake) close() {
	in.mu.Lock()
	in.stopped = true
	in.mu.Unlock()
	in.set(true)
}

// isBackend reports whether a connection belongs neither to this node nor to another node that uses this server.
// The server's own node may be waiting for the peer heartbeats of such a node.
func isBackend(c server.ClientAuthentication) bool {
	address := c.RemoteAddress()
	words := strings.Fields(c.GetOpts().Name) // a node's connection is named "hawser <node> <purpose>"
	return address != nil && address.Network() != "pipe" && (len(words) < 3 || words[0] != "hawser")
}

// SetAccepting sets whether backends can log in to the server. While they cannot, their
// logins wait, and their connections are closed after a few seconds so that they try another server.
func (e *Server) SetAccepting(accepting bool) {
	if e != nil {
		e.intake.set(accepting)
	}
}
