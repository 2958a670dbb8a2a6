package recent

import (
	"os"
	"testing"

	"hawser/tests/testkit"
)

// TestMain fails the test run if any goroutines are leaked.
func TestMain(m *testing.M) { os.Exit(testkit.Run(m)) }
