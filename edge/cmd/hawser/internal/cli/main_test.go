package cli

import (
	"os"
	"testing"

	"hawser/cluster/fabric/natstest"
	"hawser/edge/cmd/hawser/internal/commandtest"
)

// TestMain fails the package if a test leaks a goroutine.
func TestMain(m *testing.M) { os.Exit(natstest.RunTests(m)) }

var (
	hawser commandtest.Program = Main
	run                        = hawser.Run
)
