//go:build slow

package placement

import (
	"errors"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	clusterv1 "hawser/proto/cluster/v1"
	"hawser/tests/testkit"
)

// TestOpenRefuses verifies that Open rejects a directory that is in use, is damaged or
// belongs to another cluster.
func TestOpenRefuses(t *testing.T) {
	cluster := ""
	c := newTestCluster(t, func(cfg *Config, _ *Deps) { cfg.ClusterID = cluster })
	g := c.bootstrap("n1")

	c.net.discardAddress("n1")
	if _, err := c.open("n1"); !errors.Is(err, ErrLocked) {
		t.Errorf("in use: got %v, want ErrLocked", err)
	}
	c.stop(g)
	cluster = "another"
	if _, err := c.open("n1"); !errors.Is(err, ErrOtherCluster) {
		t.Errorf("another cluster: got %v, want ErrOtherCluster", err)
	}
	cluster = g.ClusterID()
	c.stop(c.start("n1"))

	path := filepath.Join(c.dir("n1"), logFile)
	if err := os.Truncate(path, 20_000); err != nil {
		t.Fatal(err)
	}
	var corrupt *CorruptError
	if _, err := c.open("n1"); !errors.As(err, &corrupt) {
		t.Errorf("cut off: got %v, want *CorruptError", err)
	}
}

// TestStrangers verifies that a connection with an invalid greeting is closed without
// affecting the member.
func TestStrangers(t *testing.T) {
	c := newTestCluster(t, nil)
	g := c.bootstrap("n1")
	for name, greeting := range map[string]string{
		"another protocol": "GET / HTTP/1.1\r\n\r\n",
		"unknown kind":     greetMagic + "X\x00",
		"another cluster":  greetMagic + "R\x05other",
		"status of other":  greetMagic + "S\x05other",
	} {
		before := g.Counters().StreamsRefused
		conn, err := net.Dial("tcp", c.net.addr("n1"))
		if err != nil {
			t.Fatal(err)
		}
		_, _ = conn.Write([]byte(greeting))
		_ = conn.SetReadDeadline(time.Now().Add(testkit.Patience))
		if n, err := conn.Read(make([]byte, 1)); n != 0 || err == nil {
			t.Errorf("%s: got %d bytes, %v, want it closed", name, n, err)
		}
		_ = conn.Close()
		testkit.Eventually(t, name+" is counted", func() bool { return g.Counters().StreamsRefused > before })
	}
	c.do(&clusterv1.Command{Body: &clusterv1.Command_Freeze{Freeze: &clusterv1.Freeze{On: true, Reason: "test"}}})
	stats := g.Stats()
	if stats["leading"] != "true" || stats["cluster_id"] != g.ClusterID() || stats["streams_refused"] != "4" {
		t.Errorf("stats: %v", stats)
	}
}
