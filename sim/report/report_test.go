package report_test

import (
	"bytes"
	"io"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"hawser/sim/check"
	"hawser/sim/event"
	"hawser/sim/report"
	"hawser/sim/scenario"
)

func TestText(t *testing.T) {
	for _, c := range []struct {
		name   string
		change func(*report.Result)
		loss   bool
		exit   report.Exit
		want   []string
	}{
		{"whole", func(*report.Result) {}, false, report.ExitOK, []string{
			"ok: made-up, tier S1, seed 7, v1.2.3", "replay: hawser sim run scenarios/made-up.sim --seed 7\n",
			"disconnects: 14 peer_lost (fabric)", "faults: F20 crash ×1, F51 nats-cut ×1, F80 restart ×1", "10m1s in 700 ms (859× real time)"}},
		{"broken", func(*report.Result) {}, true, report.ExitBroken, []string{
			"BROKEN I1: made-up", "I1 at 307.000s, step 6585: client c17 on channel acme/news received publication a0-153 after position x:303 but never received a0-152"}},
		{"missed", func(r *report.Result) { r.Budgets[1].Kept, r.Budgets[1].Value = false, 3 }, false, report.ExitMissed, []string{
			"BUDGET MISSED: made-up", "missed: gaps <= 0, got 3"}},
		{"skipped", func(r *report.Result) {
			r.Skipped = []report.Skipped{{Text: "crash random: no node is left", Count: 2}}
		}, false, report.ExitOK, []string{
			"  skipped: crash random: no node is left ×2\n"}},
		{"void", func(r *report.Result) { r.Void = "n2 does not start" }, true, report.ExitUsage, []string{"VOID: made-up", "inconclusive: n2 does not start"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := run(t, 7, c.loss)
			c.change(r)
			if got := r.Exit(); got != c.exit {
				t.Errorf("got exit %d, want %d", got, c.exit)
			}
			text := written(t, r.WriteText)
			for _, want := range c.want {
				if !strings.Contains(text, want) {
					t.Errorf("got\n%swant %q in it", text, want)
				}
			}
		})
	}
}

// TestBeginning verifies the order of the first lines, and the choice of invariants.
func TestBeginning(t *testing.T) {
	r := run(t, 7, true)
	r.Cluster, r.Replaced, r.Proves = "3 nodes", []string{"this, with that"}, []string{"L2"}
	r.Figures["outage.publish"], r.Figures["offline.max"] = 21.5, 0
	text := written(t, r.WriteText)
	beginning := regexp.MustCompile(`^BROKEN I1: .*\n(  I\d+ at .*\n)+` +
		`longest outage: 21.5 s without an acknowledged publication\ncluster: 3 nodes\nreplaced: this, with that\n`)
	if !beginning.MatchString(text) {
		t.Errorf("the report has the wrong beginning:\n%s", text)
	}
	page := written(t, r.WriteHTML)
	for _, c := range r.Checks {
		isRelevant := c.Count > 0 || c.ID == "L2"
		if strings.Contains(text, c.Title) != isRelevant || strings.Contains(page, c.Title) != isRelevant {
			t.Errorf("%s: want it listed: %v\n%s", c.ID, isRelevant, text)
		}
	}
	if !strings.Contains(page, "Longest outage: 21.5 s") || !strings.Contains(page, "<li>this, with that</li>") {
		t.Error("the page lacks the outage or what the run has replaced")
	}
}

