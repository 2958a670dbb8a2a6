package detector

import (
	"fmt"
	"time"

	"hawser/proto/names"
)

// Defaults of Config.
const (
	DefaultEchoInterval   = 30 * time.Millisecond
	DefaultProbeInterval  = time.Second
	DefaultProbeTimeout   = 500 * time.Millisecond
	DefaultConfirmTimeout = 1500 * time.Millisecond
	DefaultLoadsInterval  = 2 * time.Second
	DefaultSuccessors     = 3
)

// Config tunes one Control. Start from DefaultConfig. What all nodes must
// agree on, such as the interval of heartbeats, is in the state of the ring.
type Config struct {
	// NodeID names this node. Required.
	NodeID string
	// EchoInterval is the time between two echoes while their round trips are
	// odd; seven times as long while they are not (health.Echoes). Default 30ms,
	// which gives 666 round trips in a window of 20s: the jitter detector wants
	// 500, so above 40ms it is blind. 0 sends none, and a node alone in its ring
	// sends none either.
	EchoInterval time.Duration
	// ProbeInterval is the time between two probes of a successor. Default 1s.
	// Above 2s probes are too old to count in between.
	ProbeInterval time.Duration
	// ProbeTimeout is how long one waits for its answer. Default 500ms; at most
	// ProbeInterval.
	ProbeTimeout time.Duration
	// ConfirmTimeout is how long the leader waits for the votes. Default 1.5s;
	// a vote takes 0.9s when nothing answers, so below 1s there is none.
	ConfirmTimeout time.Duration
	// LoadsInterval is how often the leader tells all nodes how many sessions each has.
	// Default 2s.
	LoadsInterval time.Duration
	// Successors is how many nodes this one probes. Default 3: a node is then
	// seen by three others, and one with a bad path is outvoted.
	Successors int
}

// DefaultConfig needs a NodeID.
func DefaultConfig() Config {
	return Config{
		EchoInterval:   DefaultEchoInterval,
		ProbeInterval:  DefaultProbeInterval,
		ProbeTimeout:   DefaultProbeTimeout,
		ConfirmTimeout: DefaultConfirmTimeout,
		LoadsInterval:  DefaultLoadsInterval,
		Successors:     DefaultSuccessors,
	}
}

// Validate reports the first field that cannot work, with its value and range.
func (c Config) Validate() error {
	if !names.IsToken(c.NodeID) || len(c.NodeID) > 64 {
		return fmt.Errorf("control: NodeID %q: want 1 to 64 letters, digits, _ and -", names.Clip(c.NodeID))
	}
	for _, d := range []struct {
		field             string
		value, least, max time.Duration
	}{
		{"EchoInterval", c.EchoInterval, 0, time.Minute},
		{"ProbeInterval", c.ProbeInterval, 100 * time.Millisecond, 2 * time.Second},
		{"ProbeTimeout", c.ProbeTimeout, 10 * time.Millisecond, c.ProbeInterval},
		{"ConfirmTimeout", c.ConfirmTimeout, time.Second, time.Minute},
		{"LoadsInterval", c.LoadsInterval, 100 * time.Millisecond, time.Minute},
	} {
		if d.value < d.least || d.value > d.max {
			return fmt.Errorf("control: %s %v: want %v to %v", d.field, d.value, d.least, d.max)
		}
	}
	if c.EchoInterval > 0 && c.EchoInterval < time.Millisecond {
		return fmt.Errorf("control: EchoInterval %v: want 0 or at least 1ms", c.EchoInterval)
	}
	if c.Successors < 1 || c.Successors > 32 {
		return fmt.Errorf("control: Successors %d: want 1 to 32", c.Successors)
	}
	return nil
}
