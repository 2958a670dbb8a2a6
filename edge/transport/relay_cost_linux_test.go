package transport

import (
	"flag"
	"io"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"hawser/edge/frame"
	"hawser/proto/codec"
)

// crowd enables TestRelay_Cost and sets its number of clients.
var crowd = flag.Int("crowd", 0, "clients of which TestRelay_Cost measures what relaying them costs; 0 skips it")

// crowdEnv is the environment variable that passes the node's address and the first message
// to TestRelay_CostClients.
const crowdEnv = "HAWSER_TEST_CROWD"

// writes returns the number of times that the given node sent data to its clients.
func (p *pair) writes(node *rig) int {
	node.counts.mu.Lock()
	defer node.counts.mu.Unlock()
	if node == p.home {
		return node.counts.frames
	}
	return node.counts.passes
}

// TestRelay_CostClients is the helper process that startCrowd runs.
func TestRelay_CostClients(t *testing.T) {
	addr, first, found := strings.Cut(os.Getenv(crowdEnv), " ")
	if !found {
		t.Skip("started by TestRelay_Cost")
	}
	r := &rig{t: t, addr: addr}
	gate := make(chan struct{}, 32)
	var clients sync.WaitGroup
	for range *crowd {
		gate <- struct{}{}
		clients.Go(func() {
			conn, err := r.raw("/ws/demo", codec.JSON)
			if err != nil {
				t.Error(err)
				return
			}
			conn.Write(frame.AppendMasked(nil, frame.Text, []byte(first), [4]byte{1, 2, 3, 4}))
			conn.Read(make([]byte, 4096))
			conn.Write(frame.AppendMasked(nil, frame.Text,
				[]byte(`{"id":2,"subscribe":{"channel":"news"}}`), [4]byte{1, 2, 3, 4}))
			<-gate
			conn.SetDeadline(time.Time{})
			io.CopyBuffer(struct{ io.Writer }{io.Discard}, conn, make([]byte, 4096))
		})
	}
	io.Copy(io.Discard, os.Stdin)
	os.Exit(0)
}
