//go:build slow

package mutant

import (
	"bytes"
	"cmp"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"hawser/sim/report"
)

var (
	asked   = flag.String("mutants", "", "whom TestHunt hunts: all, or names with commas between them")
	seeds   = flag.Int("seeds", 1000, "how many seeds a mutant may live for, in each of its scenarios")
	keep    = flag.String("program", "", "file to keep the program with all mutants in; it is built unless it is there")
	jobs    = flag.Int("jobs", 2, "runs at a time")
	rewrite = flag.Bool("rewrite", false, "write what was found into the table of sim/DESIGN.md")
)

// TestHunt plays scenarios with each mutant that is asked for until one breaks.
// The same seeds must hold without the mutant.
func TestHunt(t *testing.T) {
	if *asked == "" {
		t.Skip("takes minutes: -mutants all")
	}
	path := cmp.Or(*keep, filepath.Join(t.TempDir(), "hawser"))
	sound := newProgram(path, "")
	for _, m := range mutants {
		if *asked != "all" && !slices.Contains(strings.Split(*asked, ","), m.name) {
			continue
		}
		t.Run(m.name, func(t *testing.T) {
			m.buildMissing(t, path)
			row := m.hunt(t, newProgram(path, m.name), sound)
			t.Log(row)
			if *rewrite {
				writeRow(t, m.name, row)
			}
		})
	}
}

// buildMissing builds the programs that the mutant needs, unless they exist.
func (m *mutant) buildMissing(t *testing.T, path string) {
	for _, on := range m.tries {
		if on.tier == testsTier {
			continue
		}
		program, build := path, build
		if on == schedules {
			program, build = path+clusteredSuffix, buildClustered
		}
		if _, err := os.Stat(program); err != nil {
			build(t, program)
		}
	}
}

// build makes a program that has all mutants in it, and leaves the tree alone.
func build(t *testing.T, program string) {
	t.Helper()
	files, err := graftAll()
	if err != nil {
		t.Fatal(err)
	}
	list, err := overlay(t.TempDir(), files)
	if err != nil {
		t.Fatal(err)
	}
	command := exec.CommandContext(t.Context(), "go", "build", "-overlay", list, "-ldflags=-s -w",
		"-o", program, "./edge/cmd/hawser")
	command.Dir = root
	if out, err := command.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}

// program is one with a mutant, or without any, and what came of its seeds.
type program struct {
	path, mutant string
	played       map[try]map[int][]string // by seed: invariants that broke, and budgets that were missed
}

func newProgram(path, mutant string) *program {
	return &program{path, mutant, make(map[try]map[int][]string)}
}

// play plays seeds from first to last, those that it has not played yet.
func (p *program) play(t *testing.T, on try, first, last int) map[int][]string {
	t.Helper()
	done := p.played[on]
	if done == nil {
		done = make(map[int][]string)
		p.played[on] = done
	}
	for ; first <= last; first++ {
		if _, known := done[first]; !known {
			break
		}
	}
	if first > last {
		return done
	}
	if on == schedules {
		maps.Copy(done, p.playSchedules(t, first, last))
		return done
	}
	command := exec.CommandContext(t.Context(), p.path, "sim", "run", on.scenario, "--tier", on.tier, "-o", "json",
		"--seed", strconv.Itoa(first), "--seeds", strconv.Itoa(last-first+1), "--jobs", strconv.Itoa(*jobs))
	command.Env = append(os.Environ(), choice+"="+p.mutant)
	var complaints bytes.Buffer
	command.Stderr = &complaints
	out, err := command.Output()
	results, unread := report.ReadAll(bytes.NewReader(out))
	if unread != nil || len(results) == 0 {
		t.Fatalf("%v: %v, %v\n%s", command.Args[1:], err, unread, &complaints)
	}
	for _, r := range results {
		done[int(r.Seed)] = broken(r)
	}
	return done
}

// broken is what did not hold in a run.
func broken(r *report.Result) (all []string) {
	for _, c := range r.Checks {
		if c.Count > 0 {
			all = append(all, c.ID)
		}
	}
	for _, b := range r.Budgets {
		if !b.Kept {
			all = append(all, b.Text)
		}
	}
	return all
}

// hunt plays until something of what the mutant must break does, and returns
// the row of the table.
func (m *mutant) hunt(t *testing.T, ill, sound *program) string {
	const most = 32 // seeds at a time
	for _, on := range m.tries {
		if on.tier == testsTier {
			if m.failsTest(t, on.scenario) {
				return fmt.Sprintf("| `%s` | %s | `%s`, %s | %s | 1 |", m.name, m.breaks, on.scenario, on.tier, m.wants)
			}
			continue
		}
		for first, step := 1, *jobs; first <= *seeds; first, step = first+step, min(2*step, most) {
			last := min(first+step-1, *seeds)
			found := ill.play(t, on, first, last)
			for seed := first; seed <= last; seed++ {
				if !m.shows(found[seed]) {
					continue
				}
				for s, also := range sound.play(t, on, 1, seed) {
					if s <= seed && m.shows(also) {
						t.Errorf("%s on %s, seed %d: %v breaks without the mutant too", on.scenario, on.tier, s, also)
					}
				}
				return fmt.Sprintf("| `%s` | %s | `%s`, %s | %s | %d |",
					m.name, m.breaks, on.scenario, on.tier, strings.Join(found[seed], ", "), seed)
			}
		}
	}
	t.Errorf("%s: %s, and none of %d seeds of %v noticed", m.name, m.breaks, *seeds, m.tries)
	return fmt.Sprintf("| `%s` | %s | – | **escaped** | %d |", m.name, m.breaks, *seeds)
}

// shows reports whether something of what the mutant must break is in broken.
func (m *mutant) shows(broken []string) bool {
	return slices.ContainsFunc(strings.Fields(m.wants), func(want string) bool {
		return slices.ContainsFunc(broken, func(b string) bool { return b == want || strings.HasPrefix(b, want+" ") })
	})
}
