package settings

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"time"

	"hawser/edge/node/config"
	"hawser/edge/transport/admission"
	clusterv1 "hawser/proto/cluster/v1"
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
		limit := func(isSimulated bool) int {
			s, err := New(c, isSimulated, log)
			if err != nil {
				t.Fatal(err)
			}
			return s.Current().Edge.MaxConnections
		}
		if got := limit(false); got != tt.want || strings.Contains(text.String(), "open_files=") != tt.warned {
			t.Errorf("max_connections %d of %d files: got %d and %q, want %d", tt.set, files, got, text.String(), tt.want)
		}
		if got := limit(true); got != tt.set {
			t.Errorf("on another machine: got %d, want %d", got, tt.set)
		}
	}
}

// TestSummaryOfRulesWithoutAnAge verifies that a node reports the digest of the rules as they were
// written, which is the one that nodes of release 0.7.0 report.
func TestSummaryOfRulesWithoutAnAge(t *testing.T) {
	summaryOf := func(age time.Duration) *clusterv1.Settings {
		c := config.Dev()
		c.Channels = []config.ChannelRule{{Pattern: ">", Subscribe: config.Allow, Class: config.State, StateAge: age}}
		s, err := New(c, true, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		return s.Summary()
	}
	unset, month := summaryOf(0), summaryOf(720*time.Hour)
	if unset.Digests["channels"] != month.Digests["channels"] || unset.GetStateAges() == month.GetStateAges() {
		t.Errorf("got %v and %v, want a difference only in the ages", unset, month)
	}
}
