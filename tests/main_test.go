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

// sample matches a set of tests that together exercise every part of a node. The race
// detector uses ten times as much CPU, so a sampled run with the detector is limited to
// these tests (see testkit.Sampled).
const sample = "^Test(TwoNodes|Linearizable|Degraded|Refusals|Term|Resume|Presence|ClientPublish|RPC)$"

func TestMain(m *testing.M) {
	// The tests spend most of their time waiting. On two cores, go test runs two at a time
	// by default, which can exceed its 10-minute timeout on a busy machine. An explicit
	// -parallel flag overrides this setting.
	_ = flag.Set("test.parallel", strconv.Itoa(max(6, runtime.GOMAXPROCS(0)))) // the value is always valid
	testkit.SkipPackageIfShort()
	testkit.SampleTests(sample)
	os.Exit(harness.RunTests(m))
}
