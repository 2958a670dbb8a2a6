package metrics

import (
	"os"
	"testing"

	"hawser/cluster/fabric/natstest"
)

// TestMain fails the test run if any goroutines are still running after the tests.
func TestMain(m *testing.M) { os.Exit(natstest.RunTests(m)) }