func TestOutages(t *testing.T) {
	at := func(seconds time.Duration, kind event.Kind, id string) event.Event {
		return event.Event{At: seconds * time.Second, Kind: kind, ID: id, Node: id, Channel: "acme/news"}
	}
	ready := func(seconds time.Duration, node string, is bool) event.Event {
		return event.Event{At: seconds * time.Second, Kind: event.Ready, Node: node, OK: is}
	}
	const sent, acked, failed = event.Published, event.Acked, event.Unknown
	for _, c := range []struct {
		name           string
		events         []event.Event
		publish, ready float64
	}{
		{"a publication waits", []event.Event{at(5, sent, "a"), at(25, acked, "a")}, 20, 0},
		{"nobody publishes", []event.Event{
			at(5, sent, "a"), at(6, acked, "a"), at(50, sent, "b"), at(51, acked, "b"),
		}, 1, 0},
		{"publications fail", []event.Event{
			at(5, sent, "a"), at(6, failed, "a"), at(14, sent, "b"), at(15, failed, "b"),
			at(40, sent, "c"), at(41, acked, "c"),
		}, 10, 0},
		{"another publisher succeeds", []event.Event{
			at(5, sent, "a"), at(12, sent, "b"), at(13, acked, "b"), at(15, failed, "a"),
		}, 2, 0},
		{"no node is ready", []event.Event{
			at(5, event.NodeCrashed, "n1"), ready(8, "n2", false), at(20, event.NodeStarted, "n1"),
			ready(21, "n2", false), ready(22, "n1", false), ready(24, "n2", true),
		}, 0, 16},
	} {
		collector := report.NewCollector(&scenario.Scenario{}, scenario.S1, 1)
		for _, e := range append([]event.Event{
			at(0, event.NodeStarted, "n1"), at(0, event.NodeStarted, "n2"), ready(1, "n1", false),
			ready(3, "n1", true), ready(3, "n2", true), {At: 4 * time.Second, Kind: event.Connected, Client: "c0"},
		}, c.events...) {
			collector.Observe(&e)
		}
		got := collector.Result(nil, time.Minute, time.Second).Figures
		if got["outage.publish"] != c.publish || got["outage.ready"] != c.ready {
			t.Errorf("%s: got %v s and %v s, want %v s and %v s", c.name, got["outage.publish"], got["outage.ready"],
				c.publish, c.ready)
		}
	}
}

