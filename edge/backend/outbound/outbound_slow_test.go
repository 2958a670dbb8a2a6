//go:build slow

package outbound

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"

	"hawser/tests/testkit"
)

func TestChecksEndStreamsOnADeadConnection(t *testing.T) {
	s := startServer(t, "grpc", "127.0.0.1:0")
	transport := newTransport(t, "grpc", s, "127.0.0.1")
	transport.deadAfter = short
	stream := mustOpen(t, transport, "/stream")
	s.mute()
	var ended atomic.Bool
	go func() {
		_, err := stream.Body.Read(make([]byte, 1))
		ended.Store(err != nil && !errors.Is(err, context.DeadlineExceeded))
	}()
	testkit.Eventually(t, "the stream fails and the endpoint is healthy", func() bool {
		healthy, _ := transport.Check(t.Context(), func(ctx context.Context) error {
			_, err := post(ctx, transport, "/", "", short)
			return err
		})
		return healthy == 1 && ended.Load()
	})
}
