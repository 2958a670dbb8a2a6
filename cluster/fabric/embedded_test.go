package fabric

import (
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/embedded"
	"hawser/cluster/fabric/natstest"
	"hawser/tests/testkit"
)

// TestStreamsOutliveARestartAndAreGuarded uses a real server to verify that streams survive
// a restart and are protected against a change of mode.
func TestStreamsOutliveARestartAndAreGuarded(t *testing.T) {
	cfg := testConfig()
	cfg.Embedded.JetStream = true
	cfg.Embedded.StoreDir = t.TempDir()
	f := openFabric(t, cfg, newRecorder())
	eventuallyReady(t, f)
	js := jetStream(t, f)
	if _, err := js.AddStream(&nats.StreamConfig{Name: "S", Subjects: []string{"s.>"}}); err != nil {
		t.Fatal(err)
	}
	if _, err := js.Publish("s.a", []byte("x")); err != nil {
		t.Fatal(err)
	}
	closeFabric(t, f)

	inCluster := cfg
	inCluster.Embedded.Cluster = embedded.Cluster{Name: "c", Listen: "127.0.0.1:0"}
	if g, err := Open(t.Context(), inCluster, newRecorder()); err == nil {
		closeFabric(t, g)
		t.Fatal("a cluster started over standalone streams")
	}
	f = openFabric(t, cfg, newRecorder())
	info, err := jetStream(t, f).StreamInfo("S")
	if err != nil {
		t.Fatalf("the stream is lost: %v", err)
	}
	if info.State.Msgs != 1 {
		t.Errorf("got %d messages, want 1", info.State.Msgs)
	}
}

// TestLoneClusterNodeIsForming verifies that a clustered node without peers is not ready,
// because it has no JetStream leader.
func TestLoneClusterNodeIsForming(t *testing.T) {
	cfg := testConfig()
	cfg.Embedded.JetStream = true
	cfg.Embedded.StoreDir = t.TempDir()
	cfg.Embedded.Cluster = embedded.Cluster{
		Name:   "c",
		Listen: "127.0.0.1:0",
		Routes: []string{"nats://" + testkit.RefusingAddress(t)},
	}
	f := openFabric(t, cfg, newRecorder())
	if err := f.Ready(); err == nil || !strings.Contains(err.Error(), "no JetStream leader yet") {
		t.Errorf("got %v, want an error about the missing JetStream leader", err)
	}
}

func jetStream(t *testing.T, f *Fabric) nats.JetStreamContext {
	t.Helper()
	js, err := natstest.Connect(t, f.URL()).JetStream()
	if err != nil {
		t.Fatal(err)
	}
	return js
}
