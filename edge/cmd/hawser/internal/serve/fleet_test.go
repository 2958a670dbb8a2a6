package serve

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"os"
	"strings"
	"syscall"
	"testing"

	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/node"
	"hawser/edge/node/config"
)

// startFleet runs dev with three fake nodes and waits until it has registered for signals.
func startFleet(t *testing.T, args ...string) (*running, []*fakeNode) {
	t.Helper()
	nodes := []*fakeNode{newFakeNode(), newFakeNode(), newFakeNode()}
	return startNodes(t, nil, append([]string{"dev", "--node.data_dir=" + t.TempDir()}, args...), nodes...), nodes
}

// TestFleetStopsTogether verifies that the banner appears once all nodes are serving. The
// first signal stops all nodes with ErrAllStop, and a second signal kills them.
func TestFleetStopsTogether(t *testing.T) {
	r, nodes := startFleet(t)
	for i, n := range nodes {
		if c := n.cfg; c.Cluster.BootstrapExpect != 3 || c.Node.ID != []string{"node-1", "node-2", "node-3"}[i] {
			t.Errorf("node %d runs %+v", i+1, c)
		}
		close(n.started)
	}
	var banner strings.Builder
	for !strings.Contains(banner.String(), "Ctrl-C") && r.Stdout.Scan() {
		banner.WriteString(r.Stdout.Text() + "\n")
	}
	for _, want := range []string{"a cluster of 3 nodes", "/console/", "node-3", "hawser node drain node-1 --wait"} {
		if !strings.Contains(banner.String(), want) {
			t.Errorf("the banner has no %q:\n%s", want, banner.String())
		}
	}
	r.Signals <- os.Interrupt
	for _, n := range nodes {
		<-n.draining
		if !errors.Is(n.why, node.ErrAllStop) {
			t.Errorf("told to stop because of %v, want that all stop", n.why)
		}
	}
	r.Signals <- syscall.SIGTERM
	for _, n := range nodes {
		<-n.killed
	}
	if code := r.Wait(); code != command.ExitFailed {
		t.Errorf("exit %d, want 1: the drain was cut short", code)
	}
}

// TestFleetFailsTogether verifies that all nodes stop if one fails to start.
func TestFleetFailsTogether(t *testing.T) {
	r, nodes := startFleet(t)
	nodes[1].drained <- errors.New("edge.listen 127.0.0.1:8081: another process has this port")
	for _, n := range []*fakeNode{nodes[0], nodes[2]} {
		<-n.draining
		n.drained <- nil
	}
	if line := r.LogLine(t, "edge.listen"); line != "hawser: node-2: edge.listen 127.0.0.1:8081: another process has this port" {
		t.Errorf("got %q", line)
	}
	if code := r.Wait(); code != command.ExitFailed {
		t.Errorf("exit %d, want 1", code)
	}
}

// TestFleetReloads verifies that each node gets its own configuration and that an error
// names the affected node.
func TestFleetReloads(t *testing.T) {
	p, _ := mustPlan(t, config.Dev(), 3)
	var nodes []*fakeNode
	f, err := openFleet(p, config.Dev(), slog.New(slog.DiscardHandler), func(config.Config, *slog.Logger) (server, error) {
		nodes = append(nodes, newFakeNode())
		return nodes[len(nodes)-1], nil
	})
	if err != nil {
		t.Fatal(err)
	}
	next := config.Dev()
	next.Node.DrainRate = 13 // this value makes a reload fail
	if err := f.Reload(next); err == nil || !strings.Contains(err.Error(), "node-3: unlucky") {
		t.Errorf("got %v", err)
	}
	for i, n := range nodes {
		if got := <-n.reloads; got.Edge.Listen != p.edge[i] || got.Auth.ResumeSecret != p.resume {
			t.Errorf("node %d reloads %+v", i+1, got)
		}
	}
}

// TestNamedNode verifies that each line of the shared log has exactly one node attribute.
func TestNamedNode(t *testing.T) {
	var b bytes.Buffer
	log := slog.New(namedNode{slog.NewTextHandler(&b, nil), "node-2"})
	log.Info("one")
	log.Info("two", "node", "node-7")
	log.With("part", "x").Info("three")
	log.With("node", "node-7").Info("four", "k", "v")
	for i, want := range []string{"msg=one node=node-2", "msg=two node=node-7", "msg=three part=x node=node-2", "msg=four node=node-7 k=v"} {
		line := strings.Split(b.String(), "\n")[i]
		if _, got, _ := strings.Cut(line, "level=INFO "); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	if !log.Enabled(context.Background(), slog.LevelInfo) {
		t.Error("info is off")
	}
}

func TestDevRefuses(t *testing.T) {
	for args, want := range map[string]string{
		"--nodes 0":  "--nodes 0: must be between 1 and 9",
		"--nodes 10": "--nodes 10: must be between 1 and 9",
		"--edge.listen 127.0.0.1:4000 --admin.listen 127.0.0.1:4001": "admin.listen 127.0.0.1:4001: the port range overlaps the range of edge.listen",
	} {
		r := run(append([]string{"dev", "--node.data_dir", t.TempDir()}, strings.Fields(args)...)...)
		if r.Code != command.ExitUsage || !strings.Contains(r.Stderr, want) {
			t.Errorf("%s: got %+v, want %s", args, r, want)
		}
	}
}
