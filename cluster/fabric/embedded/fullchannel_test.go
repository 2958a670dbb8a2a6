package embedded

import (
	"bytes"
	"fmt"
	"os"
	"sync/atomic"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"hawser/tests/testkit"
)

// Each publication to a full channel displaces another, so the stream changes although its message count does not.
func TestFullChannelIsSynced(t *testing.T) {
	const (
		limit = 3
		// syncLoop examines even an unchanged stream in its first three rounds, and each publication waits for
		// a round of its own.
		publications = 6
	)
	p := startFilled(t)
	_, err := p.js.UpdateStream(t.Context(), jetstream.StreamConfig{
		Name:              poweredStream,
		MaxMsgsPerSubject: limit,
		DenyDelete:        true,
		DenyPurge:         true,
	})
	p.check(err)
	var synced atomic.Pointer[[]byte] // the contents of the stream's file at its last sync
	block := p.blockFile()
	p.durability.syncer.syncPath = func(path string) error {
		if path != block {
			return nil
		}
		contents, err := os.ReadFile(path)
		synced.Store(&contents)
		return err
	}
	p.run(p.syncLoop)

	for i := range publications {
		text := fmt.Sprint("publication ", i)
		_, err := p.js.Publish(testkit.Context(t), poweredStream, []byte(text))
		p.check(err)
		if got := p.info(nil).State.Msgs; got != limit {
			t.Fatalf("got %d messages, want %d", got, limit)
		}
		testkit.Eventually(t, text+" is synced", func() bool {
			contents := synced.Load()
			return contents != nil && bytes.Contains(*contents, []byte(text))
		})
	}
}
