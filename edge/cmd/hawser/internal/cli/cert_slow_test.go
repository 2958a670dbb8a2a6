//go:build slow

package cli

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"hawser/edge/cmd/hawser/internal/command"
)

// TestNobodyThere verifies that a connection error names the address and suggests a fix.
func TestNobodyThere(t *testing.T) {
	server := httptest.NewServer(http.NotFoundHandler())
	url := server.URL
	server.Close()
	r := run("HAWSER_ADMIN= "+url+",", "node", "ls")
	if r.Code != command.ExitFailed ||
		r.Stderr != "hawser: cannot connect to a node at "+url+
			"; start a node with hawser dev, or specify a different address with --admin or HAWSER_ADMIN\n" {
		t.Errorf("got %+v", r)
	}
}
