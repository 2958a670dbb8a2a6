package placement

import (
	"sync"

	"github.com/hashicorp/raft"
)

// receivedBeats counts the heartbeats that raft is handling. raft handles them on the
// transport's goroutines, which its Shutdown does not wait for. A heartbeat of a new term
// writes to the store, and raft panics when that is closed.
type receivedBeats struct {
	mu       sync.Mutex
	closed   bool           // guarded by mu
	handling sync.WaitGroup // Add only while not closed
}

// SetHeartbeatHandler implements raft.Transport. After close, heartbeats get no answer, as
// from a raft that has stopped.
func (b beats) SetHeartbeatHandler(handle func(raft.RPC)) {
	b.NetworkTransport.SetHeartbeatHandler(func(rpc raft.RPC) {
		if b.received.begin() {
			defer b.received.handling.Done()
			handle(rpc)
		}
	})
}

// begin counts a heartbeat, and reports false after close.
func (r *receivedBeats) begin() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.closed {
		r.handling.Add(1)
	}
	return !r.closed
}

// close refuses further heartbeats and waits for those under way.
func (r *receivedBeats) close() {
	r.mu.Lock()
	r.closed = true
	r.mu.Unlock()
	r.handling.Wait()
}
