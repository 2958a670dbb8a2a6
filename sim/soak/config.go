package soak

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"hawser/edge/client"
	"hawser/sim/testbed/subscriber"
)

// MaxClients is the largest number of clients. Each client uses one file descriptor in this
// process and one in a node.
const MaxClients = 100_000

// Config describes a run.
type Config struct {
	Program  string            `json:"-"` // path of the hawser binary
	Nodes    int               `json:"nodes"`
	Clients  int               `json:"clients"`
	Kinds    []subscriber.Kind `json:"kinds"` // the clients are divided equally among these kinds
	Rate     float64           `json:"rate"`  // publications per second that each client receives
	Length   time.Duration     `json:"length_ns"`
	Schedule Schedule          `json:"schedule"`
	// DropEvery is the interval at which the connection of a single SDK client is cut, in order to
	// measure its reconnect time. 0 disables these cuts.
	DropEvery time.Duration `json:"drop_every_ns"`
	// StableAfter is the SDK's setting of the same name. Only stable connections are cut.
	StableAfter time.Duration `json:"stable_after_ns"`
	Progress    io.Writer     `json:"-"` // receives one line for each step of the run

	// Combination, if set, replaces Clients, Length and Schedule.
	Combination *Combination `json:"-"`
	// Log, if set, receives the output of all nodes and the progress. Writes are not concurrent.
	Log io.Writer `json:"-"`
}

// DefaultConfig returns the configuration of a run of 30 minutes.
func DefaultConfig() Config {
	return Config{
		Nodes:   3,
		Clients: 2100,
		Kinds:   slices.Clone(subscriber.Kinds),
		Rate:    1,
		Length:  30 * time.Minute,
		Schedule: Schedule{
			Upgrade:     5 * time.Minute,
			Pause:       10 * time.Minute,
			PauseLength: 5 * time.Second,
			Restart:     30 * time.Minute,
			Crash:       30 * time.Minute,
		},
		DropEvery:   2 * time.Second,
		StableAfter: client.DefaultStableAfter,
		Progress:    io.Discard,
	}
}

// Validate returns an error that describes the first invalid field.
func (c Config) Validate() error {
	s := c.Schedule
	switch {
	case c.Nodes != 1 && c.Nodes != 3 && c.Nodes != 5:
		return fmt.Errorf("the number of nodes must be 1, 3 or 5, not %d", c.Nodes)
	case len(c.Kinds) == 0:
		return errors.New("at least one kind of client is required")
	case c.Clients < len(c.Kinds) || c.Clients > MaxClients:
		return fmt.Errorf("the number of clients must be between %d and %d, not %d", len(c.Kinds), MaxClients, c.Clients)
	case !(c.Rate >= 0.1 && c.Rate <= 100):
		return fmt.Errorf("the rate must be between 0.1 and 100 publications per second, not %v", c.Rate)
	case c.Length < time.Second:
		return fmt.Errorf("the run must last at least 1s, not %v", c.Length)
	case s.Pause > 0 && s.PauseLength <= 0:
		return errors.New("the length of a pause must be positive")
	}
	for _, d := range []time.Duration{s.Upgrade, s.Restart, s.Pause, s.Crash, c.DropEvery} {
		if d != 0 && d < 100*time.Millisecond {
			return fmt.Errorf("an interval must be 0 or at least 100ms, not %v", d)
		}
	}
	for i, k := range c.Kinds {
		if !slices.Contains(subscriber.Kinds, k) || slices.Contains(c.Kinds[:i], k) {
			return fmt.Errorf("invalid kind of client %q: use each of %v at most once", k, subscriber.Kinds)
		}
	}
	return nil
}
