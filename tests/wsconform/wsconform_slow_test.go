//go:build slow

package wsconform_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"hawser/tests/testkit"
	"hawser/tests/wsconform"
)

// TestGuardedGWSBig runs cases 9.* and 10.* with larger limits.
func TestGuardedGWSBig(t *testing.T) {
	if testkit.Sampled() {
		t.Skip("moves 90 MB")
	}
	limits := wsconform.Limits{MaxMessageBytes: 1 << 20, MaxFragments: 16 << 10}
	s := serve(t, limits, guarded)
	suite := wsconform.Suite{Dial: s.dial, Limits: limits}
	for _, c := range wsconform.Cases() {
		testsLimits := strings.HasPrefix(c.ID, "9.") || strings.HasPrefix(c.ID, "10.")
		if c.Skip == "" && testsLimits {
			if r := suite.Play(c); r.Behaviour != wsconform.OK {
				t.Errorf("%s: %s: %s: %s", c.ID, c.What, r.Behaviour, r.Reason)
			}
		}
	}
}

// TestSuiteHasTeeth runs the suite against servers with a known defect. It verifies that
// the suite flags exactly the cases that the defect affects.
func TestSuiteHasTeeth(t *testing.T) {
	for _, f := range faults {
		t.Run(f.name, func(t *testing.T) {
			s := serve(t, wsconform.Limits{}, f.server)
			suite := wsconform.Suite{
				Dial:     s.dial,
				FailFast: 100 * time.Millisecond,
				Patience: 200 * time.Millisecond,
				Quiet:    10 * time.Millisecond,
			}
			found := map[string]wsconform.Behaviour{}
			for _, c := range wsconform.Cases() {
				if c.Skip != "" || !slices.Contains(f.play, group(c.ID)) {
					continue
				}
				if r := suite.Play(c); r.Behaviour == wsconform.Failed || r.Behaviour == wsconform.NonStrict {
					found[c.ID] = r.Behaviour
				}
			}
			if !maps.Equal(found, f.want) {
				t.Errorf("got  %v\nwant %v", found, f.want)
			}
		})
	}
}

// TestDeflate runs the compression cases against the gws implementation. It also verifies
// that the suite rejects a server that uses context takeover.
func TestDeflate(t *testing.T) {
	play := func(t *testing.T, f fault) wsconform.Report {
		s := serve(t, wsconform.Limits{}, f)
		suite := wsconform.Suite{Dial: s.dial, Offer: s.offer, Patience: 10 * time.Second}
		var report wsconform.Report
		for _, c := range wsconform.Cases() {
			if strings.HasPrefix(c.ID, "12.") || strings.HasPrefix(c.ID, "13.") {
				r := suite.Play(c)
				report = append(report, r)
				if r.Behaviour == wsconform.Failed && !f.window {
					t.Errorf("%s: %s: %s", c.ID, c.What, r.Reason)
				}
			}
		}
		return report
	}
	good := play(t, fault{bare: true, deflate: true})
	if ok, skipped := good.Count(wsconform.OK), good.Count(wsconform.Skipped); ok != 144 || skipped != 72 {
		t.Errorf("got %d OK and %d skipped, want 144 and 72", ok, skipped)
	}
	keeps := play(t, fault{bare: true, deflate: true, window: true})
	// The offers in 13.2 and 13.7 disable context takeover, and gws complies.
	if failed := keeps.Count(wsconform.Failed); failed != 144-2*18 {
		t.Errorf("a server that keeps a context failed %d cases, want %d", failed, 144-2*18)
	}
}

// group returns a case number without its last component.
func group(id string) string { return id[:strings.LastIndex(id, ".")] }

// each maps all cases of a group, numbered from 1 to last, to the same verdict.
func each(group string, last int, b wsconform.Behaviour) map[string]wsconform.Behaviour {
	m := map[string]wsconform.Behaviour{}
	for i := range last {
		m[fmt.Sprintf("%s.%d", group, i+1)] = b
	}
	return m
}

// faults lists servers that have one defect each, the groups to run against them, and the
// expected verdicts.
var faults = []struct {
	name   string
	server fault
	play   []string
	want   map[string]wsconform.Behaviour
}{
	// This defect is the reason for the guard. The real Autobahn suite reports it too.
	{"bare gws sees bad UTF-8 late", fault{bare: true}, []string{"6.3", "6.4"}, each("6.4", 4, wsconform.NonStrict)},
	{"wrong close code", fault{closeCode: 1008}, []string{"4.2", "6.1"}, each("4.2", 5, wsconform.Failed)},
	{"no close frame", fault{noClose: true}, []string{"4.2", "6.3", "1.1"}, map[string]wsconform.Behaviour{
		"4.2.1": wsconform.NonStrict,
		"4.2.2": wsconform.NonStrict,
		"4.2.3": wsconform.NonStrict,
		"4.2.4": wsconform.NonStrict,
		"4.2.5": wsconform.NonStrict,
		"6.3.1": wsconform.NonStrict,
		"6.3.2": wsconform.NonStrict,
	}},
	{"no pongs", fault{noPong: true}, []string{"2"}, map[string]wsconform.Behaviour{
		"2.1":  wsconform.Failed,
		"2.2":  wsconform.Failed,
		"2.3":  wsconform.Failed,
		"2.4":  wsconform.Failed,
		"2.6":  wsconform.Failed,
		"2.9":  wsconform.Failed,
		"2.10": wsconform.Failed,
		"2.11": wsconform.Failed,
	}},
	{"echoes twice", fault{echoes: 2}, []string{"6.2"}, each("6.2", 4, wsconform.Failed)},
	{"swallows messages", fault{swallow: true}, []string{"1.2"}, each("1.2", 8, wsconform.Failed)},
	{"text echoed as binary", fault{binary: true}, []string{"6.1"}, each("6.1", 3, wsconform.Failed)},
}
