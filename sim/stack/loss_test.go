package stack

import (
	"io"
	"math/rand/v2"
	"net"
	"strings"
	"testing"
	"testing/iotest"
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
