// Package peertest provides peer ports for tests, along with a test CA and certificates.
// Ports are closed automatically when the test ends.
package peertest

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"hawser/cluster/peer"
)

// Cluster is the default cluster name for test ports and certificates.
const Cluster = "test"

// closeTimeout limits how long Close waits for a port.
const closeTimeout = 20 * time.Second

// CA is a test CA that stores its files in the test's temporary directory.
type CA struct {
	*peer.CA
	// File is the path of the CA certificate.
	File string

	dir    string
	issued map[string]*peer.Files // keyed by node ID
}

// NewCA creates a test CA.
func NewCA(t testing.TB) *CA {
	t.Helper()
	ca, err := peer.NewCA("test CA", time.Now(), time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	pair, err := ca.Pair()
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	file, _, err := pair.WriteFiles(dir, "ca")
	if err != nil {
		t.Fatal(err)
	}
	return &CA{ca, file, dir, make(map[string]*peer.Files)}
}

// Files returns the certificate files for a node in the default test cluster. Repeated
// calls return the same files.
func (a *CA) Files(t testing.TB, node string) *peer.Files {
	t.Helper()
	if a.issued[node] == nil {
		a.issued[node] = a.Issue(t, peer.Identity{Cluster: Cluster, Node: node}, node, time.Hour)
	}
	return a.issued[node]
}

// Issue issues a certificate for the given identity. The name parameter is the base name of
// the files that are written.
func (a *CA) Issue(t testing.TB, id peer.Identity, name string, valid time.Duration) *peer.Files {
	t.Helper()
	pair, err := a.IssueNode(id, nil, time.Now(), valid)
	if err != nil {
		t.Fatal(err)
	}
	cert, key, err := pair.WriteFiles(a.dir, name)
	if err != nil {
		t.Fatal(err)
	}
	return &peer.Files{CA: a.File, Cert: cert, Key: key}
}

// Config returns the configuration for a node in the default test cluster that listens on a
// free loopback port. If the files parameter is nil, the node uses plaintext.
func Config(node string, files *peer.Files) peer.Config {
	c := peer.DefaultConfig()
	c.NodeID, c.ClusterID, c.Incarnation = node, Cluster, 1
	c.Listen, c.TLS = "127.0.0.1:0", files
	return c
}

// Open opens a port and closes it when the test ends.
func Open(t testing.TB, c peer.Config, d peer.Deps) *peer.Port {
	t.Helper()
	if d.Logger == nil {
		d.Logger = slog.New(slog.DiscardHandler)
	}
	p, err := peer.Open(c, d)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { Close(t, p) })
	return p
}

// Close closes a port immediately. It is safe to call more than once.
func Close(t testing.TB, p *peer.Port) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	if err := p.Close(ctx); err != nil {
		t.Error(err)
	}
}
