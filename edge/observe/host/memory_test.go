package host

import (
	"context"
	"runtime"
	"runtime/debug"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"hawser/tests/testkit"
)

// TestTrim verifies that memory left in a sync.Pool after a burst is eventually released,
// even if the program allocates nothing more.
func TestTrim(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(-1)) // an automatic collection would start emptying the pool
	// Collect the garbage of earlier tests now. Sweeping it later would shrink the heap during the burst.
	runtime.GC()
	testkit.Bubble(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		var loop sync.WaitGroup
		loop.Go(func() { TrimMemory(ctx) })
		defer loop.Wait()
		defer cancel()
		synctest.Wait() // let TrimMemory sample the heap before the burst
		before := readHeap()
		var buffers sync.Pool
		for range 8 {
			buffers.Put(new([16 << 20]byte))
		}
		if held := readHeap().objects - before.objects; held < 100<<20 {
			t.Fatalf("the pool holds %d bytes, want 128 MiB", held)
		}
		<-time.After(time.Minute)
		if after := readHeap(); after.objects > before.objects+16<<20 || after.unused > trimSlack+after.live/4 {
			t.Errorf("a minute later: %+v, want about %+v", after, before)
		}
		runtime.KeepAlive(&buffers)
	})
}
