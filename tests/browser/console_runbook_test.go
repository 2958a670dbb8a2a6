//go:build slow

package browser

import (
	"net/http/httptest"
	"testing"

	"hawser/cluster/admin"
	"hawser/cluster/admin/admintest"
)

// TestConsoleRunbookAnchors verifies that a finding's anchor opens the section with that heading.
func TestConsoleRunbookAnchors(t *testing.T) {
	t.Parallel()
	cfg := admin.DefaultConfig()
	cfg.NodeID, cfg.Listen = "n1", "127.0.0.1:0"
	cfg.Runbook = `# Runbook

## First

Text one.

## The second: audit_failed

Text two.

### Third

Text three.
`
	s, err := admin.Open(t.Context(), cfg, admintest.New("n1").Member("n1").Deps())
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(s)
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
		server.Close()
	})
	tab := newBrowser(t).Open("console", server.URL+"/console/")
	for _, tt := range []struct{ anchor, title, text string }{
		{"first", "First", "Text one."},
		{"the-second-audit_failed", "The second: audit_failed", "Text two."},
		{"third", "Third", "Text three."},
	} {
		tab.evaluate(`location.hash = "#runbook/`+tt.anchor+`"`, nil)
		tab.Wait(id("runbook-title"), tt.title)
		if got := tab.Text(id("runbook-text")); got != tt.text {
			t.Errorf("#%s: got %q, want %q", tt.anchor, got, tt.text)
		}
	}
	tab.CheckProblems(nil)
}
