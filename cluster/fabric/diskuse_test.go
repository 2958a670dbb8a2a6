package fabric

import (
	"strings"
	"testing"
	"time"

	"hawser/cluster/fabric/embedded"
	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/natstest"
	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/storage"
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
	f.States().Update(tenant, &clientv1.Update{Channel: channel, Ops: []*clientv1.Operation{set}}, "", "", false,
		func(_ *clientv1.Position, err error) { done <- err })
	return <-done
}

// TestReportOfAnotherNodePausesWriters covers a writer whose node does not store the stream.
func TestReportOfAnotherNodePausesWriters(t *testing.T) {
	t.Parallel()
	f := openFabric(t, diskConfig(t, 8<<20), newRecorder())
	eventuallyStored(t, f)
	remote := storage.NewDisks(storage.Config{Endpoint: &bus.Endpoint{Node: "remote", Nodes: f.endpoint.Nodes}})
	measured := new(embedded.Storage)
	for _, s := range f.Streams() {
		measured.Streams = append(measured.Streams, embedded.Footprint{
			Stream:   s.Stream,
			Replicas: 1,
			Excess:   embedded.ExceedsLimit,
		})
	}
	natstest.Eventually(t, "writers are refused", func() bool {
		remote.Measure(measured, time.Now())
		return publish(f, "t", "h.x", []byte("x")) == status.ErrDiskShare &&
			setKey(f, "t", "s.x", 1) == status.ErrDiskShare
	})
	remote.Measure(new(embedded.Storage), time.Now())
	natstest.Eventually(t, "writers are accepted", func() bool {
		return publish(f, "t", "h.x", []byte("x")) == nil && setKey(f, "t", "s.x", 1) == nil
	})
}
