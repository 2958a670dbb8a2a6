package fleet

import (
	"fmt"
	"math"
	"time"

	"hawser/cluster/health"
	"hawser/cluster/ring"
)

// step is the interval by which the model advances time. Events and client actions within a
// step still happen at their exact times.
const step = time.Second

// fleet holds the state of one run.
type fleet struct {
	cfg Config
	now time.Duration // start of the current time step, or the time of the current event
	rtt [maxKinds][rttStrata]time.Duration

	// Nodes and outages.
	nodes    []*node
	byID     map[string]int
	natsEnd  time.Duration // end of the current NATS outage
	coreBusy time.Duration // when the core nodes will finish their queued subscriptions

	pathBack  time.Duration // end of the latest network outage
	pauseEnd  time.Duration // end of the most recent node pause that caused clients to time out
	jitterEnd time.Duration // end of the latest period of jitter on any node

	// Churn. See batch.go.
	batch          time.Duration // length of a batch; 0 if batches are not used
	churnedTo      time.Duration // churn has been simulated up to this time
	contendedUntil time.Duration // batches are not used before this time

	// Replicated cluster state.
	view  *ring.View
	index uint64

	// Routing tables derived from the ring. See placement.go.
	entries    table // distribution of clients over entry nodes
	homes      table // distribution of sessions over home nodes
	onward     []onward
	full       []bool
	generation int // incremented when the routing tables change
	stale      bool
	loadsAt    int64 // value of ledger.changes when the full nodes were last determined

	// Scheduled work.
	events calendar
	away   cohorts

	// Model components.
	watch     watch
	deploy    deploy
	balancing balancing

	// Random number generators.
	churn, path, faults, shape, pick, echo, release *dice

	ledger  ledger
	storms  []storm
	scratch table
}

// Run simulates the fleet described by cfg and returns the report. It blocks until the
// simulation is complete. Apart from the report's time series, memory use does not grow
// with Conns or Length. It returns an error only if cfg is invalid.
func Run(cfg Config) (*Report, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	return newFleet(cfg).run(), nil
}

func (f *fleet) run() *Report {
	for end := step; end <= f.cfg.Length; end += step {
		f.step(end)
	}
	return f.report()
}

func newFleet(cfg Config) *fleet {
	cfg = cfg.withDefaults()
	f := &fleet{cfg: cfg, byID: make(map[string]int, cfg.Nodes), onward: make([]onward, cfg.Nodes), full: make([]bool, cfg.Nodes)}
	for _, s := range []struct {
		dice    **dice
		purpose string
	}{{&f.churn, "churn"}, {&f.path, "path"}, {&f.faults, "faults"}, {&f.shape, "shape"}, {&f.pick, "pick"}, {&f.echo, "echo"}, {&f.release, "release"}} {
		*s.dice = newDice(cfg.Seed, s.purpose)
	}
	for i, k := range cfg.Clients.Kinds {
		f.rtt[i] = rttMidpoints(k)
	}
	for i := range cfg.Nodes {
		id := fmt.Sprintf("node-%0*d", len(fmt.Sprint(cfg.Nodes)), i+1)
		f.nodes, f.byID[id] = append(f.nodes, newNode(i, id, cfg.Edge)), i
	}
	f.batch = cfg.batchLength()
	f.bootstrap()
	f.placeInitialClients()
	f.planFaults()
	f.planDeploys()
	f.watch = watch{asleep: true, policy: health.DefaultPolicy(), echoRTTs: echoQuantiles(cfg.Costs)}
	return f
}

// withDefaults applies the defaults that depend on the size of the fleet.
func (c Config) withDefaults() Config {
	if c.Operations.DeployBatch == 0 {
		c.Operations.DeployBatch = max(1, c.Nodes/100)
	}
	if c.Operations.RebalanceRate == 0 {
		c.Operations.RebalanceRate = max(200, c.Conns/3600)
	}
	return c
}

// step advances the simulation to the given time by one time step.
func (f *fleet) step(end time.Duration) {
	f.runScheduled(end)
	f.now = end
	f.refreshRouting()
	f.churnStep()
	f.closeJittered()
	f.deployStep()
	f.rebalanceStep()
	f.ledger.tick(f)
	f.checkCounts()
}

// runScheduled runs the events and cohorts that are due before the given time, in
// chronological order. If an event and a cohort are due at the same time, the event runs
// first.
func (f *fleet) runScheduled(end time.Duration) {
	for {
		at, due := f.events.nextTime()
		until := end
		if due {
			until = min(end, at)
		}
		if c, ok := f.away.next(until); ok {
			f.now = c.at
			f.runCohort(c)
			continue
		}
		if !due || at >= end {
			return
		}
		f.now = at
		f.events.popNext().do()
	}
}

// checkCounts panics if the connection counts are inconsistent.
func (f *fleet) checkCounts() {
	online := 0
	for _, n := range f.nodes {
		if n.total < 0 || !n.up && n.total > 0 {
			panic(fmt.Sprintf("fleet: inconsistent node state at %v: %s has %d connections (running: %v)", f.now, n.id, n.total, n.up))
		}
		online += n.total
	}
	if l := &f.ledger; int64(online) != l.opened-l.closed {
		panic(fmt.Sprintf("fleet: inconsistent connection counts at %v: %d online, %d opened, %d closed", f.now, online, l.opened, l.closed))
	}
}

// expectedClients returns the expected number of clients of kind k at the given time. The
// number is lowest at midnight, which is when the run starts.
func (f *fleet) expectedClients(k Kind, at time.Duration) float64 {
	all := k.Share * float64(f.cfg.Conns)
	if k.Session == 0 {
		return all
	}
	phase := 2 * math.Pi * at.Hours() / 24
	return all * (1 - f.cfg.Swing*(1+math.Cos(phase))/2)
}
