package republish

import (
	"os"
	"testing"

	"hawser/cluster/fabric/natstest"
)

func TestMain(m *testing.M) { os.Exit(natstest.RunTests(m)) }