// written returns the output of the given write function.
func written(t *testing.T, write func(io.Writer) error) string {
	t.Helper()
	var b bytes.Buffer
	if err := write(&b); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

// TestLength verifies that the text report fits on one screen even if every check fails.
func TestLength(t *testing.T) {
	r := run(t, 7, true)
	for i := range r.Checks {
		r.Checks[i].Count, r.Checks[i].Broken = 9, make([]report.Broken, 5)
	}
	for range 20 {
		r.Budgets = append(r.Budgets, report.Budget{Text: "gaps <= 0"})
		r.Closes = append(r.Closes, report.Close{Cause: "shutdown", Who: report.Fabric, Count: 1})
		r.Skipped = append(r.Skipped, report.Skipped{Text: "crash random", Count: 1})
	}
	for _, f := range report.Figures {
		r.Figures[f.Name] = 1.5
	}
	text := written(t, r.WriteText)
	most := 30 + (len(r.Checks)+1)/2 // each row of the table has two invariants
	if got := strings.Count(text, "\n"); got > most {
		t.Errorf("got %d lines, want %d at most:\n%s", got, most, text)
	}
}

func TestJSON(t *testing.T) {
	r := run(t, 7, true)
	text := written(t, r.WriteJSON)
	back, err := report.ReadJSON(strings.NewReader(text))
	if err != nil || !reflect.DeepEqual(back, r) {
		t.Errorf("got %+v, %v back, want %+v", back, err, r)
	}
	if all, err := report.ReadAll(strings.NewReader(text + text)); len(all) != 2 || err != nil {
		t.Errorf("two results in a file: got %d, %v", len(all), err)
	}
	for _, bad := range []string{"", "{}", text + text, text[:100]} {
		if _, err := report.ReadJSON(strings.NewReader(bad)); err == nil {
			t.Errorf("%d bytes were read as a result: want an error", len(bad))
		}
	}
}

func TestHTML(t *testing.T) {
	r := run(t, 7, true)
	r.Faults[0].Verb = "<script>"
	text := written(t, r.WriteHTML)
	for _, want := range []string{"BROKEN I1", "F20 crash", `<rect class="red"`, "<b>  307.000000     6585  got       c17", "&lt;script&gt;"} {
		if !strings.Contains(text, want) {
			t.Errorf("the page has no %q", want)
		}
	}
	for _, not := range []string{"http://", "https://", "NaN", "ZgotmplZ"} {
		if strings.Contains(text, not) {
			t.Errorf("the page has %q, want none", not)
		}
	}
}

// TestDigest verifies that identical runs have the same digest and that different runs do
// not.
func TestDigest(t *testing.T) {
	a, b, c := run(t, 7, false), run(t, 7, false), run(t, 8, false)
	if a.Digest != b.Digest || a.Digest == c.Digest {
		t.Errorf("got %s, %s for seed 7 and %s for seed 8", a.Digest, b.Digest, c.Digest)
	}
}

// TestFigures verifies that every metric has a value and that the synthetic run produces
// the expected values.
func TestFigures(t *testing.T) {
	r := run(t, 7, true)
	for _, f := range report.Figures {
		if _, ok := r.Figures[f.Name]; !ok || f.Explain == "" {
			t.Errorf("%s: want a value and an explanation", f.Name)
		}
	}
	if len(r.Figures) != len(report.Figures) {
		t.Errorf("got %d figures, want the %d of the table", len(r.Figures), len(report.Figures))
	}
	for name, want := range map[string]float64{"disconnects": 14, "moves": 13, "lost": 1, "duplicates": 0, "ready.red": 24, "recovered": 1, "disconnect.unknown": 0} {
		if got := r.Figures[name]; got != want {
			t.Errorf("%s: got %v, want %v", name, got, want)
		}
	}
	if got := r.Figures["disconnect.rate"]; got < 17 || got > 18 { // 14 ÷ (39.9 clients × 2 windows)
		t.Errorf("disconnect.rate: got %v, want 17.5", got)
	}
}

// TestSkipped verifies that a step without a target is reported, along with the reason.
func TestSkipped(t *testing.T) {
	c := report.NewCollector(&scenario.Scenario{Name: "idle"}, scenario.S1, 1)
	for range 2 {
		c.Observe(&event.Event{Kind: event.Note, Text: event.Skipped + "crash random: no node is left"})
	}
	c.Observe(&event.Event{Kind: event.Note, Text: "else"})
	want := []report.Skipped{{Text: "crash random: no node is left", Count: 2}}
	if r := c.Result(nil, time.Minute, time.Second); !reflect.DeepEqual(r.Skipped, want) {
		t.Errorf("got %+v, want %+v", r.Skipped, want)
	}
}

// TestUnproven verifies that a run misses a budget if it never evaluates an invariant
// listed in its "proves" statement.
func TestUnproven(t *testing.T) {
	s := &scenario.Scenario{Name: "idle", Proves: []string{"I5", "I12"}, Budgets: []scenario.Budget{{Figure: "online.mean", Limit: 3, Text: "online.mean >= 3"}}}
	r := report.NewCollector(s, scenario.S1, 1).Result(check.All(s).Finish(time.Minute), time.Minute, time.Second)
	var missed []string
	for _, b := range r.Budgets {
		if !b.Kept {
			missed = append(missed, b.Text)
		}
	}
	if want := []string{"online.mean >= 3", "proves I5: must be checked at least once"}; !slices.Equal(missed, want) {
		t.Errorf("got %q missed, want %q", missed, want)
	}
}

// TestTrace verifies the trace format, because people and scripts rely on its columns.
func TestTrace(t *testing.T) {
	var b bytes.Buffer
	trace := report.NewTrace(&b, "made-up, seed 7")
	for i, e := range []event.Event{
		{Kind: event.Connected, Client: "c7", Node: "n2", Session: "ab", OK: true},
		{Kind: event.Delivered, Client: "c7", Channel: "acme/news", ID: "a0-1", Epoch: "x", Seq: 12},
		{Kind: event.Disconnected, Client: "c7", Node: "n2", Code: 1006, Cause: "peer_lost", Text: "read:\nEOF"},
		{Kind: event.FaultBegan, ID: "f1", Fault: "F20", Node: "n2", Text: "crash n2", N: 5},
	} {
		e.At, e.Step = time.Duration(i)*1500*time.Millisecond, uint64(i+1)
		trace.Observe(&e)
	}
	if err := trace.Flush(); err != nil {
		t.Fatal(err)
	}
	_, lines, _ := strings.Cut(b.String(), "an informational message\n")
	want := `    0.000000        1  connect   c7@n2        session=ab ok
    1.500000        2  got       c7           a0-1 acme/news x:12
    3.000000        3  lost      c7@n2        peer_lost 1006 read: EOF
    4.500000        4  fault     n2           F20 f1 crash n2
`
	if lines != want {
		t.Errorf("got\n%swant\n%s", lines, want)
	}
}
