package command_test

import (
	"os"
	"testing"

	"hawser/tests/testkit"
)

// TestMain fails the package if a test leaks a goroutine.
func TestMain(m *testing.M) { os.Exit(testkit.Run(m)) }
