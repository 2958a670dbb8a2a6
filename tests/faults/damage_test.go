//go:build slow

package faults

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"hawser/cluster/admin/api"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// TestDamagedReplica zeroes a sector on one of three core nodes. The node cannot replace its replica while another
// node is down, so the replica must serve no reads, and doctor must report it until the repair.
func TestDamagedReplica(t *testing.T) {
	t.Parallel()
	const repairs, untrusted = "hawser_fabric_replica_repairs_total", "hawser_fabric_replicas_untrusted"
	c := startInsiders(t, 3)
	intact, damaged, absent := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	c.awaitSpare(1)
	chat := harness.StartTranscript(t, intact.Process, "chat")
	var values []string
	for i := range 60 {
		values = append(values, fmt.Sprintf(`"<%03d>%300s"`, i, ""))
	}
	chat.Publish(intact.Process, values...)
	fillBlock(t, intact)
	chat.Publish(intact.Process, `"in a later block"`)
	testkit.Eventually(t, "the replica has all publications", func() bool {
		return findBlock(damaged, "in a later block") != ""
	})
	for _, n := range []*harness.Node{absent, damaged} {
		n.Up = false
		n.Stop()
	}
	stream := zeroSector(t, damaged, "<030>", "in a later block")
	c.Start(damaged)

	// Any replica may respond to a read, so each node is asked several times.
	resumeEverywhere := func() {
		t.Helper()
		for _, n := range slices.Repeat(c.Live(), 5) {
			chat.WantRecovery(n.Process)
		}
	}
	resumeEverywhere()
	awaitFindings(c.Cluster, "doctor names the node and the stream", func(all []api.Finding) bool {
		return slices.ContainsFunc(all, func(f api.Finding) bool {
			return f.Where == damaged.ID && f.Runbook == "damaged-replica" && strings.Contains(f.What, stream+" is damaged")
		})
	})
	chat.Publish(damaged.Process, `"before the repair"`)
	resumeEverywhere()
	if m := damaged.Metrics(); m[repairs] != 0 || m[untrusted] == 0 {
		t.Errorf("got %v repairs and %v untrusted replicas, want the repair to wait for %s", m[repairs], m[untrusted], absent.ID)
	}

	c.Start(absent)
	testkit.Within(t, healTime, "the replica is repaired and trusted", func() bool {
		chat.WantRecovery(intact.Process)
		m := damaged.Metrics()
		return m[repairs] == 1 && m[untrusted] == 0 && findBlock(damaged, "<030>") != ""
	})
	awaitFindings(c.Cluster, "doctor no longer reports a replica", func(all []api.Finding) bool {
		return !slices.ContainsFunc(all, func(f api.Finding) bool { return f.Runbook == "damaged-replica" })
	})
	chat.Publish(absent.Process, `"after the repair"`)
	resumeEverywhere()
}

// fillBlock publishes more than the 8 MB of one block file.
func fillBlock(t *testing.T, n *harness.Node) {
	t.Helper()
	nc, err := nats.Connect(n.NATS)
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	for i := range 20 {
		testkit.Eventually(t, "a large publication is stored", func() bool {
			ack, err := nc.Request(fmt.Sprint("hw.pub.demo.other", i), make([]byte, 500<<10), harness.AckWait)
			return err == nil && !bytes.Contains(ack.Data, []byte(`"error"`))
		})
	}
}

// findBlock returns the path of a stream's block file that contains the text, or "".
func findBlock(n *harness.Node, text string) (found string) {
	// A running node can remove files during the search, so errors are ignored.
	_ = filepath.WalkDir(n.Dir, func(path string, _ fs.DirEntry, _ error) error {
		if strings.Contains(path, "/streams/") && filepath.Ext(path) == ".blk" {
			if block, _ := os.ReadFile(path); bytes.Contains(block, []byte(text)) {
				found = path
			}
		}
		return nil
	})
	return found
}

// zeroSector zeroes the sector that contains a text, whose block must be older than the block of the later text.
// It returns the stream's name.
func zeroSector(t *testing.T, n *harness.Node, text, later string) (stream string) {
	t.Helper()
	const sector = 512 // bytes
	path := findBlock(n, text)
	if path == "" || path == findBlock(n, later) {
		t.Fatalf("%q is in the file %q, want an older block than that of %q", text, path, later)
	}
	block := []byte(harness.MustRead(t, path))
	clear(block[bytes.Index(block, []byte(text))/sector*sector:][:sector])
	if err := os.WriteFile(path, block, 0o600); err != nil {
		t.Fatal(err)
	}
	return filepath.Base(filepath.Dir(filepath.Dir(path)))
}

// awaitFindings waits until the findings of hawser doctor meet a condition.
func awaitFindings(c *harness.Cluster, what string, holds func([]api.Finding) bool) {
	c.T.Helper()
	var last string
	if !testkit.Poll(func() bool {
		report, err := c.Admin().Checkup(c.T.Context())
		last = fmt.Sprintf("%+v, %v", report, err)
		return err == nil && holds(report.Findings)
	}) {
		c.T.Fatalf("timed out waiting until %s: got %s", what, last)
	}
}
