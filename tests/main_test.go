package tests

import (
	"flag"
	"os"
	"runtime"
	"strconv"
	"testing"

	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// sample has the stories that between them use all parts of a node. With the race
// detector, which costs ten times the processor time, -short plays only these.
const sample = "^Test(TwoNodes|Linearizable|Degraded|Refusals|Term|Resume|Presence|ClientPublish|RPC)$"

func TestMain(m *testing.M) {
	// Stories mostly wait. Two at a time, go test's default on two cores, can pass its
	// limit of 10 minutes on a busy machine. A -parallel of the caller replaces this.
	_ = flag.Set("test.parallel", strconv.Itoa(max(6, runtime.GOMAXPROCS(0)))) // a valid number
	testkit.SkipPackageIfShort()
	if run := flag.Lookup("test.run").Value; testkit.RaceEnabled && testkit.Sampled() && run.String() == "" {
		_ = run.Set(sample) // a string takes any
	}
	os.Exit(harness.RunTests(m))
}
