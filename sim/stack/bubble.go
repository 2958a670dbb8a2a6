package stack

import (
	"errors"
	"flag"
	"io"
	"os"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/nats-server/v2/server/ats"
)

// inBubble calls f in virtual time and waits for every goroutine that f started. If the
// goroutines deadlock, the process panics and prints their stacks.
//
// Package synctest requires a *testing.T, so inBubble runs a synthetic test even outside
// "go test". This is the only code that depends on the internals of package testing.
func inBubble(f func()) (err error) {
	null, err := os.OpenFile(os.DevNull, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer null.Close()
	stdout := os.Stdout
	os.Stdout = null // hide the "PASS" line
	defer func() { os.Stdout = stdout }()

	done := false
	m := testing.MainStart(standIn{}, []testing.InternalTest{{Name: "Run", F: func(t *testing.T) {
		synctest.Test(t, func(*testing.T) {
			ats.Register()
			defer ats.Unregister()
			f()
		})
		done = true
	}}}, nil, nil, nil)
	if !flag.Parsed() {
		// Prevent package testing from parsing the program's arguments.
		if err := flag.CommandLine.Parse(nil); err != nil {
			return err
		}
	}
	// These flags may have been set if the program runs under "go test".
	for _, name := range []string{"test.testlogfile", "test.bench", "test.skip"} {
		f := flag.Lookup(name)
		value := f.Value.String()
		defer func() { err = errors.Join(err, f.Value.Set(value)) }()
		if err := f.Value.Set(""); err != nil {
			return err
		}
	}
	if code := m.Run(); code != 0 || !done {
		return errors.New("stack: the run did not complete")
	}
	return nil
}

// standIn is a stub for the dependencies that go test normally passes to testing.MainStart.
type standIn struct{}

// corpusEntry mirrors the unexported type alias in package testing.
type corpusEntry = struct {
	Parent     string
	Path       string
	Data       []byte
	Values     []any
	Generation int
	IsSeed     bool
}

func (standIn) ImportPath() string                          { return "hawser/sim/stack" }
func (standIn) ModulePath() string                          { return "hawser" }
func (standIn) MatchString(_, _ string) (bool, error)       { return true, nil }
func (standIn) SetPanicOnExit0(bool)                        {}
func (standIn) StartCPUProfile(io.Writer) error             { return nil }
func (standIn) StopCPUProfile()                             {}
func (standIn) StartTestLog(io.Writer)                      {}
func (standIn) StopTestLog() error                          { return nil }
func (standIn) WriteProfileTo(string, io.Writer, int) error { return nil }
func (standIn) CoordinateFuzzing(
	time.Duration,
	int64,
	time.Duration,
	int64,
	int,
	[]corpusEntry,
	[]reflect.Type,
	string,
	string,
) error {
	return nil
}
func (standIn) RunFuzzWorker(func(corpusEntry) error) error              { return nil }
func (standIn) ReadCorpus(string, []reflect.Type) ([]corpusEntry, error) { return nil, nil }
func (standIn) CheckCorpus([]any, []reflect.Type) error                  { return nil }
func (standIn) ResetCoverage()                                           {}
func (standIn) SnapshotCoverage()                                        {}
func (standIn) InitRuntimeCoverage() (
	mode string,
	tearDown func(string, string) (string, error),
	snapcov func() float64,
) {
	return "", nil, nil
}
