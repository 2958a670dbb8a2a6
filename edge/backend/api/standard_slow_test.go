//go:build slow

package api

import (
	"errors"
	"testing"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"hawser/tests/testkit"
)

// TestHealth verifies the gRPC health service. It uses wrapper messages, which have the
// same encoding as the messages of grpc.health.v1.
func TestHealth(t *testing.T) {
	c := &cluster{}
	s, url := serveKeys(t, Config{}, c)
	web := newHTTP2Client(t)
	client := func(method string) *connect.Client[wrapperspb.StringValue, wrapperspb.UInt32Value] {
		return connect.NewClient[wrapperspb.StringValue, wrapperspb.UInt32Value](web,
			url+"/grpc.health.v1.Health/"+method, connect.WithGRPC())
	}
	for _, service := range []string{"", "hawser.app.v1.App"} {
		got, err := client("Check").CallUnary(t.Context(), connect.NewRequest(wrapperspb.String(service)))
		if err != nil || got.Msg.GetValue() != 1 {
			t.Errorf("%q: got %v, %v, want SERVING", service, got, err)
		}
	}
	if _, err := client("Check").CallUnary(t.Context(),
		connect.NewRequest(wrapperspb.String("other"))); connect.CodeOf(err) != connect.CodeNotFound {
		t.Errorf("unknown service: got %v", err)
	}
	stream, err := client("Watch").CallServerStream(t.Context(), connect.NewRequest(wrapperspb.String("")))
	if err != nil {
		t.Fatal(err)
	}
	defer stream.Close()
	if !stream.Receive() || stream.Msg().GetValue() != 1 {
		t.Fatalf("got %v, %v, want SERVING", stream.Msg(), stream.Err())
	}
	c.mu.Lock()
	c.unready = errors.New("draining")
	c.mu.Unlock()
	if !stream.Receive() || stream.Msg().GetValue() != 2 {
		t.Fatalf("got %v, %v, want NOT_SERVING", stream.Msg(), stream.Err())
	}
	if err := s.Close(testkit.Context(t)); err != nil {
		t.Errorf("Close with an open Watch: %v", err)
	}
	if stream.Receive() || connect.CodeOf(stream.Err()) != connect.CodeUnavailable {
		t.Errorf("after Close: got %v", stream.Err())
	}
	if calls := c.noted(&c.calls); len(calls) > 0 {
		t.Errorf("health checks were counted as calls: %q", calls)
	}
}
