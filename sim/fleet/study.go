package fleet

import (
	"encoding/json"
	"fmt"
	"io"
	"math"
	"slices"
	"text/tabwriter"
	"time"

	"hawser/sim/report"
)

// MaxSeeds is the maximum number of runs in a [Study].
const MaxSeeds = 1000

// Study summarizes runs that differ only in their seed. A simulated week contains at most a
// few crashes, so the disconnect rate of a single run is unreliable.
type Study struct {
	Schema   int    `json:"schema"`
	Modelled bool   `json:"modelled"` // always true
	Config   Config `json:"config"`   // configuration of the first run; each later run uses the next seed

	Runs []StudyRun `json:"runs"`
	// Rate is the disconnect rate caused by hawser, in percent per five minutes.
	Rate Estimate `json:"rate_percent"`
	// Reconnect is the 99th percentile of the reconnect time, in seconds.
	Reconnect Estimate `json:"reconnect_p99_seconds"`
}

// StudyRun is the result for one seed.
type StudyRun struct {
	Seed      uint64        `json:"seed"`
	Rate      float64       `json:"rate_percent"`
	Reconnect time.Duration `json:"reconnect_p99_ns"`
}

// Estimate summarizes one quantity across the runs. Low and High bound the 95% confidence
// interval of the mean, based on Student's t distribution. The interval accounts for the
// randomness of the model, but not for errors in its assumptions.
type Estimate struct {
	Mean float64 `json:"mean"`
	Low  float64 `json:"low"`
	High float64 `json:"high"`
	Min  float64 `json:"min"`
	Max  float64 `json:"max"`
}

// RunSeeds runs cfg once for each of the given number of consecutive seeds. The runs are
// sequential.
func RunSeeds(cfg Config, seeds int) (*Study, error) {
	if seeds < 2 || seeds > MaxSeeds {
		return nil, fmt.Errorf("fleet: the number of seeds is %d, but must be between 2 and %d", seeds, MaxSeeds)
	}
	s := &Study{Schema: schema, Modelled: true, Config: cfg.withDefaults()}
	var rates, reconnects []float64
	for range seeds {
		r, err := Run(cfg)
		if err != nil {
			return nil, err
		}
		run := StudyRun{cfg.Seed, r.Groups[Fabric].Percent, r.Abnormal.Reconnect.P99}
		s.Runs, rates, reconnects = append(s.Runs, run), append(rates, run.Rate), append(reconnects, run.Reconnect.Seconds())
		cfg.Seed++
	}
	s.Rate, s.Reconnect = estimate(rates), estimate(reconnects)
	return s, nil
}

// estimate summarizes the given values. There must be at least two values, and they must
// not be negative.
func estimate(values []float64) Estimate {
	n, mean, squares := float64(len(values)), 0.0, 0.0
	for _, v := range values {
		mean += v / n
	}
	for _, v := range values {
		squares += (v - mean) * (v - mean)
	}
	margin := studentT(len(values)-1) * math.Sqrt(squares/(n-1)/n)
	return Estimate{Mean: mean, Low: max(0, mean-margin), High: mean + margin, Min: slices.Min(values), Max: slices.Max(values)}
}

// studentT returns the 97.5th percentile of Student's t distribution. It uses a table for
// up to 6 degrees of freedom. Above 6, it uses the Cornish-Fisher expansion, which is
// accurate to 0.3%.
func studentT(freedom int) float64 {
	table := []float64{12.706, 4.303, 3.182, 2.776, 2.571, 2.447}
	if freedom <= len(table) {
		return table[freedom-1]
	}
	f := float64(freedom)
	return 1.96 + 2.372/f + 2.823/(f*f)
}

// WriteJSON writes the study as JSON.
func (s *Study) WriteJSON(w io.Writer) error {
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	return e.Encode(s)
}

// WriteText writes a summary of the study for display in a terminal.
func (s *Study) WriteText(w io.Writer) error {
	t, c := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0), s.Config
	fmt.Fprintf(t, "MODELLED (tier S2): %s peak connections, %d nodes, %s, %s clients, seeds %d to %d\n\n",
		report.Count(c.Conns), c.Nodes, formatDays(c.Length), c.Clients.Name, c.Seed, s.Runs[len(s.Runs)-1].Seed)
	fmt.Fprint(t, "\tmean\t95% interval of the mean\trange of runs\t\n")
	row := func(name string, e Estimate, format func(float64) string) {
		fmt.Fprintf(t, "%s\t%s\t%s to %s\t%s to %s\t\n", name, format(e.Mean), format(e.Low), format(e.High), format(e.Min), format(e.Max))
	}
	row("disconnect rate caused by hawser", s.Rate, formatPercent)
	row("reconnect p99, all causes", s.Reconnect, func(v float64) string { return fmt.Sprintf("%.3g s", v) })
	fmt.Fprint(t, "\nThe rate is the percentage of connections closed per five minutes. The interval does not account for errors in the assumptions.\n")
	c.writeAssumptions(t)
	return t.Flush()
}
