package messaging

import (
	"os"
	"testing"

	"hawser/cluster/fabric/natstest"
)

// TestMain runs the tests and fails if they leak goroutines.
func TestMain(m *testing.M) { os.Exit(natstest.RunTests(m)) }
