package clients

import (
	"os"
	"testing"

	"hawser/cluster/fabric/natstest"
)

// TestMain fails the package if its tests leak goroutines.
func TestMain(m *testing.M) { os.Exit(natstest.RunTests(m)) }
