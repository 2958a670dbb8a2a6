package simulate

import (
	"os"
	"testing"

	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/cmd/hawser/internal/commandtest"
	"hawser/tests/testkit"
)

// TestMain fails the package if a test leaks a goroutine.
func TestMain(m *testing.M) { os.Exit(testkit.Run(m)) }

var (
	hawser commandtest.Program = func(p command.Process) int { return command.Run(p, New(p)) }
	run                        = hawser.Run
)
