package simulate

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"hawser/sim/report"
	"hawser/sim/scenario"
)

// summary aggregates the results of one scenario over many seeds.
type summary struct {
	name string
	tier scenario.Tier

	runs          int
	failed        map[report.Exit]int
	virtual, real time.Duration // total simulated time and total wall-clock time of all runs
	exit          report.Exit   // most severe result so far
	digests       map[uint64]string
	reruns        []uint64 // seeds to rerun as a determinism check: the first seed and some that failed
	differ        string   // description of a run that was not reproducible
	skipped       uint64   // number of scenario steps that did not affect any client
	unplayed      int      // number of seeds not run because of an interrupt

	worst map[string]float64 // the highest value of each metric; nil until a run has started
	setup string             // see report.Result.DescribeSetup
}

// maxReruns is the maximum number of seeds that are rerun to check determinism.
const maxReruns = 4

func (s *summary) add(one *seedResult) {
	if s.failed == nil {
		s.failed, s.digests = map[report.Exit]int{}, map[uint64]string{}
	}
	exit := one.Result.Exit()
	s.runs++
	s.virtual += one.Result.Virtual
	s.real += one.Result.Real
	for _, step := range one.Result.Skipped {
		s.skipped += step.Count
	}
	s.exit = worseOf(s.exit, exit)
	if exit != report.ExitOK {
		s.failed[exit]++
	}
	if one.Result.Events > 0 {
		s.addFigures(one.Result)
	}
	void := one.Result.Void != "" || one.Result.Events == 0
	if !void && len(s.reruns) < maxReruns && (len(s.reruns) == 0 || exit == report.ExitBroken) {
		s.reruns = append(s.reruns, one.Seed)
		s.digests[one.Seed] = one.Result.Digest
	}
}

func (s *summary) addFigures(r *report.Result) {
	if s.worst == nil {
		s.worst, s.setup = map[string]float64{}, r.DescribeSetup()
	}
	for name, value := range r.Figures {
		s.worst[name] = max(s.worst[name], value)
	}
}

// maxPrintedFailures limits how many failures of each kind are printed. All failures are
// counted.
const maxPrintedFailures = 3

// printFailure prints the most recently added result if it is a failure. It prints at most
// maxPrintedFailures failures of each kind.
func (s *summary) printFailure(w io.Writer, one *seedResult) error {
	if exit := one.Result.Exit(); exit == report.ExitOK || s.failed[exit] > maxPrintedFailures {
		return nil
	}
	return writeFailure(w, one)
}

// exitCode returns the exit code for the scenario. A scenario that did not run all of its
// seeds is inconclusive.
func (s *summary) exitCode() report.Exit {
	if s.runs == 0 || s.unplayed > 0 {
		return worseOf(s.exit, report.ExitUsage)
	}
	return s.exit
}

// String returns a summary such as "ok: rolling-deploy, tier S1, 100 seeds", followed by the longest
// outage and by what the runs have replaced.
func (s *summary) String() string {
	word := map[report.Exit]string{report.ExitOK: "ok", report.ExitBroken: "BROKEN", report.ExitUsage: "VOID",
		report.ExitMissed: "BUDGET MISSED", report.ExitIrreplicable: "NOT REPEATABLE"}[s.exitCode()]
	text := fmt.Sprintf("%s: %s, tier %s, %d seeds", word, s.name, s.tier, s.runs)
	for _, kind := range []struct {
		exit report.Exit
		name string
	}{{report.ExitBroken, "broke an invariant"}, {report.ExitMissed, "missed a budget"}, {report.ExitUsage, "inconclusive"}} {
		if n := s.failed[kind.exit]; n > 0 {
			text += fmt.Sprintf(", %d %s", n, kind.name)
		}
	}
	if s.unplayed > 0 {
		text += fmt.Sprintf(", %d not run", s.unplayed)
	}
	if s.skipped > 0 {
		text += fmt.Sprintf(", %d steps affected no client", s.skipped)
	}
	if s.virtual > 0 {
		text += fmt.Sprintf("; simulated %v of virtual time at %.0f times real-time speed", s.virtual.Round(time.Second), s.virtual.Seconds()/s.real.Seconds())
	}
	if s.differ != "" {
		text += "\n  " + s.differ
	}
	if s.worst != nil {
		details := strings.TrimSpace("longest outage: " + report.DescribeOutages(s.worst) + "\n" + s.setup)
		text += "\n  " + strings.ReplaceAll(details, "\n", "\n  ")
	}
	return text
}

// exitsBySeverity lists the exit codes from most to least severe. A broken invariant takes
// precedence over an inconclusive run.
var exitsBySeverity = []report.Exit{report.ExitBroken, report.ExitIrreplicable, report.ExitUsage, report.ExitMissed, report.ExitOK}

func worseOf(a, b report.Exit) report.Exit {
	if slices.Index(exitsBySeverity, a) < slices.Index(exitsBySeverity, b) {
		return a
	}
	return b
}

// writeFailure prints a short description of a failed run and the command that reproduces
// it.
func writeFailure(w io.Writer, one *seedResult) error {
	r := one.Result
	what := ""
	id, first, broken := r.First()
	switch {
	case r.Void != "":
		what = "inconclusive: " + r.Void
	case broken:
		what = fmt.Sprintf("%s broken at %v: %s", id, first.At.Round(time.Millisecond), first.Text)
	default:
		for _, b := range r.Budgets {
			if !b.Kept {
				what = fmt.Sprintf("budget missed: %s, got %.4g", b.Text, b.Value)
				break
			}
		}
	}
	_, err := fmt.Fprintf(w, "seed %d: %s\n  %s\n", one.Seed, what, r.Replay)
	return err
}
