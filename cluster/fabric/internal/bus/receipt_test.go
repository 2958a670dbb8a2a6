package bus

import (
	"bufio"
	"context"
	"io"
	"net"
	"strings"
	"sync"
	"testing"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/status"
	"hawser/tests/testkit"
)

// pipeServer gives nats.go one end of a pipe, so that the test can act as the server.
type pipeServer struct{ conn net.Conn }

func (s pipeServer) InProcessConn() (net.Conn, error) { return s.conn, nil }

// TestReceiptFollowsTheServersResponse verifies that a message counts as received only after a round trip.
func TestReceiptFollowsTheServersResponse(t *testing.T) {
	client, server := net.Pipe()
	lines := bufio.NewScanner(server)
	await := func(operation string) {
		for lines.Scan() && !strings.HasPrefix(lines.Text(), operation) {
		}
	}
	say := func(line string) { _, _ = io.WriteString(server, line+"\r\n") }
	var running sync.WaitGroup
	running.Go(func() { say(`INFO {"max_payload":100}`); await("PING"); say("PONG") })
	nc, err := nats.Connect("", nats.InProcessServer(pipeServer{client}), nats.NoReconnect(), nats.Timeout(testkit.Patience))
	if running.Wait(); err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	l := &Link{Connection: nc, connected: true}
	l.maxPayload.Store(100)
	p := NewPublisher(l, 10, 100)
	ctx, cancel := context.WithCancel(t.Context())
	running.Go(func() { p.PublishLoop(ctx) })
	defer running.Wait()
	defer cancel()
	defer server.Close()

	for _, c := range []struct {
		respond func()
		want    error
	}{
		{func() { say("PONG") }, nil},
		{func() { _ = server.Close() }, status.ErrReceiptLost},
	} {
		result := make(chan error, 1)
		if err := p.Push(Outgoing{Subject: "s", Received: func(err error) { result <- err }}); err != nil {
			t.Fatal(err)
		}
		await("PUB")
		await("PING")
		if len(result) > 0 {
			t.Fatalf("got %v before the server has responded", <-result)
		}
		c.respond()
		if got := <-result; got != c.want {
			t.Errorf("got %v, want %v", got, c.want)
		}
	}
}
