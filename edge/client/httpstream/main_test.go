package httpstream

import (
	"os"
	"testing"

	"hawser/tests/testkit"
)

// TestMain fails the package if any goroutines remain after its tests.
func TestMain(m *testing.M) { os.Exit(testkit.Run(m)) }
