//go:build slow && !race

// nats-server 2.15.2 has a data race when JetStream is restarted, because it replaces
// jsAPIRoutedReqs without a lock. The race is harmless, because both the old and the new
// queue are served.

package integration

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric"
	"hawser/cluster/fabric/core"
	"hawser/cluster/fabric/embedded"
	"hawser/cluster/fabric/fabrictest"
	"hawser/cluster/fabric/natstest"
	"hawser/cluster/fabric/status"
	"hawser/tests/testkit"
)

// smallDisk mounts a small file system for the duration of the test and returns its path.
func smallDisk(t *testing.T) string {
	t.Helper()
	return smallDiskAt(t, t.TempDir())
}

func smallDiskAt(t *testing.T, dir string) string {
	t.Helper()
	if err := os.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Mount("none", dir, "tmpfs", 0, "size=48m"); err != nil {
		t.Skipf("a small disk takes root and CAP_SYS_ADMIN: mount: %v", err)
	}
	t.Cleanup(func() {
		if err := syscall.Unmount(dir, syscall.MNT_DETACH); err != nil {
			t.Error(err)
		}
	})
	return dir
}

// fill creates a file that uses all free space on the disk that contains dir, and returns
// the file's path.
func fill(t *testing.T, dir string) string {
	t.Helper()
	f, err := os.Create(filepath.Join(dir, "ballast"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for size := 1 << 20; size >= 512; {
		if _, err := f.Write(make([]byte, size)); err != nil {
			size /= 2
		}
	}
	return f.Name()
}

func empty(t *testing.T, ballast string) {
	t.Helper()
	if err := os.Remove(ballast); err != nil {
		t.Fatal(err)
	}
}

// TestFullDisk verifies that a standalone server reports a full disk, and continues with
// the same stream after space is freed.
func TestFullDisk(t *testing.T) {
	t.Parallel()
	cfg := fabrictest.StoredConfig(t)
	cfg.Embedded.StoreDir = smallDisk(t)
	f := fabrictest.Open(t, cfg, fabrictest.NewRecorder())
	natstest.Eventually(t, "it is ready", func() bool { return f.Ready() == nil && f.HistoryReady() == nil })
	if err := fabrictest.Publish(f, "t", "h.x", []byte("before")); err != nil {
		t.Fatal(err)
	}
	before := f.Streams()[0].Epoch
	ballast := fill(t, cfg.Embedded.StoreDir)
	natstest.Eventually(t, "it says that the disk is full", func() bool {
		return f.Ready() == embedded.ErrDiskFull && f.Halted() != nil
	})
	if err := fabrictest.Publish(f, "t", "h.x", []byte("full")); err != embedded.ErrDiskFull {
		t.Errorf("got %v, want %v", err, embedded.ErrDiskFull)
	}
	empty(t, ballast)
	natstest.Eventually(t, "it goes on", func() bool { return f.Halted() == nil && f.Ready() == nil })
	if err := fabrictest.Publish(f, "t", "h.x", []byte("after")); err != nil {
		t.Fatal(err)
	}
	if got := streamed(t, f); got < 2 || f.Streams()[0].Epoch != before {
		t.Errorf("%d publications, stream %s: want 2 in %s", got, f.Streams()[0].Epoch, before)
	}
}

// TestFullDiskFreesItself verifies that history which expires while JetStream is stopped is
// removed, although the disk has no free space at all.
func TestFullDiskFreesItself(t *testing.T) {
	t.Parallel()
	cfg := fabrictest.StoredConfig(t)
	cfg.Embedded.StoreDir = smallDisk(t)
	f := fabrictest.Open(t, cfg, fabrictest.NewRecorder())
	fabrictest.EventuallyStored(t, f)
	if err := fabrictest.Publish(f, "t", "h.x", []byte("kept")); err != nil {
		t.Fatal(err)
	}
	js, err := jetstream.New(natstest.Connect(t, f.URL()))
	if err != nil {
		t.Fatal(err)
	}
	// A channel class cannot have such a short retention.
	brief := jetstream.StreamConfig{Name: "brief", MaxBytes: 16 << 20}
	_, err = js.CreateStream(t.Context(), brief)
	for i := 0; i < 20 && err == nil; i++ {
		_, err = js.Publish(t.Context(), "brief", make([]byte, 500<<10))
	}
	if err != nil {
		t.Fatal(err)
	}
	brief.MaxAge = time.Since(natstest.StreamOf(t, js.Conn(), "brief").CachedInfo().Created) + 5*time.Second
	if _, err := js.UpdateStream(t.Context(), brief); err != nil {
		t.Fatal(err)
	}
	if err := fabrictest.Publish(f, "t", "h.x", make([]byte, 500<<10)); err != nil { // shows when the update has been measured
		t.Fatal(err)
	}
	natstest.Eventually(t, "the streams are measured", func() bool { return f.Stats().DiskBytes > 21*500<<10 })
	before := f.Streams()[0].Epoch
	fill(t, cfg.Embedded.StoreDir)
	natstest.Eventually(t, "the disk is reported as full", func() bool { return f.Halted() != nil })
	if !fabrictest.PollFor(2*time.Minute, func() bool {
		return f.Halted() == nil && f.Ready() == nil && fabrictest.Publish(f, "t", "h.x", []byte("after")) == nil
	}) {
		t.Fatalf("the node has not recovered: %v", f.Ready())
	}
	if got := streamed(t, f); got < 3 || f.Streams()[0].Epoch != before {
		t.Errorf("got %d publications in epoch %s, want 3 in %s", got, f.Streams()[0].Epoch, before)
	}
}

// TestTenantCannotFillDisk verifies that a tenant whose limits exceed the disk is refused while
// another tenant can still write, and that it can delete its data.
func TestTenantCannotFillDisk(t *testing.T) {
	t.Parallel()
	const valueBytes = 100 << 10
	for name, write := range map[string]func(f *fabric.Fabric, channel int) error{
		"history": func(f *fabric.Fabric, i int) error {
			return fabrictest.Publish(f, "noisy", fmt.Sprint("h.", i), make([]byte, valueBytes))
		},
		"state": func(f *fabric.Fabric, i int) error {
			return fabrictest.SetKey(f, "noisy", fmt.Sprint("s.", i), valueBytes)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cfg := fabrictest.DiskConfig(t, 256<<20)
			cfg.Embedded.StoreDir = smallDisk(t)
			if err := os.WriteFile(filepath.Join(cfg.Embedded.StoreDir, "ballast"),
				make([]byte, 34<<20), 0o600); err != nil {
				t.Fatal(err)
			}
			refused := make(chan string, 1)
			cfg.OnDiskLimit = func(tenant string) {
				select {
				case refused <- tenant:
				default:
				}
			}
			f := fabrictest.OpenTenantNode(t, cfg, fabrictest.TenantOf("acme", 0),
				fabrictest.TenantOf("noisy", 0)).Fabric
			var err error
			written := 0
			for ; err == nil; written++ {
				err = write(f, written)
				if written%10 == 9 { // the reserve of this disk is smaller than a burst
					natstest.Eventually(t, "the data is measured", func() bool {
						return err != nil || f.Stats().StoredBytes >= int64(written)*valueBytes
					})
				}
			}
			if err != status.ErrDiskShare || natstest.Take(t, "the refused tenant", refused) != "noisy" ||
				f.Stats().DiskRefusals != 1 {
				t.Fatalf("got %v and %d refusals, want one %v", err, f.Stats().DiskRefusals, status.ErrDiskShare)
			}
			if err := errors.Join(fabrictest.Publish(f, "acme", "h.x", []byte("x")),
				fabrictest.SetKey(f, "acme", "s.x", 10),
				f.Ready()); err != nil {
				t.Errorf("another tenant: %v", err)
			}
			got := strings.Join(f.DiskProblems(false), "\n")
			if !strings.Contains(got, "writers are refused") || !strings.Contains(got, "of tenant noisy") {
				t.Errorf("got problems %q, want the refused tenant", got)
			}
			for i := range written {
				if err := f.Purge(t.Context(), "noisy", fmt.Sprint(name[:1], ".", i)); err != nil {
					t.Fatal(err)
				}
			}
			natstest.Eventually(t, "the tenant can write again", func() bool { return write(f, 0) == nil })
		})
	}
}

// TestDeletingFreesFullDisk verifies that each way to delete a tenant's data works while the
// streams are closed.
func TestDeletingFreesFullDisk(t *testing.T) {
	t.Parallel()
	const channels, valueBytes = 30, 500 << 10
	for name, remedy := range map[string]func(n *fabrictest.TenantNode){
		"remove the tenant": func(n *fabrictest.TenantNode) { n.Remove("noisy") },
		"lower its limit":   func(n *fabrictest.TenantNode) { n.Register(fabrictest.TenantOf("noisy", 1<<20)) },
		"purge": func(n *fabrictest.TenantNode) {
			for i := range channels {
				var err error // JetStream starts on a full disk at most once per minute
				if !fabrictest.PollFor(2*time.Minute,
					func() bool { err = n.Purge(n.T.Context(), "noisy", fmt.Sprint("h.", i)); return err == nil }) {
					n.T.Fatalf("cannot purge channel %d: %v", i, err)
				}
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cfg := fabrictest.DiskConfig(t, 256<<20)
			cfg.Embedded.StoreDir = smallDisk(t)
			n := fabrictest.OpenTenantNode(t, cfg, fabrictest.TenantOf("acme", 0), fabrictest.TenantOf("noisy", 0))
			for i := range channels {
				if err := fabrictest.Publish(n.Fabric, "noisy", fmt.Sprint("h.", i),
					make([]byte, valueBytes)); err != nil {
					t.Fatal(err)
				}
			}
			natstest.Eventually(t, "the data is measured", func() bool {
				return n.Stats().StoredBytes >= channels*valueBytes
			})
			if err := os.Truncate(fill(t, cfg.Embedded.StoreDir), 31<<20); err != nil { // less than the reserve is free
				t.Fatal(err)
			}
			natstest.Eventually(t, "the disk is reported as full", func() bool { return n.Halted() != nil })
			remedy(n)
			if !fabrictest.PollFor(2*time.Minute,
				func() bool {
					return n.Ready() == nil && fabrictest.Publish(n.Fabric, "acme", "h.x", []byte("x")) == nil
				}) {
				t.Fatalf("the node has not recovered: %v", n.Ready())
			}
		})
	}
}

// TestFullDisks verifies that a cluster of three servers keeps working when one disk is
// full. When all disks are full, clients receive an error that gives the cause. After space
// is freed, the cluster recovers without a restart.
func TestFullDisks(t *testing.T) {
	t.Parallel()
	c := &fabrictest.Cluster{T: t}
	var nodes []*fabric.Fabric
	for i := range 3 {
		dir := smallDisk(t)
		f := c.Open(fmt.Sprintf("n%d", i+1), func(cfg *fabric.Config) { cfg.Embedded.StoreDir = dir })
		nodes = append(nodes, f)
	}
	acked := 0
	all := func(what string, condition func(*fabric.Fabric) bool) {
		t.Helper()
		for _, f := range nodes {
			if !fabrictest.PollFor(time.Minute, func() bool { return condition(f) }) {
				t.Fatalf("%s: %s does not: ready %v, halted %v, publish %v, stream %+v",
					what, f.Parts().Config.NodeID, f.Ready(), f.Halted(),
					fabrictest.Publish(f, "t", "h.x", []byte("x")), f.Streams())
			}
		}
	}
	stores := func(f *fabric.Fabric) bool {
		if f.Ready() != nil || f.Halted() != nil || fabrictest.Publish(f, "t", "h.x", []byte("x")) != nil {
			return false
		}
		acked++
		return true
	}
	all("take publications", stores)
	fabrictest.AwaitCopies(t, nodes[0], 3)

	ballast := []string{fill(t, nodes[0].Parts().Config.Embedded.StoreDir)}
	natstest.Eventually(t, "the first closes its streams", func() bool {
		return !core.ServerOf(nodes[0].Role()).NATS().JetStreamEnabled()
	})
	all("take publications with one full disk", stores)

	for _, f := range nodes[1:] {
		ballast = append(ballast, fill(t, f.Parts().Config.Embedded.StoreDir))
	}
	all("say that the disk is full", func(f *fabric.Fabric) bool { return f.Halted() != nil })
	// A publication that arrives while the last streams are closing may get no response.
	natstest.Eventually(t, "publishers are told so", func() bool {
		return fabrictest.Publish(nodes[1], "t", "h.x", []byte("full")) == embedded.ErrDiskFull
	})

	for _, file := range ballast {
		empty(t, file)
	}
	all("take publications again", stores)
	if got := streamed(t, nodes[0]); got < acked {
		t.Errorf("%d publications in the stream, %d were acknowledged", got, acked)
	}
}

// TestReplicaAfterFailedWrite verifies that a replica has the same records as the others after one of
// its writes has failed. Only the streams are on the small disk, so neither the Raft log nor the check
// of the free space notices the failure. That also happens if a disk is full for only a moment.
func TestReplicaAfterFailedWrite(t *testing.T) {
	t.Parallel()
	c, dir := &fabrictest.Cluster{T: t}, t.TempDir()
	disk := smallDiskAt(t, filepath.Join(dir, "nats-cluster", "jetstream", "$G", "streams"))
	var nodes []*fabric.Fabric
	for i, dir := range []string{dir, t.TempDir(), t.TempDir()} {
		nodes = append(nodes, c.Open(fmt.Sprint("n", i+1), func(cfg *fabric.Config) {
			cfg.Embedded.StoreDir, cfg.Embedded.SyncInterval = dir, time.Hour
			cfg.Classes = fabrictest.DiskConfig(t, 8<<20).Classes[1:]
		}))
	}
	const stream = "HW_hw_STATE_s_all"
	write := func() bool { return fabrictest.SetKey(nodes[1], "t", "s.x", 4<<10) == nil }
	recordsOf := func(f *fabric.Fabric) string {
		all, err := core.ServerOf(f.Role()).NATS().JszAccount(&server.JSzOptions{Account: "$G", Streams: true})
		for i := 0; err == nil && i < len(all.Streams); i++ {
			if s := all.Streams[i]; s.Name == stream {
				return fmt.Sprintf("%d records up to %d", s.State.Msgs, s.State.LastSeq)
			}
		}
		return "no stream on " + f.Parts().Config.NodeID
	}
	writeAndCompare := func() {
		t.Helper()
		testkit.Within(t, time.Minute, "an update is stored", write)
		if !fabrictest.PollFor(time.Minute, func() bool { return recordsOf(nodes[0]) == recordsOf(nodes[1]) }) {
			t.Fatalf("the replica has %s, want %s", recordsOf(nodes[0]), recordsOf(nodes[1]))
		}
	}
	writeAndCompare()

	// This file reserves the space for the index that the stream writes when it stops.
	if err := os.WriteFile(filepath.Join(disk, stream, "msgs", "index.db"), make([]byte, 4<<10), 0o600); err != nil {
		t.Fatal(err)
	}
	ballast := fill(t, disk)
	testkit.Within(t, time.Minute, "JetStream stops", func() bool {
		write()
		return core.ServerOf(nodes[0].Role()).Halted() != nil
	})
	empty(t, ballast)
	for range 20 { // some of these updates replace the earlier records
		writeAndCompare()
	}
}

// streamed returns the number of publications in the stream.
func streamed(t *testing.T, f *fabric.Fabric) int {
	t.Helper()
	return int(natstest.StreamOf(t, natstest.Connect(t, f.URL()), f.Streams()[0].Stream).CachedInfo().State.Msgs)
}
