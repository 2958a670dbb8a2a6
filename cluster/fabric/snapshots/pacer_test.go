package snapshots

import (
	"bytes"
	"errors"
	"io"
	"sync"
	"testing"
	"time"

	"github.com/klauspost/compress/s2"
	"github.com/nats-io/nats-server/v2/server/archive"

	"hawser/tests/testkit"
)

// snapshotOf returns messages that compress well, as Save writes them. It starts with the given number of large ones.
func snapshotOf(t *testing.T, messages, size, large int) io.Reader {
	var snapshot bytes.Buffer
	compressor := s2.NewWriter(&snapshot, s2.WriterConcurrency(1))
	out := archive.NewWriter(compressor)
	for i := range messages {
		data := make([]byte, size)
		if i < large {
			data = make([]byte, 1<<20)
		}
		must(t, out.WriteHeader(&archive.Header{Name: "a", Sequence: uint64(i + 1), PayloadSize: int64(len(data))}))
		_, err := out.Write(data)
		must(t, err)
	}
	must(t, errors.Join(out.Close(), compressor.Close()))
	return &snapshot
}

// The test reads the chunks from a pipe in virtual time, as processStreamRestore in nats-server does.
func TestSlowDiskAcceptsEachChunkInTime(t *testing.T) {
	const serverTimeout = 5 * time.Second
	for name, c := range map[string]struct {
		messages, size, large int
		sync, laterSync       time.Duration // for a message in the first and in the second half
		bytesPerSecond        int64
		maxChunks             int
	}{
		"no syncs":                        {20_000, 100, 0, 0, 0, 1 << 30, 25},
		"a cloud volume":                  {8000, 100, 0, 2 * time.Millisecond, 2 * time.Millisecond, 1 << 30, 150},
		"a very slow disk":                {300, 100, 0, time.Second, time.Second, 1 << 30, 302},
		"a disk that slows down":          {8000, 100, 0, 2 * time.Millisecond, 16 * time.Millisecond, 1 << 30, 500},
		"large messages":                  {40, 0, 40, 0, 0, 1 << 20, 42},
		"large messages, then small ones": {3000, 100, 40, 10 * time.Millisecond, 10 * time.Millisecond, 1 << 30, 300},
		"a low bandwidth":                 {400, 8 << 10, 0, time.Millisecond, time.Millisecond, 100 << 10, 402},
	} {
		testkit.Bubble(t, func(t *testing.T) {
			from, to := io.Pipe()
			stored, chunks, slowest := 0, 0, time.Duration(0)
			var server sync.WaitGroup
			server.Go(func() {
				defer from.Close()
				in := archive.NewReader(s2.NewReader(from))
				for h, err := in.Next(); err == nil; h, err = in.Next() {
					if size, _ := io.Copy(io.Discard, in); h.Sequence > 0 {
						cost := c.sync
						if stored++; stored > c.messages/2 {
							cost = c.laterSync
						}
						<-time.After(cost + time.Duration(size)*time.Second/time.Duration(c.bytesPerSecond))
					}
				}
			})
			p := newPacer(chunkBytes, maxBatches[0], func(chunk []byte) error {
				began := time.Now()
				_, err := to.Write(chunk)
				chunks, slowest = chunks+1, max(slowest, time.Since(began))
				return err
			})
			err := completeSnapshot(p, snapshotOf(t, c.messages, c.size, c.large), restoredState{FirstSeq: 1})
			err = errors.Join(err, p.Flush(), to.Close())
			server.Wait()
			if err != nil || stored != c.messages || slowest >= serverTimeout || chunks > c.maxChunks {
				t.Errorf("%s: got %d messages in %d chunks, the slowest of which took %v, and the error %v; "+
					"want %d messages in at most %d chunks", name, stored, chunks, slowest, err, c.messages, c.maxChunks)
			}
		})
	}
}
