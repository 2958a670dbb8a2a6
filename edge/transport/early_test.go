//go:build slow

package transport

import (
	"bufio"
	"io"
	"net/http"
	"testing"
	"time"

	"hawser/edge/transport/admission"
	"hawser/tests/wsconform"
)

// TestEarlyData verifies that a handshake sent as TLS early data has no effect until a
// message arrives. The handshake may be a replay, and a replay cannot send a message.
func TestEarlyData(t *testing.T) {
	eachWay(t, func(t *testing.T, engine string) {
		r := newRig(t, engine, rigOptions{edge: func(c *Config) { c.PeekTimeout = 300 * time.Millisecond }})
		early := func() *testClient {
			conn, err := r.open()
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { conn.Close() })
			conn.SetDeadline(time.Now().Add(patience))
			upgraded, err := wsconform.Handshake(conn, "/ws/demo",
				"Sec-WebSocket-Protocol: hawser.v1.json", "Early-Data: 1")
			if err != nil {
				t.Fatal(err)
			}
			return &testClient{t: t, conn: upgraded, br: bufio.NewReader(upgraded)}
		}
		copied := early()
		if _, _, err := copied.frame(); err != io.EOF {
			t.Errorf("without a message: got %v, want the end", err)
		}
		if r.counts.opened != 0 {
			t.Errorf("without a message: got %d connections, want none", r.counts.opened)
		}
		c := early()
		c.send(`{"id":1,"connect":{}}`)
		if m := c.next(); m.GetConnected() == nil {
			t.Errorf("got %v, want connected", m)
		}
		r.until("both count as early data", func() bool { return r.counts.hurried() == 2 })
		answer := r.get("POST /ws/demo HTTP/1.1\nHost: x\nEarly-Data: 1\nContent-Length: 2\n\n[]")
		if answer.StatusCode != http.StatusTooEarly || r.counts.refusedAs(admission.RefuseEarly) != 1 {
			t.Errorf("an event stream: got %s, want 425", answer.Status)
		}
	})
}
