package balancer

import (
	"bytes"
	"net/http"
	"testing"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

const checkPath, watchPath = "/grpc.health.v1.Health/Check", "/grpc.health.v1.Health/Watch"

func healthClient(t *testing.T, address, path string) *connect.Client[healthRequest, healthResponse] {
	c := client(t, true)
	c.Timeout = 0
	return connect.NewClient[healthRequest, healthResponse](c, "http://"+address+path, connect.WithGRPC())
}

func TestCheck(t *testing.T) {
	status, address := open(t)
	c := healthClient(t, address, checkPath)
	for _, tt := range []struct {
		service string
		status  Status
		want    uint32
	}{
		{"", Status{}, serving},
		{"", Status{Drains: true}, notServing},
		{"", Status{Unready: errNATS}, notServing},
		{"shard/0", Status{Unready: errNATS}, serving},
		{"nats", Status{}, notServing},
	} {
		status.Store(&tt.status)
		got, err := c.CallUnary(t.Context(), connect.NewRequest(wrapperspb.String(tt.service)))
		if err != nil || got.Msg.GetValue() != tt.want {
			t.Errorf("%q, %v: got %v, %v, want %d", tt.service, tt.status, got, err, tt.want)
		}
	}
	_, err := c.CallUnary(t.Context(), connect.NewRequest(wrapperspb.String("shard/1")))
	if connect.CodeOf(err) != connect.CodeNotFound {
		t.Errorf("no such part: got %v", err)
	}
}

// TestOnlyGRPC verifies that JSON requests are rejected, because the response would not
// match the health service's schema.
func TestOnlyGRPC(t *testing.T) {
	_, address := open(t)
	for _, h2 := range []bool{false, true} {
		got, err := client(t, h2).Post("http://"+address+checkPath, "application/json", bytes.NewReader([]byte(`""`)))
		if err != nil {
			t.Fatal(err)
		}
		got.Body.Close()
		if got.StatusCode != http.StatusUnsupportedMediaType {
			t.Errorf("got %s", got.Status)
		}
	}
}
