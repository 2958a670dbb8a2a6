package embedded

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/streams"
	"hawser/tests/testkit"
)

// TestSyncRequestsShareASync sends ten requests while the disk is busy with an earlier one, whose sync then fails.
func TestSyncRequestsShareASync(t *testing.T) {
	p := startPowered(t, soleOptions(t.TempDir()))
	fillStream(t, p.js, poweredStream, jetstream.FileStorage)
	block, began, results := p.blockFile(), make(chan struct{}, 16), make(chan error, 16)
	s := newSyncer(p.store.dir)
	s.syncPath = func(path string) error {
		if path != block {
			return nil
		}
		began <- struct{}{}
		return <-results
	}
	p.run(func(ctx context.Context) { p.syncRequestLoop(ctx, s) })
	var sending sync.WaitGroup
	responses := make([]string, 11)
	send := func(i int) {
		sending.Go(func() {
			m := &nats.Msg{Subject: streams.SyncSubject("hw", p.server.Name()), Data: []byte(poweredStream)}
			response, err := p.js.Conn().RequestMsg(m, testkit.Patience)
			if responses[i] = "no response"; err == nil {
				responses[i] = string(response.Data)
			}
		})
	}
	send(0)
	testkit.Eventually(t, "the first sync has begun", func() bool { return len(began) == 1 })
	for i := range 10 {
		send(i + 1)
	}
	testkit.Eventually(t, "the requests are waiting", func() bool { return len(p.witness.syncRequests) == 10 })
	results <- errors.New("broken")
	results <- nil
	sending.Wait()
	if want := append([]string{"broken"}, make([]string, 10)...); !slices.Equal(responses, want) || len(began) != 2 {
		t.Errorf("got %q after %d syncs, want %q after 2", responses, len(began), want)
	}
}
