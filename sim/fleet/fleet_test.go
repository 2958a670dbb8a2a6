package fleet

import (
	"strings"
	"testing"
	"time"
)

// small returns a fleet that is cheap to simulate but experiences every kind of event.
func small() Config {
	c := DefaultConfig()
	c.Conns, c.Nodes, c.Length = 20_000, 8, 2*time.Hour
	c.Operations.DeploysPerDay = 24
	c.Faults.CrashMTBF = 4 * time.Hour
	c.Faults.PauseMTBF, c.Faults.PauseMean = 4*time.Hour, 4*time.Second
	c.Faults.JitterMTBF = 8 * time.Hour
	c.Faults.CutMTBF = 40 * time.Minute
	c.Faults.NATSMTBF = time.Hour
	c.Faults.Storm = 0.5
	return c
}

// calm returns a fleet of load generators with no random faults.
func calm(conns, nodes int, length time.Duration) Config {
	c := DefaultConfig()
	c.Conns, c.Nodes, c.Length = conns, nodes, length
	c.Clients, _ = PopulationOf("lab")
	c.Faults = Faults{JitterLength: c.Faults.JitterLength, JitterHazard: c.Faults.JitterHazard, CutShare: 1}
	c.Operations.DeploysPerDay = 0
	return c
}

func run(t testing.TB, c Config) *Report {
	t.Helper()
	r, err := Run(c)
	if err != nil {
		t.Fatalf("seed %d: %v", c.Seed, err)
	}
	return r
}

// row returns the row for the named cause or group, or the zero Row if there were no such
// closes.
func row(rows []Row, name string) Row {
	for _, r := range rows {
		if r.Name == name {
			return r
		}
	}
	return Row{}
}

// TestLawIsChecked verifies that the run panics if a connection appears without having been
// opened.
func TestLawIsChecked(t *testing.T) {
	f := newFleet(small())
	f.step(step)
	f.nodes[3].total++
	defer func() {
		if why, _ := recover().(string); !strings.Contains(why, "inconsistent connection counts") {
			t.Errorf("got %q, want the panic of the law", why)
		}
	}()
	f.checkCounts()
}

// TestConfig_Expect verifies that the estimated run time is short for the default fleet and
// long for a large fleet.
func TestConfig_Expect(t *testing.T) {
	c := DefaultConfig()
	if got := DefaultSeeds * c.Expect(); got > 2*time.Minute {
		t.Errorf("the default study takes %v, want a minute or so", got)
	}
	c.Nodes, c.Conns = 1000, 90_000_000
	if got := c.Expect(); got < 30*time.Minute || got > 2*time.Hour {
		t.Errorf("1000 nodes take %v, want about an hour", got)
	}
}

func TestConfig_Validate(t *testing.T) {
	for field, change := range map[string]func(*Config){
		"Conns":           func(c *Config) { c.Conns = 0 },
		"Nodes":           func(c *Config) { c.Nodes = maxNodes + 1 },
		"Length":          func(c *Config) { c.Length = time.Minute },
		"Swing":           func(c *Config) { c.Swing = 1 },
		"Cores":           func(c *Config) { c.Cores = 0 },
		"AcceptBurst":     func(c *Config) { c.Edge.AcceptBurst = 0 },
		"PingInterval":    func(c *Config) { c.Edge.PingInterval = 0 },
		"Storm":           func(c *Config) { c.Faults.Storm = 1.1 },
		"Weights":         func(c *Config) { c.Weights = make([]uint32, c.Nodes+1) },
		"kinds":           func(c *Config) { c.Clients.Kinds = nil },
		"shares":          func(c *Config) { c.Clients.Kinds = []Kind{{Share: 0.5}} },
		"move_miss":       func(c *Config) { c.Clients.Kinds = []Kind{{Share: 1, MoveMiss: 2}} },
		"session":         func(c *Config) { c.Clients.Kinds = []Kind{{Share: 1, Session: time.Second}} },
		"DeployBatch":     func(c *Config) { c.Operations.DeployBatch = -1 },
		"MachineShare":    func(c *Config) { c.Faults.MachineShare = -1 },
		"Operations.Depl": func(c *Config) { c.Operations.DeploysPerDay = 25 },
	} {
		c := DefaultConfig()
		change(&c)
		if _, err := Run(c); err == nil || !strings.Contains(err.Error(), field) {
			t.Errorf("%s: got %v", field, err)
		}
	}
	if err := DefaultConfig().Validate(); err != nil {
		t.Errorf("the default: %v", err)
	}
}
