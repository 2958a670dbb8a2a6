package embedded

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/streams"
	"hawser/proto/support/conditions"
	"hawser/tests/testkit"
)

var quietLog = conditions.NewLog(slog.New(slog.DiscardHandler))

// soleOptions returns the options of a node that is alone and can be joined.
func soleOptions(dir string) Options {
	return Options{
		NodeID: "n1",
		Config: Config{Listen: "127.0.0.1:0", JetStream: true, StoreDir: dir, SyncInterval: time.Minute, Alone: true,
			Cluster: Cluster{Name: "c", Listen: "127.0.0.1:0"}},
	}
}

// startWithClient starts a server and connects to its JetStream API.
func startWithClient(t *testing.T, cfg Options) (*Server, jetstream.JetStream) {
	t.Helper()
	e, err := Start(t.Context(), cfg, quietLog)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(e.Close)
	connection, err := e.connectUser()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(connection.Close)
	js, err := jetstream.New(connection)
	if err != nil {
		t.Fatal(err)
	}
	return e, js
}

// fillStream creates a stream with three messages, and returns its creation time.
func fillStream(t *testing.T, js jetstream.JetStream, name string, storage jetstream.StorageType) time.Time {
	t.Helper()
	var s jetstream.Stream
	testkit.Eventually(t, "stream "+name+" is created", func() bool {
		var err error
		s, err = js.CreateStream(t.Context(), jetstream.StreamConfig{
			Name:       name,
			Storage:    storage,
			DenyDelete: true,
			DenyPurge:  true,
		})
		return err == nil
	})
	for _, text := range []string{"1", "2", "3"} {
		if _, err := js.Publish(testkit.Context(t), name, []byte(text), jetstream.WithMsgID(text)); err != nil {
			t.Fatal(err)
		}
	}
	return streams.Created(s.CachedInfo())
}

// wantStream checks that a stream is the one that fillStream created, including the message
// IDs that it remembers.
func wantStream(t *testing.T, js jetstream.JetStream, name string, created time.Time) {
	t.Helper()
	s, err := js.Stream(testkit.Context(t), name)
	if err != nil {
		t.Fatalf("stream %s: %v", name, err)
	}
	if info := s.CachedInfo(); info.State.Msgs != 3 || !streams.Created(info).Equal(created) {
		t.Errorf("stream %s has %d messages and was created at %v; want 3 and %v",
			name, info.State.Msgs, streams.Created(info), created)
	}
	if ack, err := js.Publish(testkit.Context(t), name, []byte("3"),
		jetstream.WithMsgID("3")); err != nil || !ack.Duplicate || ack.Sequence != 3 {
		t.Errorf("stream %s acknowledged a repeated message with %+v, %v; want a duplicate of message 3",
			name, ack, err)
	}
}

// TestSoleServer verifies that a sole server leads JetStream as soon as it has started, and
// that its memory streams survive a handover but not a restart.
func TestSoleServer(t *testing.T) {
	cfg := soleOptions(t.TempDir())
	e, js := startWithClient(t, cfg)
	if !e.IsSole() || !e.server.JetStreamIsLeader() {
		t.Fatal("a new server that is alone is not the sole leader of JetStream")
	}
	file := fillStream(t, js, "HW_FILE", jetstream.FileStorage)
	memory := fillStream(t, js, "HW_MEMORY", jetstream.MemoryStorage)
	if err := e.CheckPause(); err != nil {
		t.Fatal(err)
	}
	state := e.Export(t.Context())
	e.Close()

	began := time.Now()
	e, js = startWithClient(t, cfg)
	e.Inherit(t.Context(), state, "HW_")
	t.Logf("the handover took %v", time.Since(began))
	wantStream(t, js, "HW_FILE", file)
	wantStream(t, js, "HW_MEMORY", memory)
	e.Close()

	e, js = startWithClient(t, cfg)
	e.Inherit(t.Context(), nil, "HW_")
	wantStream(t, js, "HW_FILE", file)
	if _, err := js.Stream(testkit.Context(t), "HW_MEMORY"); err != jetstream.ErrStreamNotFound {
		t.Errorf("a memory stream after a restart: got %v, want it to be deleted so that it gets a new epoch", err)
	}
}

