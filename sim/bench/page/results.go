package main

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"hawser/sim/bench"
)

// results holds all rounds of one or more benchmark commands. A figure is named "scenario/case/measurement".
type results struct {
	Command string
	Machine bench.Machine
	runs    []bench.Run
}

// check returns an error if a server has not done all of the work, because its costs are then not comparable.
func (r *results) check() error {
	for _, run := range r.runs {
		for _, v := range run.Values {
			if v.Value != 0 &&
				slices.Contains([]string{"lost_count", "duplicated_count", "reordered_count", "failed_count"}, v.Name) {
				return fmt.Errorf("%s, %s: %s is %v", run.Target, run.Scenario, v.Name, v.Value)
			}
		}
	}
	return nil
}

// samples returns the servers in the order of the report, and the sorted values of a figure for each.
func (r *results) samples(figure string) (servers []string, values map[string][]float64, err error) {
	values = make(map[string][]float64)
	for _, run := range r.runs {
		if !slices.Contains(servers, run.Target) {
			servers = append(servers, run.Target)
		}
		for _, v := range run.Values {
			if run.Scenario+"/"+run.Case+"/"+v.Name != figure {
				continue
			}
			if v.Value < 0 {
				return nil, nil, fmt.Errorf("%s: %s is negative (%v), so its baseline is wrong", run.Target, figure, v.Value)
			}
			values[run.Target] = append(values[run.Target], v.Value)
			slices.Sort(values[run.Target])
		}
	}
	if len(values) == 0 {
		err = fmt.Errorf("%s does not report %s", r.Command, figure)
	}
	return servers, values, err
}

func median(sorted []float64) float64 { return (sorted[len(sorted)/2] + sorted[(len(sorted)-1)/2]) / 2 }

var titles = map[string]string{"hawser": "hawser", "bun": "Bun", "centrifugo": "Centrifugo", "bare-gws": "Bare gws",
	"hawser/centrifugo": "hawser, Centrifugo protocol", "hawser/pusher": "hawser, Pusher protocol",
	"centrifugo-durable": "Centrifugo, durable Redis", "bare-stream": "Bare stream"}

// Without returns the results of all other servers.
func (r *results) Without(server string) *results {
	rest := *r
	rest.runs = slices.DeleteFunc(slices.Clone(r.runs), func(run bench.Run) bool { return run.Target == server })
	return &rest
}

// Median returns a figure of one server, with its unit.
func (r *results) Median(server, figure string) (string, error) {
	_, values, err := r.samples(figure)
	if err == nil && values[server] == nil {
		err = fmt.Errorf("%s does not report %s for %s", r.Command, figure, server)
	}
	return cell(figure, values[server], false), err
}

// Ranges returns a table without the command.
func (r *results) Ranges(rows ...string) (string, error) { return r.table(rows, true) }

// Table returns the command and a table of medians and ranges. Each row has the form "label = figure".
func (r *results) Table(rows ...string) (string, error) {
	table, err := r.table(rows, true)
	return "```\n" + r.Command + "\n```\n\n" + table, err
}

// Medians returns a table without the command and the ranges.
func (r *results) Medians(rows ...string) (string, error) { return r.table(rows, false) }

func (r *results) table(rows []string, withRanges bool) (string, error) {
	var out strings.Builder
	for i, row := range rows {
		label, figure, _ := strings.Cut(row, " = ")
		servers, values, err := r.samples(figure)
		if err != nil {
			return "", err
		}
		if i == 0 {
			out.WriteString("| Measurement |")
			for _, server := range servers {
				out.WriteString(" " + titles[server] + " |")
			}
			out.WriteString("\n|---|" + strings.Repeat("---:|", len(servers)))
		}
		out.WriteString("\n| " + label + " |")
		for _, server := range servers {
			out.WriteString(" " + cell(figure, values[server], withRanges) + " |")
		}
	}
	return out.String(), nil
}

func cell(figure string, sorted []float64, withRange bool) string {
	if len(sorted) == 0 {
		return "Not measured"
	}
	divisor, unit := unitOf(figure)
	format := func(v float64) string {
		if strings.HasSuffix(figure, "_count") {
			return strings.TrimSuffix(number(v), ".0")
		}
		return number(v / divisor)
	}
	text := format(median(sorted)) + unit
	if low, high := format(sorted[0]), format(sorted[len(sorted)-1]); withRange && low != high {
		text += " (" + low + " to " + high + ")"
	}
	return text
}

func unitOf(figure string) (divisor float64, unit string) {
	switch words := strings.Split(figure, "_"); {
	case slices.Contains(words, "bytes"):
		return 1000, " KB"
	case slices.Contains(words, "megabytes"):
		return 1, " MB"
	case slices.Contains(words, "ns"):
		return 1000, " µs"
	case slices.Contains(words, "us"):
		return 1, " µs"
	case slices.Contains(words, "ms"):
		return 1, " ms"
	case slices.Contains(words, "percent"):
		return 1, "%"
	}
	return 1, ""
}

// number rounds v to two significant digits, because further digits vary between rounds.
func number(v float64) string {
	if v <= 0 {
		return strconv.FormatFloat(v, 'g', 2, 64)
	}
	exponent := int(math.Floor(math.Log10(v))) - 1
	text := strconv.FormatFloat(math.Round(v/math.Pow10(exponent))*math.Pow10(exponent), 'f', max(0, -exponent), 64)
	for i := len(text) - 3; i > 0 && exponent > 0; i -= 3 {
		text = text[:i] + "," + text[i:]
	}
	return text
}

// A bar is one server's part of a chart.
type bar struct {
	Server, Text string
	Y, Width     int
}

// Bars returns the bars of a figure, which start at zero.
func (r *results) Bars(figure string) (bars []bar, err error) {
	const longest, spacing = 210, 24 // pixels
	servers, values, err := r.samples(figure)
	var most float64
	for _, v := range values {
		most = max(most, median(v))
	}
	for _, server := range servers {
		if v := values[server]; v != nil {
			bars = append(bars, bar{
				titles[server],
				cell(figure, v, false),
				spacing * (len(bars) + 1),
				int(math.Round(longest * median(v) / most)),
			})
		}
	}
	return bars, err
}
