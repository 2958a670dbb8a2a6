//go:build slow && !race

// This file is excluded from race builds because nats-server 2.15.2 has a data race when
// JetStream restarts: jsAPIRoutedReqs is replaced without a lock. The race is harmless,
// because both the old and the new queue are served.

package node

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"hawser/edge/client"
	"hawser/edge/node/config"
)

// TestFullDisk verifies that a node reports a full disk to load balancers and clients, and
// that it recovers without a restart once space is available.
func TestFullDisk(t *testing.T) {
	dir := t.TempDir()
	if err := syscall.Mount("none", dir, "tmpfs", 0, "size=48m"); err != nil {
		t.Skipf("a small disk takes root and CAP_SYS_ADMIN: mount: %v", err)
	}
	t.Cleanup(func() {
		if err := syscall.Unmount(dir, syscall.MNT_DETACH); err != nil {
			t.Error(err)
		}
	})
	n := startNode(t, func(c *config.Config) {
		c.Node.DataDir = dir
		c.Channels = []config.ChannelRule{{
			Pattern:   ">",
			Subscribe: "allow",
			Publish:   "allow",
			PublishTo: "channel",
			Class:     config.History,
		}}
	})
	await(t, func() bool { return n.FullyReady() == nil })
	c := connect(t, client.Config{URL: n.Addrs().WebSocket("demo")})
	publish := func() error { return c.Publish(t.Context(), "news", []byte("x")) }
	if err := publish(); err != nil {
		t.Fatal(err)
	}

	ballast := filepath.Join(dir, "ballast")
	f, err := os.Create(ballast)
	if err != nil {
		t.Fatal(err)
	}
	for block := make([]byte, 64<<10); err == nil; {
		_, err = f.Write(block)
	}
	f.Close()
	if !errors.Is(err, syscall.ENOSPC) {
		t.Fatal(err)
	}
	await(t, func() bool {
		return strings.Contains(page(t, n, "/readyz"), "the disk that contains node.data_dir is full")
	})
	await(t, func() bool { return c.Degraded().On })
	var refused *client.Error
	if err := publish(); !errors.As(err, &refused) || !refused.Temporary ||
		!strings.Contains(refused.Message, "disk is full") {
		t.Errorf("got %v, want that the disk is full", err)
	}
	// The node may have measured the free space before the last blocks were written, or it
	// may have freed some blocks since then.
	await(t, func() bool {
		_, rest, _ := strings.Cut(page(t, n, "/metrics"), `hawser_node_disk_free_bytes{setting="node.data_dir"} `)
		var free float64
		_, err := fmt.Sscan(rest, &free)
		return err == nil && free < 1<<20
	})

	if err := os.Remove(ballast); err != nil {
		t.Fatal(err)
	}
	await(t, func() bool { return n.Ready() == nil && !c.Degraded().On })
	if err := publish(); err != nil {
		t.Errorf("with space again: %v", err)
	}
}

// page returns the admin endpoint's response body for the given path.
func page(t *testing.T, n *Node, path string) string {
	t.Helper()
	resp, err := http.Get("http://" + n.Addrs().Admin + path)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}
