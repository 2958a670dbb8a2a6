package main

import (
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"hawser/sim/bench"
)

// reportAll returns a report in which every figure of the templates has the given value.
func reportAll(value float64) (r bench.Report) {
	for _, m := range regexp.MustCompile(` = (.*)/(.*)/(\w+)"`).FindAllStringSubmatch(templates, -1) {
		r.Runs = append(r.Runs,
			bench.Run{Target: "hawser", Scenario: m[1], Case: m[2], Values: []bench.Value{{Name: m[3], Value: value}}},
			bench.Run{Target: "bun", Scenario: m[1], Case: m[2], Values: []bench.Value{{Name: m[3], Value: 2 * value}}})
	}
	r.Runs = append(r.Runs,
		bench.Run{Target: "bare-stream", Scenario: "app saturation",
			Values: []bench.Value{{Name: "publications_per_second", Value: 3 * value}}},
		sweepRun("hawser", "200", 200, 1, 0),
		sweepRun("hawser", "4000", 3000, 100, 1))
	return r
}

// sweepRun returns a step of a sweep whose latencies and CPU all have the given value.
func sweepRun(target, offered string, rate, value, overloaded float64) bench.Run {
	return bench.Run{Target: target, Scenario: "app sweep", Case: offered, Values: []bench.Value{
		{Name: "publications_per_second", Value: rate},
		{Name: "personal_p50_ms", Value: value},
		{Name: "personal_p99_ms", Value: value},
		{Name: "server_cpu_percent", Value: value},
		{Name: "overloaded_count", Value: overloaded},
	}}
}

func TestPlot(t *testing.T) {
	r := &results{runs: []bench.Run{ // the second round has one more step
		sweepRun("hawser", "1000", 1000, 1, 0),
		sweepRun("hawser", "2000", 1500, 10, 1),
		sweepRun("hawser", "1000", 1000, 1, 0),
		sweepRun("hawser", "2000", 1900, 10, 0),
		sweepRun("hawser", "3000", 1900, 5000, 1),
		sweepRun("centrifugo", "1000", 1000, 100, 0),
	}}
	got, err := r.LogPlot("personal_p99_ms")
	want := []curve{
		{"hawser", []point{{plotWidth / 2, plotHeight, false}, {179, plotHeight / 2, true}}},
		{"centrifugo", []point{{plotWidth / 2, 0, false}}},
	}
	if err != nil || !reflect.DeepEqual(got.Curves, want) {
		t.Errorf("got %v, %v, want %v", got.Curves, err, want)
	}
	if _, err := new(results).Plot("server_cpu_percent"); err == nil {
		t.Error("results without a sweep were drawn")
	}
}

func TestWrite(t *testing.T) {
	root := t.TempDir()
	wanted := map[string][]string{
		"README.md": {"| CPU per connect | 2,000 µs | 4,100 µs |\n",
			"| 2,000 MB | 4,100 MB |\n", "go test ./...", "stores 6,100 publications"},
		"deploy/manual/reference/benchmarks.md": {"| Memory with idle clients | 2,000 MB (840 to 13,000) |",
			"| Memory per idle connection | 13 KB |", "\n## Long runs\n"},
		"deploy/manual/images/benchmarks.svg": {`width="105"`, `width="210"`, "</svg>"},
	}
	for name := range wanted {
		text, err := os.ReadFile("../../../" + name)
		path := filepath.Join(root, name)
		if err != nil || os.MkdirAll(filepath.Dir(path), 0o755) != nil || os.WriteFile(path, text, 0o644) != nil {
			t.Fatalf("cannot copy %s: %v", name, err)
		}
	}
	wanted["deploy/manual/images/application.svg"] = []string{`<g class="hawser"><polyline`, "</svg>\n"}
	p := &page{Rounds: 3, measure: func(command string, round int) (bench.Report, error) {
		c, flags, err := bench.Command().Find(strings.Fields(command)[2:])
		if err == nil {
			err = c.ParseFlags(flags)
		}
		if c.Name() == "idle" && round > 0 {
			t.Errorf("%s has more than one round", command)
		}
		report := reportAll([]float64{12600, 840, 2040}[round])
		report.Runs = slices.DeleteFunc(report.Runs, func(r bench.Run) bool {
			return !strings.HasPrefix(r.Scenario, c.Name())
		})
		return report, err
	}}
	if err := p.write(root); err != nil {
		t.Fatal(err)
	}
	for name, parts := range wanted {
		text, _ := os.ReadFile(filepath.Join(root, name))
		for _, part := range parts {
			if !strings.Contains(string(text), part) {
				t.Errorf("%s does not contain %q", name, part)
			}
		}
	}

	// One part is measured and written alone.
	p.only, p.measure = appPart, func(command string, _ int) (bench.Report, error) {
		if !strings.HasPrefix(command, "hawser bench app ") {
			t.Errorf("the part app has run %s", command)
		}
		return reportAll(7), nil
	}
	err := p.write(root)
	readme, _ := os.ReadFile(filepath.Join(root, "README.md"))
	for _, part := range []string{"| CPU per connect | 7.0 µs | 14 µs |", "| CPU per connect | 2,000 µs |"} {
		if err != nil || !strings.Contains(string(readme), part) {
			t.Errorf("got the error %v, want a README with %q", err, part)
		}
	}

	lossy := reportAll(1)
	lossy.Runs[0].Values = append(lossy.Runs[0].Values, bench.Value{Name: "lost_count", Value: 1})
	for want, report := range map[string]bench.Report{
		"lost_count is 1": lossy,
		"does not report": {},
		"is negative":     reportAll(-1),
	} {
		p.measure = func(string, int) (bench.Report, error) { return report, nil }
		if err := p.write(root); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}

func TestCountsAreWholeNumbers(t *testing.T) {
	if got, want := cell("app crash//failed_calls_count", []float64{0, 3, 1234}, true), "3 (0 to 1,200)"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
