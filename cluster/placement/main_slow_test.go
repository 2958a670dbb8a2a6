//go:build slow

package placement

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/tests/testkit"
)

// weightAt waits until g reports the expected weight for the given node.
func weightAt(t testing.TB, g *Group, node string, want uint32) {
	t.Helper()
	testkit.Eventually(t, fmt.Sprintf("weight %d of %s at %s", want, node, g.cfg.NodeID), func() bool {
		return g.View().Node(node).GetWeight() == want
	})
}

// sameState fails the test unless both views have the same state.
func sameState(t testing.TB, got, want *ring.View) {
	t.Helper()
	if got.State.GetModifyIndex() != want.State.GetModifyIndex() || got.Ring.Hash() != want.Ring.Hash() ||
		got.State.GetVersion() != want.State.GetVersion() {
		t.Fatalf("got version %d, index %d, hash %x; want %d, %d, %x",
			got.State.GetVersion(), got.State.GetModifyIndex(), got.Ring.Hash(),
			want.State.GetVersion(), want.State.GetModifyIndex(), want.Ring.Hash())
	}
}

func mustMarshal(t testing.TB, m proto.Message) []byte {
	t.Helper()
	b, err := proto.Marshal(m)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func readAll(t testing.TB, from io.ReadCloser) []byte {
	t.Helper()
	b, err := io.ReadAll(from)
	if err = errors.Join(err, from.Close()); err != nil {
		t.Fatal(err)
	}
	return b
}

func wantServers(t testing.TB, g *Group, want ...Server) {
	t.Helper()
	got, _, err := g.Servers()
	if err != nil || !slices.Equal(got, want) {
		t.Fatalf("servers: got %v, %v, want %v", got, err, want)
	}
}

// mustCode proposes a command and returns its result code. It fails the test if Propose
// returns an error.
func mustCode(t testing.TB, g *Group, command *clusterv1.Command) clusterv1.Code {
	t.Helper()
	result, err := g.Propose(testContext(t), command)
	if err != nil {
		t.Fatalf("propose: %v", err)
	}
	return result.GetCode()
}

// discardAddress discards a node's address, so that the node listens on a new port after
// its next start.
func (n *testNet) discardAddress(node string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.addrs, node)
}
