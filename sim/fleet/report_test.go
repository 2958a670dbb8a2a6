package fleet

import (
	"bytes"
	"encoding/json"
	"runtime"
	"strings"
	"testing"
	"time"

	"hawser/proto/cause"
	"hawser/tests/testkit"
)

// TestReport_Forms verifies that all three report formats state that the results come from
// a model, and that the JSON survives a round trip.
func TestReport_Forms(t *testing.T) {
	testkit.SkipIfShort(t)
	r := run(t, small())
	var text, page, data bytes.Buffer
	for _, write := range []func() error{func() error { return r.WriteText(&text) }, func() error { return r.WriteHTML(&page) }, func() error { return r.WriteJSON(&data) }} {
		if err := write(); err != nil {
			t.Fatal(err)
		}
	}
	if lines := strings.Count(text.String(), "\n"); lines > 70 || !strings.HasPrefix(text.String(), "MODELLED") {
		t.Errorf("text of %d lines: want at most 70, beginning with MODELLED:\n%s", lines, text.String())
	}
	for _, want := range []string{"modelled", "<svg", "process_crashed", "node-1", "0.0027%", "83 ms", "Faults per node: crash"} {
		if !strings.Contains(page.String(), want) {
			t.Errorf("the page has no %q", want)
		}
	}
	if strings.Contains(page.String(), "NaN") || strings.Contains(page.String(), "://") {
		t.Error("the page has NaN, or needs something from elsewhere")
	}
	var back Report
	if err := json.Unmarshal(data.Bytes(), &back); err != nil || !back.Modelled || back.Closed != r.Closed || len(back.Windows) != 24 {
		t.Errorf("read back: %v, modelled %v, closed %d, %d windows; want %d and 24", err, back.Modelled, back.Closed, len(back.Windows), r.Closed)
	}
}

// TestCauses verifies that every cause has a name, a description and a valid close code.
func TestCauses(t *testing.T) {
	for c := range numCauses {
		info := Causes[c]
		if info.Name == "" || !strings.HasSuffix(info.Sentence, ".") || cause.Of(info.Code).Code != info.Code {
			t.Errorf("%d: %+v: want a name, a sentence and a code of the table", c, info)
		}
	}
}

// TestPopulations verifies that the built-in populations are valid.
func TestPopulations(t *testing.T) {
	for _, p := range Populations {
		if err := p.validate(); err != nil {
			t.Errorf("%s: %v", p.Name, err)
		}
	}
}

// BenchmarkHour simulates one hour of the reference fleet. The goal is to simulate a week
// (168 hours) in 5 minutes with 1 GB of memory, so each hour must take less than 1.7 s.
func BenchmarkHour(b *testing.B) {
	c := DefaultConfig()
	c.Length = time.Duration(b.N) * time.Hour
	b.ReportAllocs()
	run(b, c)
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	b.ReportMetric(float64(m.Sys)/(1<<20), "MB")
}
