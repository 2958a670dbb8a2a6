package balancer

import (
	"io"
	"log/slog"
	"net"
	"sync"
	"testing"
	"time"

	"hawser/tests/testkit"
)

// stalledConn delays its first read until the deadline has expired.
type stalledConn struct {
	net.Conn
	once sync.Once
}

func (c *stalledConn) Read(p []byte) (int, error) {
	c.once.Do(func() { <-time.After(2 * agentCheckDelay) })
	return c.Conn.Read(p)
}

// TestStalledNodeReadsRequest verifies that a waiting request is not mistaken for an agent check.
func TestStalledNodeReadsRequest(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		client, accepted := net.Pipe()
		var writer sync.WaitGroup
		defer writer.Wait()
		defer client.Close()
		writer.Go(func() { io.WriteString(client, "GET") })
		server := New(Node{Status: func() Status { return Status{} }}, slog.New(slog.DiscardHandler))
		got := make([]byte, 3)
		if _, err := io.ReadFull(&conn{Conn: &stalledConn{Conn: accepted}, server: server}, got); err != nil || string(got) != "GET" {
			t.Errorf("got %q, %v, want the request", got, err)
		}
	})
}
