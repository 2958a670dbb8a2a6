//go:build slow

package node

import (
	"bytes"
	"io"
	"net"
	"testing"
	"time"

	"hawser/edge/frame"
	"hawser/edge/node/config"
	"hawser/edge/node/sessions"
	"hawser/proto/codec"
	"hawser/tests/testkit"
	"hawser/tests/wsconform"
)

// While inherited sockets are being restored, their pongs are not read. The node must therefore
// neither ping nor time out its clients, however long the restore takes.
func TestNoTimeoutsWhileAdopting(t *testing.T) {
	const ping, pong = 200 * time.Millisecond, 100 * time.Millisecond
	n := startNode(t, func(c *config.Config) {
		c.Edge.PingInterval, c.Edge.PongTimeout, c.NATS.RPCTimeout = ping, pong, ping
	})
	release := find[*sessions.Actors](n).HoldTicks()
	socket, err := net.Dial("tcp", n.Addrs().Edge)
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	socket.SetDeadline(time.Now().Add(testkit.Patience))
	conn, err := wsconform.Handshake(socket, "/ws/demo", "Sec-WebSocket-Protocol: "+codec.JSON.Subprotocol())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := conn.Write(frame.AppendMasked(nil, frame.Text, []byte(`{"id":1,"connect":{}}`),
		[4]byte{1, 2, 3, 4})); err != nil {
		t.Fatal(err)
	}
	const pingFrame = 0x89  // the first byte of a ping
	head := make([]byte, 4) // frame header of the response, which has 126 bytes to 64 KiB
	if _, err := io.ReadFull(conn, head); err != nil {
		t.Fatal(err)
	}
	socket.SetDeadline(time.Now().Add(3 * (ping + pong)))
	got, _ := io.ReadAll(conn)
	if len(got) != int(head[2])<<8|int(head[3]) || !bytes.Contains(got, []byte(`"connected"`)) {
		t.Fatalf("during the restore: got %q, want only the response to connect", got)
	}
	release()
	socket.SetDeadline(time.Now().Add(testkit.Patience))
	if _, err := io.ReadFull(conn, head[:1]); err != nil || head[0] != pingFrame {
		t.Fatalf("after the restore: got %#x, %v; want a ping", head[0], err)
	}
}
