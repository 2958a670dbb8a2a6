//go:build slow

package placement

import (
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"

	"hawser/tests/testkit"
)

// The leader's Raft heartbeats need no disk, so the others would otherwise keep a leader that can commit nothing.
func TestSuspendedLeaderIsReplaced(t *testing.T) {
	c, _ := three(t, nil)
	stalled := c.leader()
	hold, err := stalled.store.db.Begin(true) // every write now waits
	if err != nil {
		t.Fatal(err)
	}
	release := sync.OnceFunc(func() { _ = hold.Rollback() })
	defer release()
	stalled.raft.Barrier(0)
	stalled.SetSuspended(true)
	if _, isKnown := stalled.Leader(); stalled.IsLeader() || isKnown {
		t.Error("the suspended member still reports a leader")
	}
	c.do(setWeight("n1", 150))

	release()
	stalled.SetSuspended(false)
	weightAt(t, stalled, "n1", 150)
}

// failingStore fails its next writes.
type failingStore struct {
	*raft.InmemStore
	failures atomic.Int32
}

func (s *failingStore) SetUint64(key []byte, value uint64) error {
	if s.failures.Add(-1) >= 0 {
		return syscall.EIO
	}
	return s.InmemStore.SetUint64(key, value)
}

func TestTermIsStoredAfterWriteErrors(t *testing.T) {
	g := newTestCluster(t, nil).start("n1")
	disk, key := &failingStore{InmemStore: raft.NewInmemStore()}, []byte("CurrentTerm")
	patient := &patientStore{StableStore: disk, streams: g.streams}
	patient.isRunning.Store(true)
	disk.failures.Store(3)
	err := patient.SetUint64(key, 7)
	if got, _ := disk.GetUint64(key); err != nil || got != 7 {
		t.Fatalf("got term %d and %v, want 7", got, err)
	}

	disk.failures.Store(1 << 30)
	ended := make(chan error, 1)
	go func() { ended <- patient.SetUint64(key, 8) }()
	if err := g.Close(testkit.Context(t)); err != nil {
		t.Fatal(err)
	}
	if err := <-ended; err != nil || !g.streams.isSuspended.Load() {
		t.Errorf("during Close: got %v, want no error, and no way to send the term", err)
	}
}
