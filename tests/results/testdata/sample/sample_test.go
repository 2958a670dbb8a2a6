package sample

import (
	"fmt"
	"testing"

	"hawser/tests/testkit"
)

func TestPasses(t *testing.T) { t.Run("part", func(t *testing.T) { t.Log("hidden text") }) }

func TestFails(t *testing.T) { t.Run("part", func(t *testing.T) { t.Error("the reason") }) }

func TestSkips(t *testing.T) { t.Skip() }

func TestSkipsPart(t *testing.T) { t.Run("part", func(t *testing.T) { t.Skip() }) }

func TestSamples(t *testing.T) { t.Run("part", func(t *testing.T) { testkit.Sampled(t) }) }

func TestCrashes(t *testing.T) {
	go panic("the crash")
	select {}
}

func TestNeverStarts(t *testing.T) {}

func FuzzNeverStarts(f *testing.F) {}

func Example() {
	fmt.Println("text")
	// Output: text
}

func Example_withoutOutput() {}
