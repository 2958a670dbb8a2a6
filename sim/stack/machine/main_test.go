package machine

import (
	"os"
	"testing"

	"hawser/tests/testkit"
)

// TestMain fails the package if its tests leak goroutines.
func TestMain(m *testing.M) { os.Exit(testkit.Run(m)) }
