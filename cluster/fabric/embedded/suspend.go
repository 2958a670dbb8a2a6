package embedded

import (
	"sync"
	"sync/atomic"

	"hawser/cluster/fabric/status"
)

// JetStream cannot be stopped while the disk hangs, because its goroutines wait for the disk while they hold its locks.
// Its quiet streams would meanwhile keep their leader, and the server would give outdated responses to the requests of
// other nodes. A suspended JetStream therefore receives no messages, and looks to the other servers as if it had
// crashed. diskLoop restarts it when the suspension has ended.

// ErrDiskStalled is returned for channels with history while JetStream is suspended.
var ErrDiskStalled = status.Unavailable("the disk has stalled; channels with history are unavailable on this node")

// A suspension is the state of Suspend and Resume.
type suspension struct {
	isActive atomic.Bool

	mu      sync.Mutex     // keeps Suspend from adding to waiting during a call of its Wait
	waiting sync.WaitGroup // the goroutines of Suspend, which may wait for the disk
}

// Suspend takes this server's JetStream out of the cluster until Resume is called. It does not wait for the disk.
func (e *Server) Suspend() {
	if e == nil || e.store == nil || !e.clustered || !e.running.Load() {
		return
	}
	s := &e.disk.suspension
	if s.isActive.Swap(true) {
		return
	}
	e.disk.halt(ErrDiskStalled)
	deafenCluster(e.server)
	if !s.mu.TryLock() {
		return // diskLoop is already waiting for an earlier suspension, and stops JetStream next
	}
	defer s.mu.Unlock()
	for _, v := range e.witness.all() {
		v.withdraw(false)
		v.stopReads()
		s.waiting.Go(func() { deafenStream(v.replica) })
	}
	for _, group := range raftGroups(e.server) {
		s.waiting.Go(func() {
			// A follower would otherwise raise its term, and depose the leader when it returns. A leader either
			// hands its role over, or blocks and stops sending Raft heartbeats.
			group.SetObserver(true)
			_ = group.StepDown() // fails only on a follower
		})
	}
}

// Resume lets diskLoop restart a suspended JetStream.
func (e *Server) Resume() {
	if e != nil && e.disk.suspension.isActive.Load() {
		e.disk.mustRestart.Store(true)
		e.disk.suspension.isActive.Store(false)
	}
}

// await waits for the goroutines of Suspend.
func (s *suspension) await() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.waiting.Wait()
}
