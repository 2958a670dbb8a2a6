package metrics

import (
	"os"
	"testing"

	"hawser/cluster/fabric/natstest"
)

// TestMain fails the package when goroutines are left after its tests.
func TestMain(m *testing.M) { os.Exit(natstest.RunTests(m)) }
