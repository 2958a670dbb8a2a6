package peer_test

import (
	"os"
	"testing"

	"hawser/cluster/peer"
	"hawser/cluster/peer/peertest"
	"hawser/tests/testkit"
)

// TestMain runs the tests and fails if they leak goroutines.
func TestMain(m *testing.M) { os.Exit(testkit.Run(m)) }

// eventuallyRefused waits until p has rejected n connections for the given reason.
func eventuallyRefused(t *testing.T, p *peer.Port, r peer.Reason, n uint64) {
	t.Helper()
	if !testkit.Poll(func() bool { return p.Stats().Refused[r] >= n }) {
		t.Fatalf("refused %v: want %d as %s", p.Stats().Refused, n, r)
	}
}

// modes runs a test once with TLS and once in plaintext. The files function returns a
// node's certificate files, or nil in plaintext mode.
func modes(t *testing.T, test func(t *testing.T, files func(node string) *peer.Files)) {
	t.Run("tls", func(t *testing.T) {
		ca := peertest.NewCA(t)
		test(t, func(node string) *peer.Files { return ca.Files(t, node) })
	})
	t.Run("plaintext", func(t *testing.T) {
		test(t, func(string) *peer.Files { return nil })
	})
}

// open applies the given changes to a node's configuration and opens its port.
func open(t *testing.T, node string, files *peer.Files, changes ...func(*peer.Config)) *peer.Port {
	t.Helper()
	c := peertest.Config(node, files)
	for _, change := range changes {
		change(&c)
	}
	return peertest.Open(t, c, peer.Deps{})
}
