package placement

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	raftbench "github.com/hashicorp/raft/bench"
)

func openTestStore(t testing.TB, path string) *store {
	t.Helper()
	s, err := openStore(path)
	if err != nil {
		t.Fatalf("open store: %v", err)
	}
	t.Cleanup(func() { _ = s.Close() })
	return s
}

func entries(from, to uint64) (logs []*raft.Log) {
	for i := from; i <= to; i++ {
		logs = append(logs, &raft.Log{Index: i, Term: 1 + i/10, Type: raft.LogCommand,
			Data: fmt.Appendf(nil, "entry %d", i), AppendedAt: time.Unix(0, int64(i))})
	}
	return logs
}

func mustStore(t testing.TB, s *store, logs []*raft.Log) {
	t.Helper()
	if err := s.StoreLogs(logs); err != nil {
		t.Fatalf("store logs: %v", err)
	}
}

// wantEdges checks FirstIndex and LastIndex.
func wantEdges(t *testing.T, s *store, first, last uint64) {
	t.Helper()
	gotFirst, err := s.FirstIndex()
	gotLast, err2 := s.LastIndex()
	if err != nil || err2 != nil || gotFirst != first || gotLast != last {
		t.Fatalf("got indexes %d to %d (%v, %v), want %d to %d", gotFirst, gotLast, err, err2, first, last)
	}
}

