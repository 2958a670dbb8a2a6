//go:build slow

package cli

import (
	"testing"

	"hawser/edge/cmd/hawser/internal/command"
	"hawser/proto/support/freeport"
	"hawser/tests/testkit"
)

// TestNobodyThere verifies that a connection error names the address and suggests a fix.
func TestNobodyThere(t *testing.T) {
	l, err := freeport.Hold(testkit.Host(t)) // no other test may listen on the port afterward
	if err != nil {
		t.Fatal(err)
	}
	url := "http://" + l.Addr().String()
	l.Close()
	r := run("HAWSER_ADMIN= "+url+",", "node", "ls")
	if r.Code != command.ExitFailed ||
		r.Stderr != "hawser: cannot connect to a node at "+url+
			"; start a node with hawser dev, or specify a different address with --admin or HAWSER_ADMIN\n" {
		t.Errorf("got %+v", r)
	}
}
