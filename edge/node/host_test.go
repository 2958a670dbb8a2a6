package node

import (
	"bytes"
	"log/slog"
	"net"
	"strings"
	"testing"

	"hawser/edge/node/config"
	"hawser/edge/transport/admission"
)

// TestConnectionsWithinFiles verifies that edge.max_connections is capped by the open file
// limit, and that the node logs a warning if the configured value is too high.
func TestConnectionsWithinFiles(t *testing.T) {
	files := admission.FileLimit()
	if files == 0 {
		t.Skip("no limit of open files here")
	}
	most := admission.ConnsWithin(files)
	for _, tt := range []struct {
		set, want int
		warned    bool
	}{{0, most, false}, {10, 10, false}, {most, most, false}, {most + 1, most, true}} {
		var text bytes.Buffer
		log := slog.New(slog.NewTextHandler(&text, nil))
		c := config.Dev()
		c.Edge.MaxConnections = tt.set
		n, err := New(c, log)
		if err != nil {
			t.Fatal(err)
		}
		if got := n.currentConfig().Edge.MaxConnections; got != tt.want || strings.Contains(text.String(), "open_files=") != tt.warned {
			t.Errorf("max_connections %d of %d files: got %d and %q, want %d", tt.set, files, got, text.String(), tt.want)
		}
		if got := (Host{Listen: net.Listen}).applyFileLimit(c, log).Edge.MaxConnections; got != tt.set {
			t.Errorf("on another machine: got %d, want %d", got, tt.set)
		}
	}
}

func TestListenNamesKeyAndAddress(t *testing.T) {
	first, err := listen(new(net.ListenConfig), "edge.listen", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer first.Close()
	address := first.Addr().String()
	_, err = listen(new(net.ListenConfig), "admin.listen", address)
	if err == nil || !strings.Contains(err.Error(), "admin.listen "+address+": address already in use") {
		t.Errorf("port taken: got %v", err)
	}
	if _, err := listen(new(net.ListenConfig), "edge.listen", "192.0.2.1:0"); err == nil || !strings.HasPrefix(err.Error(), "edge.listen 192.0.2.1:0: ") {
		t.Errorf("not our address: got %v", err)
	}
}
