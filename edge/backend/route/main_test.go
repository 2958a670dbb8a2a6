package route

import (
	"os"
	"testing"

	"hawser/tests/testkit"
)

// TestMain fails the run if the tests leak goroutines.
func TestMain(m *testing.M) { os.Exit(testkit.Run(m)) }
