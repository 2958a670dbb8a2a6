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

// These environment variables make TestSchedules play one part of one schedule, with its disks in the given directory.
const seedVariable, partVariable, dirVariable = "CLUSTERED_TEST_SEED", "CLUSTERED_TEST_PART", "CLUSTERED_TEST_DIR"

// A part is the half of a schedule that one cluster plays.
type part interface {
	fmt.Stringer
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
		testkit.Bubble(t, func(t *testing.T) {
			ats.Register() // nats-server's clock for access times must outlive all servers
			defer ats.Unregister()
			parts[os.Getenv(partVariable)](seed).play(t, os.Getenv(dirVariable))
		})
		return
	}
	if testing.Short() {
		t.Skip("the patched build takes minutes, and has no race detector")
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
				cpu.Add(int64(playInChild(t, program, name, seed)))
			}
			played.Add(1)
		})
	}
}

// patchedProgram returns a test binary whose nats-server can use the simulated network.
func patchedProgram(t *testing.T) string {
	if _, ok := findRedirector(); ok {
		return os.Args[0]
	}
	program := filepath.Join(t.TempDir(), "clustered.test")
	if err := patch.BuildClustered(t.Context(), program, nil); err != nil {
		t.Fatal(err)
	}
	return program
}

// playInChild plays one part of a schedule and returns the CPU time that it has used.
func playInChild(t *testing.T, program, name string, seed uint64) time.Duration {
	dir, err := machine.TempDir()
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	child := exec.CommandContext(t.Context(), program, "-test.run=^TestSchedules$",
		"-test.timeout="+hangTimeout.String(), fmt.Sprint("-debug=", *logsDebug))
	child.Env = append(os.Environ(), fmt.Sprint(seedVariable, "=", seed), partVariable+"="+name, dirVariable+"="+dir,
		"GOMAXPROCS=1", "GOGC=400")
	var report, log bytes.Buffer
	child.Stdout, child.Stderr = &report, &log
	err = child.Run()
	if child.ProcessState == nil {
		t.Fatal(err)
	}
	if err != nil {
		t.Errorf("%v\n%s%v\nrerun: go test -tags slow ./sim/stack/clustered -run TestSchedules -first-seed %d "+
			"-schedules 1 -part %s", parts[name](seed), &report, err, seed, name)
	} else {
		t.Logf("%v\n%s", parts[name](seed), &report)
	}
	if err != nil || *keepLogs {
		saveLog(t, seed, log.Bytes())
	}
	return child.ProcessState.UserTime() + child.ProcessState.SystemTime()
}

// saveLog keeps the log of a run, because another run of the seed may order its goroutines differently.
func saveLog(t *testing.T, seed uint64, log []byte) {
	if at := bytes.Index(log, []byte("\npanic: ")); at >= 0 {
		t.Logf("%.2000s", log[at:])
	}
	file, err := os.CreateTemp("", fmt.Sprintf("hawser-clustered-%d-*.log", seed))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	if _, err := file.Write(log); err != nil {
		t.Fatal(err)
	}
	t.Logf("the nodes' logs are in %s", file.Name())
}
