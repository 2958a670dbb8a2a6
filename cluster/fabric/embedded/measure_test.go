package embedded

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"

	"hawser/tests/testkit"
)

// TestStorageIsMeasuredAndCompacted compares the measurements with the server's own account of its files.
func TestStorageIsMeasuredAndCompacted(t *testing.T) {
	e, js := startWithClient(t, standaloneOptions(t))
	fillStream(t, js, "MEMORY", jetstream.MemoryStorage)
	writeDeadRecords(t, js, "S")
	w := storageWatch{ownerOf: func(stream string) string { return "owner of " + stream }}
	files, stored, _ := findFileStore(e.server.GlobalAccount(), "S").store.Utilization()
	if !e.checkStorage(&w, time.Now()) || w.last.Err != nil || len(w.last.Streams) != 1 {
		t.Fatalf("got %+v, want one stream", w.last)
	}
	f := w.last.Streams[0]
	if f.Owner != "owner of S" || f.FileBytes != int64(files) || f.StoredBytes != int64(stored) || f.LogBytes != 0 {
		t.Errorf("got %+v, want %d bytes of files with %d bytes of messages", f, files, stored)
	}
	testkit.Eventually(t, "the compaction is measured", func() bool {
		e.checkStorage(&w, time.Now())
		return w.last.Streams[0].FileBytes <= lastFileBytes+mib && !w.streams["S"].budget.compacting
	})
	if err := e.server.ShutdownJetStream(); err != nil {
		t.Fatal(err)
	}
	if e.checkStorage(&w, time.Now()) || len(w.last.Streams) != 1 {
		t.Errorf("after JetStream has stopped: got %+v, want the last measurement", w.last)
	}
}

func TestMeterReadsFilesAfterChanges(t *testing.T) {
	st, s := &store{dir: t.TempDir()}, server.StreamDetail{Name: "S", Config: new(server.StreamConfig)}
	dir := st.streamBlocksDir(s.Name)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	var m meter
	now := time.Now()
	for i, step := range []struct {
		name         string
		after        time.Duration
		lastSeq      uint64
		isCompacting bool
		want         int64 // the file has one byte in the first step, and grows by one in each step
	}{
		{"a new stream", 0, 0, false, 1},
		{"an idle stream", diskEvery, 0, false, 1},
		{"a new message", diskEvery, 1, false, 3},
		{"a write in the background", diskEvery, 1, false, 4},
		{"a stream that is idle again", settleTime, 1, false, 4},
		{"a stream that has long been idle", idleMeasureEvery, 1, false, 6},
		{"a stream that has been idle for an hour", time.Hour, 1, false, 7},
		{"such a stream a little later", maxMeasureEvery / 2, 1, false, 7},
		{"a compaction", diskEvery, 1, true, 9},
	} {
		if err := os.WriteFile(filepath.Join(dir, "1"+blockSuffix), make([]byte, i+1), 0o600); err != nil {
			t.Fatal(err)
		}
		now, s.State.LastSeq = now.Add(step.after), step.lastSeq
		if f, err := m.measure(st, &s, step.isCompacting, now); err != nil || f.FileBytes != step.want {
			t.Errorf("%s: got %d bytes, %v, want %d", step.name, f.FileBytes, err, step.want)
		}
	}

	// A file in place of the directory cannot be listed.
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(dir, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if f, err := m.measure(st, &s, true, now); err == nil || f.FileBytes != 9 {
		t.Errorf("got %d bytes, %v, want the previous size and an error", f.FileBytes, err)
	}
}