// TestStoreLog verifies the behavior that raft's own tests require of a log store.
func TestStoreLog(t *testing.T) {
	path := filepath.Join(t.TempDir(), "raft.db")
	s := openTestStore(t, path)
	wantEdges(t, s, 0, 0)
	var got raft.Log
	if err := s.GetLog(1, &got); !errors.Is(err, raft.ErrLogNotFound) {
		t.Fatalf("missing entry: got %v, want ErrLogNotFound", err)
	}
	mustStore(t, s, entries(1, 300))
	wantEdges(t, s, 1, 300)

	replaced := &raft.Log{
		Index:      300,
		Term:       99,
		Type:       raft.LogConfiguration,
		Data:       []byte("new"),
		Extensions: []byte("ext"),
	}
	if err := s.StoreLog(replaced); err != nil {
		t.Fatal(err)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	s = openTestStore(t, path)
	if err := s.GetLog(300, &got); err != nil || fmt.Sprint(got) != fmt.Sprint(*replaced) {
		t.Fatalf("got %+v (%v), want %+v", got, err, *replaced)
	}
	if err := s.GetLog(7, &got); err != nil || string(got.Data) != "entry 7" || !got.AppendedAt.Equal(time.Unix(0, 7)) {
		t.Fatalf("got %+v (%v), want entry 7", got, err)
	}
}

func TestStoreDeleteRange(t *testing.T) {
	for _, c := range []struct{ min, max, first, last uint64 }{
		{1, 100, 101, 300},     // compaction
		{250, 300, 1, 249},     // conflict with a new leader
		{1, 300, 0, 0},         // all entries
		{200, 9000, 1, 199},    // beyond the end
		{400, 500, 1, 300},     // no entries in the range
		{100, 200, 1, 300},     // leaves a gap, like a restore
		{300, 300, 1, 299},     // a single entry
		{299, 298, 1, 300},     // empty range
		{0, 1 << 63, 0, 0},     // a range that covers any log
		{150, 150, 1, 300},     // a single entry in the middle
		{0, 0, 1, 300},         // before the first entry
		{300, 1 << 63, 1, 299}, // from the last entry onward
	} {
		s := openTestStore(t, filepath.Join(t.TempDir(), "raft.db"))
		mustStore(t, s, entries(1, 300))
		if err := s.DeleteRange(c.min, c.max); err != nil {
			t.Fatalf("delete %d to %d: %v", c.min, c.max, err)
		}
		wantEdges(t, s, c.first, c.last)
		var got raft.Log
		for i := uint64(1); i <= 300; i++ {
			err := s.GetLog(i, &got)
			if gone := i >= c.min && i <= c.max; gone != errors.Is(err, raft.ErrLogNotFound) {
				t.Fatalf("after deleting %d to %d: entry %d: %v", c.min, c.max, i, err)
			}
		}
	}
}

func TestStoreStable(t *testing.T) {
	path := filepath.Join(t.TempDir(), "raft.db")
	s := openTestStore(t, path)
	if _, err := s.Get([]byte("vote")); err == nil || err.Error() != "not found" {
		t.Fatalf("missing value: got %v, want what raft compares with: not found", err)
	}
	if _, err := s.GetUint64([]byte("term")); err == nil || err.Error() != "not found" {
		t.Fatalf("missing number: got %v, want not found", err)
	}
	if err := errors.Join(s.Set([]byte("vote"), []byte("n1")), s.SetUint64([]byte("term"), 1<<63),
		s.Close()); err != nil {
		t.Fatal(err)
	}
	s = openTestStore(t, path)
	vote, err := s.Get([]byte("vote"))
	term, err2 := s.GetUint64([]byte("term"))
	if err != nil || err2 != nil || string(vote) != "n1" || term != 1<<63 {
		t.Fatalf("got %q, %d (%v, %v), want n1 and 1<<63", vote, term, err, err2)
	}
	if _, err := s.GetUint64([]byte("vote")); err == nil {
		t.Fatal("a value of two bytes was read as a number")
	}
}

// TestStoreCommitIndex verifies that a staged commit index is written together with the
// next entries, and no earlier.
func TestStoreCommitIndex(t *testing.T) {
	path := filepath.Join(t.TempDir(), "raft.db")
	s := openTestStore(t, path)
	wantCommit := func(want uint64) {
		t.Helper()
		if got, err := s.GetCommitIndex(); err != nil || got != want {
			t.Fatalf("got commit index %d (%v), want %d", got, err, want)
		}
	}
	wantCommit(0)
	_ = s.StageCommitIndex(5)
	wantCommit(0)
	mustStore(t, s, entries(1, 10))
	wantCommit(5)
	_ = s.StageCommitIndex(50)
	mustStore(t, s, entries(11, 20))
	wantCommit(20) // the commit index never exceeds the last index
	_ = s.StageCommitIndex(18)
	mustStore(t, s, entries(21, 30))
	wantCommit(18)
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	s = openTestStore(t, path)
	wantCommit(18)
}

// TestStoreDamage damages the file in various ways. It verifies that each kind of damage
// causes a clear error instead of a crash or an incorrect entry.
func TestStoreDamage(t *testing.T) {
	path := filepath.Join(t.TempDir(), "raft.db")
	s := openTestStore(t, path)
	for i := uint64(0); i < 40; i++ { // fill many pages
		mustStore(t, s, entries(i*100+1, i*100+100))
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	good, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	target := bytes.Index(good, []byte("entry 2222"))
	for name, damage := range map[string]func([]byte) []byte{
		"half":        func(b []byte) []byte { return b[:len(b)/2] },
		"one page":    func(b []byte) []byte { return b[:4096] },
		"few bytes":   func(b []byte) []byte { return b[:100] },
		"not a log":   func([]byte) []byte { return bytes.Repeat([]byte("no log "), 5000) },
		"zeroed meta": func(b []byte) []byte { clear(b[:3*4096]); return b },
		"data page":   func(b []byte) []byte { b[target] ^= 1; return b },
		"all pages":   func(b []byte) []byte { clear(b[2*4096:]); return b },
	} {
		t.Run(name, func(t *testing.T) {
			broken := filepath.Join(t.TempDir(), "raft.db")
			if err := os.WriteFile(broken, damage(bytes.Clone(good)), 0o600); err != nil {
				t.Fatal(err)
			}
			s, err := openStore(broken)
			if err == nil {
				_ = s.Close()
				t.Fatal("it opened")
			}
			var corrupt *CorruptError
			if !errors.As(err, &corrupt) || corrupt.Path != broken || corrupt.Reason == "" {
				t.Fatalf("got %v, want a *CorruptError with path and reason", err)
			}
		})
	}
}

func TestStoreReadOnly(t *testing.T) {
	path := filepath.Join(t.TempDir(), "raft.db")
	if _, err := readStore(path); !errors.Is(err, os.ErrNotExist) {
		t.Fatalf("missing file: got %v, want ErrNotExist", err)
	}
	s := openTestStore(t, path)
	mustStore(t, s, entries(1, 3))
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	s, err := readStore(path)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	wantEdges(t, s, 1, 3)
	if err := s.StoreLogs(entries(4, 4)); err == nil {
		t.Fatal("a store for reading took an entry")
	}
}

// FuzzEntry verifies that an encoded entry decodes to its original value and that arbitrary
// data never causes a panic.
func FuzzEntry(f *testing.F) {
	f.Add(uint64(1), uint64(2), []byte("data"), []byte("extensions"))
	f.Fuzz(func(t *testing.T, index, term uint64, data, extensions []byte) {
		entry := raft.Log{Index: index, Term: term, Type: raft.LogCommand, Data: data, Extensions: extensions}
		var got raft.Log
		if err := decodeEntry(indexKey(index), encodeEntry(&entry), &got); err != nil {
			t.Fatal(err)
		}
		if got.Index != index || got.Term != term || !bytes.Equal(got.Data, data) ||
			!bytes.Equal(got.Extensions, extensions) {
			t.Fatalf("got %+v, want %+v", got, entry)
		}
		_ = decodeEntry(data, extensions, &got) // must not panic
	})
}

// BenchmarkStore runs the store benchmarks that come with the raft library.
func BenchmarkStore(b *testing.B) {
	open := func(b *testing.B) *store { return openTestStore(b, filepath.Join(b.TempDir(), "raft.db")) }
	for name, bench := range map[string]func(*testing.B, raft.LogStore){
		"FirstIndex": raftbench.FirstIndex, "LastIndex": raftbench.LastIndex, "GetLog": raftbench.GetLog,
		"StoreLog": raftbench.StoreLog, "StoreLogs": raftbench.StoreLogs, "DeleteRange": raftbench.DeleteRange,
	} {
		b.Run(name, func(b *testing.B) { bench(b, open(b)) })
	}
	for name, bench := range map[string]func(*testing.B, raft.StableStore){
		"Set": raftbench.Set, "Get": raftbench.Get, "SetUint64": raftbench.SetUint64, "GetUint64": raftbench.GetUint64,
	} {
		b.Run(name, func(b *testing.B) { bench(b, open(b)) })
	}
}
