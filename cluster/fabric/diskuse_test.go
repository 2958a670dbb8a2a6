package fabric

import (
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"hawser/cluster/fabric/embedded"
	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/natstest"
	"hawser/cluster/fabric/status"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/bytesize"
	"hawser/proto/support/channelrule"
	"hawser/tests/testkit"
)

// diskConfig has a history class and a state class with the given limit. The server's periodic
// compaction does not run during a test.
func diskConfig(t *testing.T, maxBytes int64) Config {
	cfg := storedConfig(t)
	cfg.Embedded.SyncInterval = time.Hour
	cfg.Classes = history.Classes{
		{Rule: channelrule.Rule{
			Pattern:         "h.>",
			Class:           channelrule.History,
			HistoryMessages: 1,
			HistoryBytes:    bytesize.Size(maxBytes),
		}},
		{Rule: channelrule.Rule{
			Pattern:    "s.>",
			Class:      channelrule.State,
			StateAge:   time.Hour,
			StateBytes: bytesize.Size(maxBytes),
			StateLease: time.Hour,
		}},
	}
	return cfg
}

func setKey(f *Fabric, tenant, channel string, bytes int) error {
	done := make(chan error, 1)
	set := &clientv1.Operation{Op: "set", Key: "k", Data: []byte(`"` + strings.Repeat("x", bytes) + `"`)}
	f.States().Update(tenant, &clientv1.Update{Channel: channel, Ops: []*clientv1.Operation{set}}, "", "", false, func(_ *clientv1.Position, err error) { done <- err })
	return <-done
}

func sizeOfFiles(dir string) (bytes int64) {
	_ = filepath.WalkDir(dir, func(_ string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			if info, err := entry.Info(); err == nil { // compaction removes files at any time
				bytes += info.Size()
			}
		}
		return nil
	})
	return bytes
}

// TestDeadRecordsAreCompacted replaces one large value many times, and leaves a small record of
// another channel in every file.
func TestDeadRecordsAreCompacted(t *testing.T) {
	testkit.SkipIfShort(t)
	if testkit.Race(t) {
		t.Skip("large records are too slow with the race detector")
	}
	t.Parallel()
	cfg := diskConfig(t, 8<<20)
	f := openTenantNode(t, cfg, tenantOf("acme", 0)).Fabric
	write := func(channel string, bytes int) {
		for _, try := range []func() error{
			func() error { return setKey(f, "acme", "s."+channel, bytes) },
			func() error { return publish(f, "acme", "h."+channel, make([]byte, bytes)) },
		} {
			natstest.Eventually(t, "the write is stored", func() bool { return try() == nil })
		}
	}
	for i := range 200 {
		if write("busy", 200<<10); i%10 == 0 {
			write(fmt.Sprint("quiet-", i), 1)
		}
	}
	const allowed = 2 * 9 << 20 // two streams, each with 8 MiB of dead records
	var files, reported int64
	if !natstest.Poll(func() bool {
		files, reported = sizeOfFiles(cfg.Embedded.StoreDir), f.TenantDisk("acme")
		return files <= allowed && reported <= files && reported > files-1<<20
	}) {
		t.Fatalf("got %d bytes of files and a report of %d, want the same size of at most %d", files, reported, allowed)
	}
	for i := 0; i < 200; i += 10 {
		ops, _, err := f.States().Read(t.Context(), "acme", fmt.Sprint("s.quiet-", i), nil)
		kept, errHistory := f.Retained(t.Context(), "acme", fmt.Sprint("h.quiet-", i))
		if err != nil || errHistory != nil || len(ops) != 1 || kept.Messages != 1 {
			t.Errorf("quiet channel %d: got %v, %v and %+v, %v, want one key and one publication", i, ops, err, kept, errHistory)
		}
	}
}

func TestPausingNeedsMajorityOfReplicas(t *testing.T) {
	var d diskUse
	start, excess := time.Now(), map[string]int{"three": 3}
	for i, step := range []struct {
		report diskReport
		after  time.Duration
		want   bool
	}{
		{diskReport{Node: "a", Excess: excess}, 0, false},
		{diskReport{Node: "a", Excess: excess}, 0, false},
		{diskReport{Node: "b", Excess: excess}, 0, true},
		{diskReport{Node: "b"}, 0, false},
		{diskReport{Node: "c", Stopped: true}, 0, true},
		{diskReport{Node: "a", Excess: excess}, 4 * time.Second, false}, // the report of c has expired
		{diskReport{Node: "a", Stopped: true}, 4 * time.Second, false},
		{diskReport{Node: "b", Stopped: true}, 4 * time.Second, false}, // writers get ErrDiskFull instead
	} {
		step.report.at = start.Add(step.after)
		if d.record(&step.report); d.isPaused("three") != step.want || d.isPaused("other") {
			t.Errorf("step %d: got paused %v, want %v for one stream", i, *d.paused.Load(), step.want)
		}
	}
}

func TestStreamsHaveNoOwnerWithoutHistory(t *testing.T) {
	if got := new(Fabric).ownerOfStream("HW_hw_JOURNAL"); got != "" {
		t.Errorf("got owner %q for the journal", got)
	}
}

func TestPausedOwnerIncludesNewStreams(t *testing.T) {
	var d diskUse
	full := embedded.Footprint{Stream: "HW_a+noisy+1", Owner: "+noisy", Replicas: 1, Excess: embedded.OwnerFillsLowDisk}
	d.record(newDiskReport("a", &embedded.Storage{Streams: []embedded.Footprint{full}}, time.Now()))
	for stream, want := range map[string]bool{"HW_a+noisy+1": true, "HW_b+noisy+2": true, "HW_a+acme+3": false, "HW_a": false} {
		if got := d.isPaused(stream); got != want {
			t.Errorf("%s: got paused %v, want %v", stream, got, want)
		}
	}
}

// TestReportOfAnotherNodePausesWriters covers a writer whose node does not store the stream.
func TestReportOfAnotherNodePausesWriters(t *testing.T) {
	t.Parallel()
	f := openFabric(t, diskConfig(t, 8<<20), newRecorder())
	eventuallyStored(t, f)
	remote := &Fabric{cfg: Config{NodeID: "remote"}, nodes: f.nodes}
	storage := new(embedded.Storage)
	for _, s := range f.Streams() {
		storage.Streams = append(storage.Streams, embedded.Footprint{Stream: s.Stream, Replicas: 1, Excess: embedded.ExceedsLimit})
	}
	natstest.Eventually(t, "writers are refused", func() bool {
		remote.handleStorage(storage, time.Now())
		return publish(f, "t", "h.x", []byte("x")) == status.ErrDiskShare && setKey(f, "t", "s.x", 1) == status.ErrDiskShare
	})
	remote.handleStorage(new(embedded.Storage), time.Now())
	natstest.Eventually(t, "writers are accepted", func() bool { return publish(f, "t", "h.x", []byte("x")) == nil && setKey(f, "t", "s.x", 1) == nil })
}
