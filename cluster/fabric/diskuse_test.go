package fabric

import (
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
