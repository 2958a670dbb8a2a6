package placement

import (
	"sync"

	"github.com/hashicorp/raft"
)

// heartbeatGate tracks the incoming heartbeats that raft is handling, so that Close can
// wait for them. raft handles heartbeats on the transport's goroutines, and raft's Shutdown
// does not wait for those goroutines. A heartbeat with a new term causes a write to the
// store, which makes raft panic if the store is closed.
type heartbeatGate struct {
	mu       sync.Mutex
	closed   bool           // guarded by mu
	handling sync.WaitGroup // Add must not be called once the "closed" field is true
}

// SetHeartbeatHandler implements raft.Transport. Once the heartbeatGate is closed,
// heartbeats are left unanswered, as if raft had already stopped.
func (b heartbeatTransport) SetHeartbeatHandler(handle func(raft.RPC)) {
	b.NetworkTransport.SetHeartbeatHandler(func(rpc raft.RPC) {
		if b.received.begin() {
			defer b.received.handling.Done()
			handle(rpc)
		}
	})
}

// begin records that an incoming heartbeat is being handled. It returns false if the
// heartbeatGate is closed.
func (r *heartbeatGate) begin() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.closed {
		r.handling.Add(1)
	}
	return !r.closed
}

// close rejects further heartbeats and waits for the heartbeats in progress.
func (r *heartbeatGate) close() {
	r.mu.Lock()
	r.closed = true
	r.mu.Unlock()
	r.handling.Wait()
}
