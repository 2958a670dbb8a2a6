package node

import (
	"os"
	"testing"

	"hawser/cluster/acme/acmetest"
	"hawser/cluster/fabric/natstest"
)

// TestMain fails the run if the tests leak goroutines.
func TestMain(m *testing.M) { os.Exit(natstest.RunTests(m, acmetest.Endless)) }
