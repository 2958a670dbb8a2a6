package acme

import (
	"os"
	"testing"

	"hawser/cluster/acme/acmetest"
	"hawser/tests/testkit"
)

// TestMain fails the run if the tests leak goroutines.
func TestMain(m *testing.M) { os.Exit(testkit.Run(m, acmetest.Endless)) }
