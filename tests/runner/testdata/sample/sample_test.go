package sample

import (
	"fmt"
	"os"
	"testing"
)

var leaked bool

func TestMain(m *testing.M) {
	m.Run()
	if leaked {
		fmt.Println("after the tests: a leak")
		os.Exit(1)
	}
}

func TestPasses(t *testing.T) { t.Run("part", func(t *testing.T) { t.Log("hidden text") }) }

func TestFails(t *testing.T) { t.Run("part", func(t *testing.T) { t.Error("the reason") }) }

func TestSkips(t *testing.T) { t.Skip("a missing program") }

func TestLeaks(*testing.T) { leaked = true }

func TestCrashes(*testing.T) {
	go panic("the crash")
	select {}
}
