//go:build slow

package api

import (
	"net/http"
	"slices"
	"testing"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

func TestStreamsWithoutAKeyAreLimited(t *testing.T) {
	c := &cluster{}
	s, url := serveKeys(t, Config{}, c)
	s.conns.mu.Lock()
	s.conns.streams = sharedStreams // pretend that other connections hold all shared streams
	s.conns.mu.Unlock()
	watch := func(web *http.Client) bool {
		stream, err := connect.NewClient[wrapperspb.StringValue, wrapperspb.UInt32Value](web,
			url+"/grpc.health.v1.Health/Watch", connect.WithGRPC()).
			CallServerStream(t.Context(), connect.NewRequest(wrapperspb.String("")))
		if err != nil {
			return false
		}
		t.Cleanup(func() { _ = stream.Close() })
		return stream.Receive()
	}
	greedy := newHTTP2Client(t)
	for i := range streamsPerConnection + 1 {
		if got, want := watch(greedy), i < streamsPerConnection; got != want {
			t.Errorf("stream %d served: got %v, want %v", i, got, want)
		}
	}
	if !watch(newHTTP2Client(t)) || !slices.Contains(c.noted(&c.events), "rejected stream_limit") {
		t.Errorf("want another connection served and the rejection counted; counted %q", c.noted(&c.events))
	}
}
