//go:build slow

package clustered

import (
	"bytes"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server/ats"

	"hawser/sim/stack/machine"
	"hawser/sim/stack/patch"
	"hawser/tests/testkit"
)

const defaultSeed, defaultSchedules = 1, 30

var (
	firstSeed = flag.Uint64("first-seed", defaultSeed, "the seed of the first schedule")
	schedules = flag.Uint64("schedules", defaultSchedules, "the number of schedules, which have consecutive seeds")
	_         = flag.Bool("strict", true, "has no effect, because every schedule is checked strictly")
	keepLogs  = flag.Bool("logs", false, "keep the nodes' logs even if a schedule passes")
	logsDebug = flag.Bool("debug", false, "log at the debug level, which includes the notices of nats-server")
	onlyPart  = flag.String("part", "", `play only one part of each schedule: "service" or "storage"`)
)

// These environment variables make a test play one part, with its disks in the given directory.
const (
	dirVariable   = "CLUSTERED_TEST_DIR"
	seedVariable  = "CLUSTERED_TEST_SEED"  // for TestSchedules
	partVariable  = "CLUSTERED_TEST_PART"  // for TestSchedules
	entryVariable = "CLUSTERED_TEST_ENTRY" // for TestRegressions, an index of regressions
)

// A part is the half of a schedule that one cluster plays.
type part interface {
	fmt.Stringer
	// label returns the seed and the kind of the part, such as "7-storage".
	label() string
	// play runs in the current bubble. It writes the results to the standard output, and the nodes' logs to the
	// standard error.
	play(t *testing.T, dir string)
}

var parts = map[string]func(seed uint64) part{
	"service": func(seed uint64) part { return newSchedule(seed) },
	"storage": func(seed uint64) part { return newStoragePlan(seed) },
}

// hangTimeout limits the real time for one schedule. It ends a run whose virtual clock has stopped, and prints
// the goroutines.
const hangTimeout = 5 * time.Minute

// TestSchedules plays each part of each schedule in a process of its own.
func TestSchedules(t *testing.T) {
	if seed, err := strconv.ParseUint(os.Getenv(seedVariable), 10, 64); err == nil {
		playInBubble(t, parts[os.Getenv(partVariable)](seed))
		return
	}
	names := slices.Sorted(maps.Keys(parts))
	if *onlyPart != "" {
		if parts[*onlyPart] == nil {
			t.Fatalf("-part is %q, want one of %q", *onlyPart, names)
		}
		names = []string{*onlyPart}
	}
	program := patchedProgram(t)
	var played, cpu atomic.Int64
	t.Cleanup(func() {
		t.Logf("%d schedules used %.1f CPU seconds each",
			played.Load(), time.Duration(cpu.Load()).Seconds()/float64(played.Load()))
	})
	for i := range *schedules {
		seed := *firstSeed + i
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			t.Parallel()
			for _, name := range names {
				p := parts[name](seed)
				advice := fmt.Sprintf("rerun: go test -tags slow ./sim/stack/clustered -run TestSchedules "+
					"-first-seed %d -schedules 1 -part %s\n"+
					"If it has found a fault, add this entry to sim/stack/clustered/regressions_test.go:\n%s",
					seed, name, formatEntry(p))
				variables := []string{fmt.Sprint(seedVariable, "=", seed), partVariable + "=" + name}
				cpu.Add(int64(playInChild(t, program, p, advice, variables...)))
			}
			played.Add(1)
		})
	}
}

// TestRegressions plays the parts that have found a fault, each in a process of its own.
func TestRegressions(t *testing.T) {
	if i, err := strconv.Atoi(os.Getenv(entryVariable)); err == nil {
		playInBubble(t, regressions[i])
		return
	}
	program := patchedProgram(t)
	var cpu atomic.Int64
	t.Cleanup(func() { t.Logf("the parts used %.0f CPU seconds", time.Duration(cpu.Load()).Seconds()) })
	for i, p := range regressions {
		t.Run(p.label(), func(t *testing.T) {
			t.Parallel()
			advice := fmt.Sprintf("rerun: go test -tags slow ./sim/stack/clustered -run '%s' -count 10", t.Name())
			cpu.Add(int64(playInChild(t, program, p, advice, fmt.Sprint(entryVariable, "=", i))))
		})
	}
}

// playInBubble plays a part in the process that playInChild has started.
func playInBubble(t *testing.T, p part) {
	testkit.Bubble(t, func(t *testing.T) {
		ats.Register() // nats-server's clock for access times must outlive all servers
		defer ats.Unregister()
		p.play(t, os.Getenv(dirVariable))
	})
}

// patchedProgram returns a test binary whose nats-server can use the simulated network.
func patchedProgram(t *testing.T) string {
	if testing.Short() {
		t.Skip("the patched build takes minutes, and has no race detector")
	}
	if _, ok := findRedirector(); ok {
		return os.Args[0]
	}
	program := filepath.Join(t.TempDir(), "clustered.test")
	if err := patch.BuildClustered(t.Context(), program, nil); err != nil {
		t.Fatal(err)
	}
	return program
}

// playInChild runs the current top-level test in a new process, whose variables select the part p. It prints the
// advice if the part fails, and returns the CPU time that the part has used.
func playInChild(t *testing.T, program string, p part, advice string, variables ...string) time.Duration {
	dir, err := machine.TempDir()
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	test, _, _ := strings.Cut(t.Name(), "/")
	child := exec.CommandContext(t.Context(), program, "-test.run=^"+test+"$",
		"-test.timeout="+hangTimeout.String(), fmt.Sprint("-debug=", *logsDebug))
	child.Env = slices.Concat(os.Environ(), variables, []string{dirVariable + "=" + dir, "GOMAXPROCS=1", "GOGC=400"})
	var report, log bytes.Buffer
	child.Stdout, child.Stderr = &report, &log
	err = child.Run()
	if child.ProcessState == nil {
		t.Fatal(err)
	}
	if err != nil {
		t.Errorf("%v\n%s%v\n%s", p, &report, err, advice)
	} else {
		t.Logf("%v\n%s", p, &report)
	}
	if err != nil || *keepLogs {
		saveLog(t, p, log.Bytes())
	}
	return child.ProcessState.UserTime() + child.ProcessState.SystemTime()
}

// saveLog keeps the log of a run, because another run of the seed may order its goroutines differently.
func saveLog(t *testing.T, p part, log []byte) {
	if at := bytes.Index(log, []byte("\npanic: ")); at >= 0 {
		t.Logf("%.2000s", log[at:])
	}
	file, err := os.CreateTemp("", "hawser-clustered-"+p.label()+"-*.log")
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	if _, err := file.Write(log); err != nil {
		t.Fatal(err)
	}
	t.Logf("the nodes' logs are in %s", file.Name())
}
