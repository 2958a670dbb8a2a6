package report

import "time"

// Schema is the version of the JSON encoding of [Result].
const Schema = 1

// Result summarizes a run. It is derived entirely from the run's events.
type Result struct {
	Schema   int    `json:"schema"`
	Scenario string `json:"scenario"`
	File     string `json:"file,omitempty"`
	Tier     string `json:"tier"`
	Seed     uint64 `json:"seed"`
	Version  string `json:"version"` // hawser version
	Replay   string `json:"replay"`  // command that repeats the run

	Cluster  string   `json:"cluster,omitempty"`  // the nodes and the NATS servers of the run
	Replaced []string `json:"replaced,omitempty"` // how the run differs from the user's cluster
	Proves   []string `json:"proves,omitempty"`   // IDs of the invariants that the scenario is about

	Virtual time.Duration `json:"virtual_ns"` // simulated duration
	Real    time.Duration `json:"real_ns"`    // wall-clock duration
	Events  uint64        `json:"events"`
	Digest  string        `json:"digest"` // hash of all events; equal for identical runs

	Checks  []Check            `json:"checks"`
	Figures map[string]float64 `json:"figures"` // metric values by name; durations are in seconds
	Closes  []Close            `json:"closes"`  // disconnect counts by cause
	Faults  []Injected         `json:"faults"`  // number of injected faults of each type
	Skipped []Skipped          `json:"skipped,omitempty"`
	Budgets []Budget           `json:"budgets"`
	Void    string             `json:"void,omitempty"` // why the run is inconclusive; empty for a conclusive run

	Timeline Timeline `json:"timeline"`
	Last     []Line   `json:"last,omitempty"` // events around the first violation, or the final events if there was no violation
}

// Check is the result of checking one invariant during a run.
type Check struct {
	ID     string   `json:"id"` // for example "I2"
	Title  string   `json:"title"`
	Judged uint64   `json:"judged"`           // number of times the invariant was evaluated; 0 if it was not tested
	Broken []Broken `json:"broken,omitempty"` // the first few violations
	Count  uint64   `json:"count"`            // total number of violations
}

// Broken describes one violation of an invariant.
type Broken struct {
	At   time.Duration `json:"at_ns"`
	Step uint64        `json:"step"` // position in the log of the event that revealed the violation
	Text string        `json:"text"`
}

// Close holds the number of disconnects that had a particular cause.
type Close struct {
	Cause string `json:"cause"`
	Who   string `json:"who"` // responsible party: fabric, network, client, operator or unknown
	Count uint64 `json:"count"`
}

// Injected holds the number of injected faults that have the same fault ID and scenario
// verb.
type Injected struct {
	Code  string `json:"code"`
	Verb  string `json:"verb"`
	Count uint64 `json:"count"`
}

// Skipped records how often a scenario step was skipped because no target was available.
type Skipped struct {
	Text  string `json:"text"` // the step and the reason that it was skipped
	Count uint64 `json:"count"`
}

// Budget records a limit on a metric, the metric's measured value, and whether the limit
// was met.
type Budget struct {
	Text  string  `json:"text"`
	Value float64 `json:"value"`
	Kept  bool    `json:"kept"`
}