// TestLostStoreDoesNotFoundAgain verifies that a first node without data refuses to create a
// second cluster while a server of its old cluster connects to it.
func TestLostStoreDoesNotFoundAgain(t *testing.T) {
	address := testkit.Host(t) + ":6222"
	startWithClient(t, Options{
		NodeID: "n2",
		Config: Config{
			Listen:  "127.0.0.1:0",
			Cluster: Cluster{Name: "c", Listen: "127.0.0.1:0", Routes: []string{"nats://" + address}},
		},
	})
	// On a busy machine, the other server may retry too late.
	testkit.Eventually(t, "the first node refuses to start", func() bool {
		cfg := soleOptions(t.TempDir())
		cfg.Cluster.Listen = address
		e, err := Start(t.Context(), cfg, quietLog)
		e.Close()
		return err != nil && strings.Contains(err.Error(), "a cluster already exists")
	})
}

// TestConvertStore verifies that a standalone store keeps its streams, epochs and consumers,
// wherever an earlier conversion was interrupted.
func TestConvertStore(t *testing.T) {
	cfg := soleOptions(t.TempDir())
	old := cfg
	old.Cluster = Cluster{}
	e, js := startWithClient(t, old)
	created := fillStream(t, js, "S", jetstream.FileStorage)
	consumer, err := js.CreateConsumer(t.Context(), "S", jetstream.ConsumerConfig{Durable: "reader"})
	if err != nil {
		t.Fatal(err)
	}
	if m, err := consumer.Next(); err != nil || m.DoubleAck(t.Context()) != nil {
		t.Fatalf("cannot consume the first message: %v", err)
	}
	if _, err := Start(t.Context(), cfg, quietLog); err == nil ||
		!strings.Contains(err.Error(), "in use by another process") {
		t.Fatalf("while the standalone server runs: got %v, want a refusal", err)
	}
	e.Close()

	joining := cfg
	joining.Alone = false
	if _, err := Start(t.Context(), joining, quietLog); err == nil ||
		!strings.Contains(err.Error(), "nats.accept_fresh_store") {
		t.Fatalf("on a node that joins another cluster: got %v, want a refusal", err)
	}

	// A file in place of the clustered store stops the conversion just before its last step.
	target := filepath.Join(cfg.StoreDir, dirCluster)
	if err := os.RemoveAll(target); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(target, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := Start(t.Context(), cfg, quietLog); err == nil ||
		!strings.Contains(err.Error(), "the store is unchanged") {
		t.Fatalf("got %v, want a failed conversion", err)
	}
	e, js = startWithClient(t, old)
	wantStream(t, js, "S", created)
	e.Close()
	if err := os.Remove(target); err != nil {
		t.Fatal(err)
	}

	// The next attempt stops just after that step.
	c := conversion{
		cfg:     cfg,
		log:     quietLog,
		from:    filepath.Join(cfg.StoreDir, dirStandalone),
		to:      target,
		staging: filepath.Join(cfg.StoreDir, dirStaging),
	}
	if err := c.run(t.Context()); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		e, js = startWithClient(t, cfg)
		wantStream(t, js, "S", created)
		consumer, err = js.Consumer(testkit.Context(t), "S", "reader")
		if err != nil || consumer.CachedInfo().AckFloor.Stream != 1 {
			t.Fatalf("the consumer has lost its position: %v", err)
		}
		e.Close()
	}
	if left, _ := os.ReadDir(cfg.StoreDir); len(left) != 1 {
		t.Errorf("the data directory contains %v, want only %s", left, dirCluster)
	}
}
