//go:build slow

package balancer

import (
	"context"
	"testing"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"hawser/tests/testkit"
)

// TestWatch verifies that status changes are pushed to the client, even after the write
// timeout for ordinary responses has passed.
func TestWatch(t *testing.T) {
	status, address := openWithin(t, watchInterval/4)
	ctx, cancel := context.WithCancel(testkit.Context(t))
	defer cancel()
	c := healthClient(t, address, watchPath)
	unknown, err := c.CallServerStream(ctx, connect.NewRequest(wrapperspb.String("shard/1")))
	if err != nil {
		t.Fatal(err)
	}
	if !unknown.Receive() || unknown.Msg().GetValue() != serviceUnknown {
		t.Errorf("no such part: got %v, %v", unknown.Msg(), unknown.Err())
	}
	node, err := c.CallServerStream(ctx, connect.NewRequest(wrapperspb.String("")))
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []uint32{serving, notServing, serving} {
		status.Store(&Status{Drains: want == notServing})
		if !node.Receive() || node.Msg().GetValue() != want {
			t.Fatalf("got %v, %v, want %d", node.Msg(), node.Err(), want)
		}
	}
	cancel()
	_, _ = node.Close(), unknown.Close() // the streams are already canceled
}
