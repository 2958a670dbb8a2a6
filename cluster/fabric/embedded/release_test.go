package embedded

import (
	"errors"
	"log/slog"
	"net"
	"testing"

	"github.com/nats-io/nats.go"

	"hawser/proto/support/conditions"
	"hawser/tests/testkit"
)

func TestReleaseClients(t *testing.T) {
	e, err := Start(t.Context(), Options{NodeID: "n1", Config: Config{Listen: testkit.Host(t) + ":0"}},
		conditions.NewLog(slog.New(slog.DiscardHandler)))
	if err != nil {
		t.Fatal(err)
	}
	defer e.Close()
	connect := func(url string, options ...nats.Option) *nats.Conn {
		nc, err := nats.Connect(url, append(options, nats.NoReconnect())...)
		if err != nil {
			t.Fatal(err)
		}
		return nc
	}
	own, application := connect("", nats.InProcessServer(e)), connect(e.URL())
	defer own.Close()
	defer application.Close()
	e.RefuseConnections()
	if socket, err := net.Dial("tcp", e.Listen()); err == nil {
		socket.Close()
		t.Error("the client port is still open")
	}
	if _, err := e.DialAsBackend(t.Context()); !errors.Is(err, net.ErrClosed) {
		t.Errorf("a backend of another node: got %v, want %v", err, net.ErrClosed)
	}
	connect("", nats.InProcessServer(e)).Close()
	if n, err := e.ReleaseClients(); n != 1 || err != nil {
		t.Errorf("got %d released, %v, want 1", n, err)
	}
	testkit.Eventually(t, "the application is disconnected", application.IsClosed)
	if err := own.Flush(); err != nil {
		t.Errorf("the node's own connection: %v", err)
	}
}
