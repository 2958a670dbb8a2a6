package relay

import (
	"os"
	"testing"

	"hawser/tests/testkit"
)

// TestMain fails the package when goroutines are left after its tests.
func TestMain(m *testing.M) { os.Exit(testkit.Run(m)) }
