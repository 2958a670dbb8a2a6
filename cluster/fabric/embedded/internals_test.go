package embedded

import (
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"hawser/proto/support/conditions"
	"hawser/tests/testkit"
)

// acceptLog counts the failures of the server's accept loop, and passes them on.
type acceptLog struct {
	*serverLog
	failures atomic.Int64
}

func (l *acceptLog) Errorf(format string, v ...any) {
	if isClosedListener(v) {
		l.failures.Add(1)
	}
	l.serverLog.Errorf(format, v...)
}

// TestClosedPortIsQuiet verifies that the accept loop of a closed port neither spins nor fills the
// node's log, that the server keeps working, and that it can still shut down.
func TestClosedPortIsQuiet(t *testing.T) {
	cfg := soleOptions(t.TempDir())
	cfg.Listen = testkit.Host(t) + ":0"
	e, js := startWithClient(t, cfg)
	backend := must(nats.Connect(e.URL(), nats.NoReconnect()))
	defer backend.Close()
	var text strings.Builder
	log := &acceptLog{serverLog: &serverLog{log: conditions.NewLog(slog.New(slog.NewTextHandler(&text, nil)))}}
	e.server.SetLoggerV2(log, false, false, false)

	began := time.Now()
	e.RefuseConnections()
	testkit.Eventually(t, "the accept loop retries", func() bool { return log.failures.Load() >= 10 })
	if got, limit := log.failures.Load(), 1+int64(time.Since(began)/closedPortPause); got > limit {
		t.Errorf("got %d calls of Accept, want at most %d", got, limit)
	}
	must(net.Listen("tcp", e.Listen())).Close() // the port is free
	fillStream(t, js, "S", jetstream.FileStorage)
	must(must(jetstream.New(backend)).Publish(testkit.Context(t), "S", nil))
	e.Close()
	if strings.Contains(text.String(), "accept") {
		t.Errorf("got the log %s, want nothing about the closed port", &text)
	}
}

// standaloneOptions returns the options of a server that never starts a periodic sync during a test.
func standaloneOptions(t *testing.T) Options {
	return Options{
		NodeID: "n1",
		Config: Config{Listen: "127.0.0.1:0", JetStream: true, StoreDir: t.TempDir(), SyncInterval: 24 * time.Hour},
	}
}

// sizeOfFiles returns the size of all files below dir, whatever their names.
func sizeOfFiles(dir string) (total int64) {
	_ = fs.WalkDir(os.DirFS(dir), ".", func(_ string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			if info, err := entry.Info(); err == nil { // the server may have removed the file
				total += info.Size()
			}
		}
		return nil
	})
	return total
}

// writeDeadRecords creates a stream in which every file has a few small messages, and 24 MiB of dead
// records in all. It returns the number of messages that remain.
func writeDeadRecords(t *testing.T, js jetstream.JetStream, name string) (messages uint64) {
	t.Helper()
	must(js.CreateStream(t.Context(), jetstream.StreamConfig{
		Name:        name,
		Subjects:    []string{name + ".*"},
		AllowRollup: true,
	}))
	const count = 48
	for i := range count {
		must(js.Publish(testkit.Context(t), fmt.Sprint(name, ".", i), nil))
		m := &nats.Msg{
			Subject: name + ".busy",
			Header:  nats.Header{jetstream.MsgRollup: {jetstream.MsgRollupSubject}},
			Data:    make([]byte, mib/2),
		}
		must(js.PublishMsg(testkit.Context(t), m))
	}
	return count + 1
}

// TestSyncTimerCompacts verifies that the timer removes the dead records of its own stream and nothing
// else, and that isSyncing is true while it does so.
func TestSyncTimerCompacts(t *testing.T) {
	e, js := startWithClient(t, standaloneOptions(t))
	messages := writeDeadRecords(t, js, "S")
	writeDeadRecords(t, js, "OTHER")
	size := func(stream string) int64 { return sizeOfFiles(e.store.streamBlocksDir(stream)) }
	files := findFileStore(e.server.GlobalAccount(), "S")
	if files.isSyncing() || size("S") < 24*mib {
		t.Fatalf("got syncing %v and %d bytes, want an idle store with all dead records", files.isSyncing(), size("S"))
	}

	func() {
		defer readLock(files.store, "mu")() // the sync cannot proceed without the write lock
		(*fieldOf[*time.Timer](files.store, "syncTmr")).Reset(0)
		testkit.Eventually(t, "the sync is visible", files.isSyncing)
	}()
	testkit.Eventually(t, "the sync has ended", func() bool { return !files.isSyncing() })
	if size("S") > lastFileBytes+mib || size("OTHER") < 24*mib {
		t.Errorf("got %d bytes in S and %d in OTHER, want only S to be compacted", size("S"), size("OTHER"))
	}
	if got := must(js.Stream(testkit.Context(t), "S")).CachedInfo().State.Msgs; got != messages {
		t.Errorf("got %d messages, want %d", got, messages)
	}

	// The server sets the timer again, so a store can be compacted more than once.
	writeDeadRecords(t, js, "S")
	files.compact()
	testkit.Eventually(t, "the second compaction", func() bool { return size("S") <= lastFileBytes+mib })
}

// TestStreamsWithoutFileStore verifies that a stream can vanish between its measurement and its compaction.
func TestStreamsWithoutFileStore(t *testing.T) {
	e, js := startWithClient(t, standaloneOptions(t))
	fillStream(t, js, "MEMORY", jetstream.MemoryStorage)
	fillStream(t, js, "FILE", jetstream.FileStorage)
	wantNone := func(stream string) {
		t.Helper()
		if files := findFileStore(e.server.GlobalAccount(), stream); files.store != nil || files.isSyncing() {
			t.Errorf("%s: got a file store, want none", stream)
		}
	}
	wantNone("MEMORY")
	wantNone("MISSING")
	closed := findFileStore(e.server.GlobalAccount(), "FILE")
	if err := e.server.ShutdownJetStream(); err != nil {
		t.Fatal(err)
	}
	wantNone("FILE")
	closed.compact()
	fileStore{}.compact()
}

// TestIndexIsRebuilt verifies that a stopped server leaves an index, and restores a stream without it.
func TestIndexIsRebuilt(t *testing.T) {
	cfg := standaloneOptions(t)
	e, js := startWithClient(t, cfg)
	created := fillStream(t, js, "S", jetstream.FileStorage)
	indexes := func() int { return len(must(filepath.Glob(filepath.Join(escapeGlob(e.store.dir), indexFiles)))) }
	e.Close()
	if indexes() != 1 {
		t.Fatalf("got %d indexes after a normal stop, want 1", indexes())
	}
	e, _ = startWithClient(t, cfg)
	e.disk.suspect.Store(true)
	e.Close()
	if indexes() != 0 {
		t.Fatalf("got %d indexes after a failed write, want none", indexes())
	}
	_, js = startWithClient(t, cfg)
	wantStream(t, js, "S", created)
}
