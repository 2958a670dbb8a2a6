package host

import (
	"os"
	"testing"

	"hawser/tests/testkit"
)

// TestMain fails the package if goroutines are left after its tests.
func TestMain(m *testing.M) { os.Exit(testkit.Run(m)) }
