//go:build slow

package node

import (
	"encoding/json"
	"io"
	"net"
	"testing"
	"time"

	"hawser/edge/frame"
	"hawser/edge/node/config"
	"hawser/edge/node/directory"
	"hawser/proto/codec"
	"hawser/tests/testkit"
	"hawser/tests/wsconform"
)

// connected opens a connection with the given resume token and returns the node's response.
func connected(t *testing.T, n *Node, resumeToken string) (answer struct {
	Session     string `json:"session"`
	ResumeToken string `json:"resume_token"`
	Resumed     bool   `json:"resumed"`
}) {
	t.Helper()
	socket, err := net.Dial("tcp", n.Addrs().Edge)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { socket.Close() })
	socket.SetDeadline(time.Now().Add(time.Minute))
	conn, err := wsconform.Handshake(socket, "/ws/demo", "Sec-WebSocket-Protocol: "+codec.JSON.Subprotocol())
	if err != nil {
		t.Fatal(err)
	}
	command := `{"id":1,"connect":{"resume_token":"` + resumeToken + `"}}`
	if _, err := conn.Write(frame.AppendMasked(nil, frame.Text, []byte(command), [4]byte{1, 2, 3, 4})); err != nil {
		t.Fatal(err)
	}
	head := make([]byte, 4) // frame header for a payload of 126 bytes to 64 KiB
	if _, err := io.ReadFull(conn, head); err != nil {
		t.Fatal(err)
	}
	payload := make([]byte, int(head[2])<<8|int(head[3]))
	if _, err := io.ReadFull(conn, payload); err != nil {
		t.Fatal(err)
	}
	message := struct{ Connected any }{&answer}
	if err := json.Unmarshal(payload, &message); err != nil || answer.Session == "" {
		t.Fatalf("got %q, %v, want connected", payload, err)
	}
	return answer
}

// TestKickHolds verifies that a kicked session cannot be resumed after the node restarts,
// or on a node that joins the cluster later.
func TestKickHolds(t *testing.T) {
	cfg := config.Dev()
	cfg.Edge.Listen = "127.0.0.1:0"
	cfg.Admin.Listen = "127.0.0.1:0"
	cfg.Cluster.Listen = "127.0.0.1:0"
	cfg.NATS.Listen = "127.0.0.1:0"
	cfg.Node.ID, cfg.Node.DataDir, cfg.Auth.ResumeSecret = "first", t.TempDir(), "a secret that both nodes of this know"
	cfg.Node.DrainTimeout = time.Second // the clients in this test ignore move requests
	first, stop := start(t, cfg)
	kept, kicked := connected(t, first, ""), connected(t, first, "")
	if first.registry().EndSession(t.Context(), "demo", kicked.Session).Node == "" {
		t.Fatal("the session is not here")
	}
	stop()

	first, stop = start(t, cfg)
	defer stop()
	if again := connected(t, first, kicked.ResumeToken); again.Resumed || again.Session == kicked.Session {
		t.Errorf("after a restart: got %+v, want a new session", again)
	}
	if again := connected(t, first, kept.ResumeToken); !again.Resumed {
		t.Errorf("after a restart: got %+v, want the session that nobody kicked", again)
	}

	cfg.Node.ID = "second"
	cfg.Node.DataDir = t.TempDir()
	cfg.Cluster.Join = []string{"http://" + first.Addrs().Admin}
	cfg.Cluster.Voter = false
	cfg.NATS.URL = first.Addrs().NATS
	second, leave := start(t, cfg)
	defer leave()
	testkit.Eventually(t, "the second node has the kick", func() bool {
		return find[*directory.Directory](second).Access().Stats().Kicks == 1
	})
	if again := connected(t, second, kicked.ResumeToken); again.Resumed {
		t.Errorf("on the second node: got %+v, want a new session", again)
	}
}
