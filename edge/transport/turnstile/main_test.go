package turnstile

import (
	"os"
	"testing"

	"hawser/tests/testkit"
)

// TestMain fails the test run if any goroutines are still running after the tests.
func TestMain(m *testing.M) { os.Exit(testkit.Run(m)) }
