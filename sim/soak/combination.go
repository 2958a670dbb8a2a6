package soak

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"hawser/sim/testbed/subscriber"
)

// Feature is an optional part of a Combination.
type Feature string

// The features.
const (
	Tenants        Feature = "tenants" // the tenants are registered and have their own keys
	Regions        Feature = "regions" // a second region of one node shares channels with the first
	State          Feature = "state"
	Filters        Feature = "filters"
	TLS            Feature = "tls"
	ShortRetention Feature = "short-retention"
	ExternalNATS   Feature = "external-nats"
	// Proxies carry the traffic between the nodes, so that links can break. With embedded NATS, the nodes can
	// then neither reload their configuration nor upgrade in place.
	Proxies Feature = "proxies"
	// StoredSettings makes the first region change its settings with "hawser config" instead of its files.
	StoredSettings Feature = "stored-settings"
	// CoreNodes adds two nodes to the first region, which become NATS clients of its three other nodes.
	CoreNodes Feature = "core-nodes"
)

// clientNodes is the number of nodes that the feature CoreNodes adds.
const clientNodes = 2

// The actions that only a Combination performs. The methods perform and operation describe them.
const (
	Join             Cause = "join"
	ChangeClass      Cause = "change-class"
	ChangePermission Cause = "change-permission"
	RotateSecret     Cause = "rotate-secret"
	RevokeKey        Cause = "revoke-key"
	Block            Cause = "block"
	Subscribe        Cause = "subscribe"
	Meet             Cause = "meet"
	Takeover         Cause = "takeover"
	Absence          Cause = "absence"
	CutLink          Cause = "cut-link"
	Isolate          Cause = "isolate"
	CutRegion        Cause = "cut-region"
	CrashNATS        Cause = "crash-nats"
	LoseQuorum       Cause = "lose-quorum"
	FullDisk         Cause = "full-disk"
	StoreSettings    Cause = "store-settings"
	AddHistory       Cause = "add-history"
	AddState         Cause = "add-state"
	RotateKeys       Cause = "rotate-keys"
	RollBack         Cause = "roll-back"
)

// Combination is a set of features and a list of steps.
type Combination struct {
	Seed     uint64
	Features []Feature
	Steps    []Step
}

// Step is one action.
type Step struct {
	Action Cause
	Node   int           // selects the affected node, modulo the number of nodes
	Length time.Duration // the minimum duration of a fault
	During Cause         // an operation that runs during the fault; may be empty
}

func (s Step) String() string {
	if s.During != "" {
		return fmt.Sprintf("%s during %s", s.During, s.Action)
	}
	return string(s.Action)
}

// Combine returns the configuration that a seed selects, without a Program. A run with fewer steps
// performs the first steps of a longer run. Changes of stored settings are not counted as steps.
func Combine(seed uint64, steps int) Config {
	random := rand.New(rand.NewPCG(seed, 0))
	cfg := DefaultConfig()
	cfg.Combination, cfg.Rate, cfg.Kinds, cfg.StableAfter = &Combination{Seed: seed}, 4, nil, time.Second
	if random.IntN(6) == 0 {
		cfg.Nodes = 1
	}
	c := cfg.Combination
	for _, f := range []Feature{Tenants, Regions, State, Filters, TLS, ShortRetention, ExternalNATS, Proxies} {
		odds := 2
		if f == Regions || f == ExternalNATS {
			odds = 3
		}
		if random.IntN(odds) == 0 && (f != Proxies || cfg.Nodes > 1) {
			c.Features = append(c.Features, f)
		}
	}
	for len(cfg.Kinds) == 0 { // the kind HTTP needs several nodes at once, so the checks of single faults do not apply to it
		cfg.Kinds = slices.DeleteFunc(slices.Clone(subscriber.Kinds), func(k subscriber.Kind) bool { return k == subscriber.HTTP || random.IntN(3) == 0 })
	}
	pick := func(among []Cause) Cause {
		among = slices.DeleteFunc(slices.Clone(among), func(a Cause) bool { return !cfg.allows(a) })
		if len(among) == 0 {
			return ""
		}
		return among[random.IntN(len(among))]
	}
	for range steps {
		s := Step{Action: pick(drawnActions), Node: random.IntN(60), Length: time.Duration(2+random.IntN(7)) * time.Second}
		if random.IntN(3) > 0 {
			s.During = pick(operationsDuring[s.Action])
		}
		c.Steps = append(c.Steps, s)
	}
	cfg.drawSettingsChanges()
	cfg.drawCoreNodes()
	cfg.drawOutbox()
	cfg.drawRawPaths()
	cfg.drawCentrifugoLogin()
	return cfg
}

