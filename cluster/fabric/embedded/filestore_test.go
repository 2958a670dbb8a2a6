package embedded

import (
	"fmt"
	"io"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

// TestMeasureWhileTheIndexIsWritten needs the race detector to fail. A snapshot writes the index of a
// stream, as the server does every two minutes.
func TestMeasureWhileTheIndexIsWritten(t *testing.T) {
	e, js := startWithClient(t, Options{Config: Config{Listen: "127.0.0.1:0", JetStream: true, StoreDir: t.TempDir()}, NodeID: "n1"})
	stores := fileStores{streamFields: e.streamFields}
	for i := range 10 {
		must(js.CreateStream(t.Context(), jetstream.StreamConfig{Name: fmt.Sprint("S", i)}))
		all := must(stores.measure(e.NATS().GlobalAccount()))
		if len(all) != i+1 {
			t.Fatalf("got %d streams, want %d", len(all), i+1)
		}
		store, done := all[i].store, make(chan struct{})
		var writer sync.WaitGroup
		writer.Go(func() {
			defer close(done)
			snapshot := must(store.Snapshot(time.Minute, false, false))
			defer snapshot.Reader.Close()
			must(io.Copy(io.Discard, snapshot.Reader))
		})
		for isWriting := true; isWriting; {
			if m := must(stores.measureStore(store)); m.FileBytes != 0 {
				t.Errorf("got %d bytes in the files of an empty stream", m.FileBytes)
			}
			select {
			case <-done:
				isWriting = false
			default:
			}
		}
		writer.Wait()
	}
}
