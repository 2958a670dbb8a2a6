package transport

import (
	"errors"
	"fmt"
	"io"
	"sync"
	"syscall"
	"testing"

	"hawser/actors"
	"hawser/actors/ports"
	"hawser/cluster/peer"
	"hawser/cluster/peer/peertest"
	handoverv1 "hawser/proto/support/handover/v1"
)

// Serving such a socket would send the client's messages in clear text.
func TestAdopt_RejectsSocketWithoutTLSState(t *testing.T) {
	carrier, err := newRig(t, overTLS, rigOptions{}).server.Carrier()
	if err != nil {
		t.Fatal(err)
	}
	pair, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_NONBLOCK|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer syscall.Close(pair[1])
	frozen, carried := carrier.Adopt(
		&handoverv1.Process{Sockets: []*handoverv1.Socket{{Fd: int32(pair[0]), Record: new(uint32)}}},
		func(uint32, ports.Transport, string, func(*actors.Conn)) error {
			t.Error("the socket was attached to a connection")
			return errors.ErrUnsupported
		},
	)
	frozen.Thaw()
	if n, err := syscall.Read(pair[1], make([]byte, 1)); carried != 0 || n != 0 || err != nil {
		t.Errorf("carried %d connections and read %d bytes with %v, want a closed socket", carried, n, err)
	}
}

// Both nodes of a relay suspend it again and again, often at the same time, while data flows in both directions.
func TestFreeze_Relay(t *testing.T) {
	ca := peertest.NewCA(t)
	p := newPair(t, overTLS, func(node string) *peer.Files { return ca.Files(t, node) }, rigOptions{})
	c := p.relayed(t)
	var freezing sync.WaitGroup
	defer freezing.Wait()
	for round := range uint32(30) {
		for i, r := range []*rig{p.entry, p.home} {
			if int(round)%3 == i {
				continue
			}
			freezing.Go(func() {
				carrier, _ := r.server.Carrier()
				frozen := carrier.Freeze(t.Context())
				defer frozen.Thaw()
				closed := frozen.Export(new(handoverv1.Process), func(*actors.Conn) (uint32, bool) { return 0, true })
				if closed > 0 {
					t.Errorf("round %d has closed the client", round)
				}
			})
		}
		for id := 3*round + 1; id <= 3*round+3; id++ {
			c.send(fmt.Sprintf(`{"id":%d,"ping":{}}`, id))
			if m := c.next(); m.GetId() != id {
				t.Fatalf("got %v, want the response to command %d", m, id)
			}
		}
		freezing.Wait()
	}
}

// A client must not wait for a home node that has lost its session.
func TestFreeze_RelayToRestartedNode(t *testing.T) {
	p := newPair(t, "poll", func(string) *peer.Files { return nil }, rigOptions{})
	c := p.relayed(t)
	carrier, _ := p.entry.server.Carrier()
	frozen := carrier.Freeze(t.Context())
	closeNow(t, p.home)
	again := peertest.Config("home", nil)
	again.Listen = p.homePort.Addr()
	p.homePort.Close(t.Context())
	newRig(t, "poll", rigOptions{
		second: true,
		relay:  peertest.Open(t, again, peer.Deps{}).Layer(peer.Relay),
		edge:   func(c *Config) { c.NodeID, c.ClusterID = "home", peertest.Cluster },
	})
	frozen.Thaw()
	if _, _, err := c.frame(); !errors.Is(err, io.EOF) {
		t.Errorf("got %v, want the end of the connection", err)
	}
}