// drawCoreNodes decides whether the cluster has non-core nodes. Like drawSettingsChanges, it has its own
// random numbers.
func (c Config) drawCoreNodes() {
	random := rand.New(rand.NewPCG(c.Combination.Seed, 3))
	if c.Nodes > 1 && !c.has(ExternalNATS) && random.IntN(3) == 0 {
		c.Combination.Features = append(c.Combination.Features, CoreNodes)
	}
}

// InitialNodes returns the number of nodes that the first region has before the first step.
func (c Config) InitialNodes() int {
	if c.has(CoreNodes) {
		return c.Nodes + clientNodes
	}
	return c.Nodes
}

// settingsChanges lists the operations that need stored settings.
var settingsChanges = []Cause{AddHistory, AddState, RotateKeys, RollBack}

// drawSettingsChanges decides whether the settings are stored, and inserts their changes between the steps.
// It has its own random numbers, so that it does not affect the other choices of a seed.
func (c Config) drawSettingsChanges() {
	random := rand.New(rand.NewPCG(c.Combination.Seed, 1))
	if random.IntN(2) == 0 {
		return
	}
	steps := []Step{{Action: StoreSettings}}
	for _, s := range c.Combination.Steps {
		change := settingsChanges[random.IntN(len(settingsChanges))]
		switch n := random.IntN(3); {
		case n == 0 && c.Nodes > 1:
			steps = append(steps, Step{Action: Crash, Node: random.IntN(60), During: change})
		case n < 2:
			steps = append(steps, Step{Action: change})
		}
		steps = append(steps, s)
	}
	c.Combination.Features, c.Combination.Steps = append(c.Combination.Features, StoredSettings), steps
}

// drawnActions lists the actions from which a seed draws. Those that need rare features appear twice.
var drawnActions = []Cause{
	Upgrade, Restart, Join, ChangeClass, ChangePermission, RotateSecret, RevokeKey, Block, Subscribe, Meet, Takeover,
	Absence, Pause, Crash, FullDisk, CutLink, CutLink, Isolate, CutRegion, CutRegion, CrashNATS, CrashNATS, LoseQuorum,
}

// operationsDuring lists the operations that can run during each fault.
var operationsDuring = map[Cause][]Cause{
	Absence:    {Restart, Upgrade, Crash},
	Pause:      {Subscribe},
	Crash:      {Subscribe, Block, RotateSecret},
	FullDisk:   {Upgrade, Upgrade, Block, Subscribe},
	CutLink:    {Subscribe},
	Isolate:    {Subscribe},
	CutRegion:  {Subscribe, Upgrade, RotateSecret},
	CrashNATS:  {Subscribe},
	LoseQuorum: {Subscribe},
}

// has reports whether the run uses a feature. A run without a Combination uses only TLS.
func (c Config) has(f Feature) bool {
	if c.Combination == nil {
		return f == TLS
	}
	return slices.Contains(c.Combination.Features, f)
}

// allows reports whether the features make an action possible.
func (c Config) allows(action Cause) bool {
	switch action {
	case Upgrade, ChangePermission:
		return !c.has(Proxies) || c.has(ExternalNATS)
	case Join:
		return c.Nodes > 1
	case RotateSecret, RevokeKey:
		return c.has(Tenants)
	case CutLink, Isolate:
		return c.has(Proxies)
	case CutRegion:
		return c.has(Regions)
	case CrashNATS:
		return c.has(ExternalNATS)
	case LoseQuorum: // embedded NATS would lose its own quorum too
		return c.has(ExternalNATS) && c.Nodes > 1
	}
	return true
}

// Describe returns the nodes, the features, the clients and the steps of a configuration that Combine has returned.
func (c Config) Describe() string {
	var steps []string
	for _, s := range c.Combination.Steps {
		steps = append(steps, s.String())
	}
	return fmt.Sprintf("seed %d: nodes %d, features %v, clients %v, steps [%s]",
		c.Combination.Seed, c.InitialNodes(), c.Combination.Features, c.Kinds, strings.Join(steps, ", "))
}
