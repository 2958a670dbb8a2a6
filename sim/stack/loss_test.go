package stack

import (
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"hawser/sim/stack/network"
	"hawser/tests/testkit"
)

// script is a connection that returns prepared server output one byte at a time.
type script struct {
	net.Conn
	words io.Reader
}

func (s script) Read(p []byte) (int, error) { return s.words.Read(p) }

// TestMessageLoss verifies that only live messages are dropped, and that they are dropped
// in their entirety.
func TestMessageLoss(t *testing.T) {
	const (
		info  = "INFO {\"a\":1}\r\n"
		fire  = "MSG hw.fire.acme.a 1 5\r\nMSG \r\r\n"
		live  = "HMSG hw.live.acme.b 2 _INBOX.x 4 9\r\nHH\r\nhello\r\n"
		other = "MSG _INBOX.n1.7 3 2\r\nok\r\n"
	)
	for _, c := range []struct {
		loss uint64 // parts per million
		want string
	}{{0, info + fire + live + other + fire}, {1_000_000, info + other}} {
		k := &messageLoss{rng: rand.New(rand.NewPCG(1, 1))}
		k.share.Store(c.loss)
		words := iotest.OneByteReader(strings.NewReader(info + fire + live + other + fire))
		got, err := io.ReadAll(&lossyConn{Conn: script{words: words}, loss: k})
		if err != nil || string(got) != c.want {
			t.Errorf("loss %d: got %q, %v, want %q", c.loss, got, err, c.want)
		}
	}
}

// TestLossyConnCanAbort verifies that a node can still discard the unsent data of a NATS
// connection that it abandons during a partition.
func TestLossyConnCanAbort(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		n := network.New(1)
		listener, err := n.Host("nats").Listen("tcp", ":4222")
		must(err)
		defer listener.Close()
		loss := &messageLoss{on: true, broker: listener.Addr().String()}
		node, err := loss.wrapDial(n.Host("n1").DialContext)(t.Context(), "tcp", loss.broker)
		must(err)
		server, err := listener.Accept()
		must(err)
		defer server.Close()

		if socket, ok := node.(interface{ SetLinger(seconds int) error }); ok { // like the node's dialer
			must(socket.SetLinger(0))
		}
		n.Cut("n1", "nats")
		_, err = io.WriteString(node, "stale")
		must(err)
		must(node.Close())
		n.Join("n1", "nats")
		must(server.SetReadDeadline(time.Now().Add(time.Minute)))
		if got, err := io.ReadAll(server); len(got) > 0 || !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("the server has read %q, %v, want a timeout", got, err)
		}
	})
}
