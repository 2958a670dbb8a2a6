package soak

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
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
	Target Target        // if set, the first node from Node on that has this role is affected
	Length time.Duration // the minimum duration of a fault
	During Cause         // an operation that runs during the fault; may be empty
}

func (s Step) String() string {
	text := string(s.Action)
	if s.Target != "" {
		text += " of " + string(s.Target)
	}
	if s.During != "" {
		return string(s.During) + " during " + text
	}
	return text
}

// Combine returns the configuration that a seed selects, without a Program. A run with fewer steps
// performs the first steps of a longer run. The step that first stores the settings is not counted.
func Combine(seed uint64, steps int) Config {
	random := rand.New(rand.NewPCG(seed, 0))
	cfg := DefaultConfig()
	cfg.Combination, cfg.Rate, cfg.StableAfter = &Combination{Seed: seed}, 4, time.Second
	if random.IntN(6) == 0 {
		cfg.Nodes = 1
	}
	c := cfg.Combination
	for _, f := range []Feature{Tenants, Regions, State, Filters, TLS, ShortRetention, ExternalNATS, Proxies} {
		odds := 2
		if f == Regions || f == ExternalNATS {
			odds = 3
		}
		isPossible := f != Proxies || cfg.Nodes > 1
		if random.IntN(odds) == 0 && isPossible {
			c.Features = append(c.Features, f)
		}
	}
	cfg.drawStoredSettings()
	cfg.drawCoreNodes()
	cfg.drawOutbox()
	cfg.drawRawPaths()
	cfg.drawCentrifugoLogin()
	cfg.drawNATSTLS()
	cfg.drawSteps(steps)
	return cfg
}

// drawSteps deals the steps from shuffled decks, so that a run repeats few actions before it has performed them all.
func (c Config) drawSteps(count int) {
	random := rand.New(rand.NewPCG(c.Combination.Seed, 2))
	var deck []Cause
	for range count {
		if len(deck) == 0 {
			deck = c.shuffleActions(random)
		}
		s := Step{Action: deck[0], Node: random.IntN(60), Length: time.Duration(2+random.IntN(7)) * time.Second}
		if among := c.overlaps(s.Action); len(among) > 0 && random.IntN(3) > 0 {
			s.During = among[random.IntN(len(among))]
		}
		if among := c.targets(); len(among) > 0 && slices.Contains(targetedFaults, s.Action) {
			s.Target = among[random.IntN(len(among))]
		}
		if s.Target == Worker {
			s.Length = max(s.Length, workerFaultTime)
		}
		deck, c.Combination.Steps = deck[1:], append(c.Combination.Steps, s)
	}
}

// shuffleActions returns a deck of the actions that the features allow. With embedded NATS, the position of
// LoseQuorum has its own random numbers, so that it does not affect the order of the other actions of a seed.
func (c Config) shuffleActions(random *rand.Rand) []Cause {
	stopsNATS := c.allows(LoseQuorum) && !c.has(ExternalNATS)
	deck := slices.DeleteFunc(slices.Clone(drawnActions), func(a Cause) bool {
		return !c.allows(a) || a == LoseQuorum && stopsNATS
	})
	random.Shuffle(len(deck), func(i, j int) { deck[i], deck[j] = deck[j], deck[i] })
	if !stopsNATS {
		return deck
	}
	position := rand.New(rand.NewPCG(c.Combination.Seed, 20)).IntN(len(deck) + 1)
	return slices.Insert(deck, position, LoseQuorum)
}

// overlaps returns the operations that can run during a fault with the run's features.
func (c Config) overlaps(fault Cause) []Cause {
	if fault == Crash && c.Nodes == 1 {
		return nil // no node is left to perform them
	}
	if fault == LoseQuorum && !c.has(ExternalNATS) {
		return nil // they need publications, which fail without a majority of the core nodes
	}
	return slices.DeleteFunc(slices.Clone(operationsDuring[fault]), func(a Cause) bool {
		needsReload := a == RotateKeys && !c.has(StoredSettings)
		return !c.allows(a) || needsReload // a node that is down cannot reload
	})
}

// drawCoreNodes decides whether the cluster has client nodes. It has its own random numbers, so that it does
// not affect the other choices of a seed.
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

// drawStoredSettings decides whether the settings are stored, and adds the step that stores them.
func (c Config) drawStoredSettings() {
	if rand.New(rand.NewPCG(c.Combination.Seed, 1)).IntN(2) == 1 {
		c.Combination.Features = append(c.Combination.Features, StoredSettings)
		c.Combination.Steps = append(c.Combination.Steps, Step{Action: StoreSettings})
	}
}

// drawnActions is the deck from which a seed draws. A crash and a pause appear twice, because their effects
// depend most on their targets.
var drawnActions = []Cause{
	Upgrade, Restart, Join, ChangeClass, ChangePermission, RotateSecret, RevokeKey, Block, Subscribe, Meet, Takeover,
	AddHistory, AddState, RotateKeys, RollBack,
	Absence, Pause, Pause, Crash, Crash, FullDisk, CutLink, Isolate, CutRegion, CrashNATS, LoseQuorum,
}

// operationsDuring lists the operations that can run during each fault.
var operationsDuring = map[Cause][]Cause{
	Absence:    {Restart, Upgrade, Crash},
	Pause:      {Subscribe},
	Crash:      {Subscribe, Block, RotateSecret, RevokeKey, AddHistory, AddState, RotateKeys, RollBack},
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
	case RotateKeys: // with a reload, unless the settings are stored
		return c.has(StoredSettings) || c.allows(ChangePermission)
	case AddHistory, AddState, RollBack:
		return c.has(StoredSettings)
	case Join, LoseQuorum:
		return c.Nodes > 1
	case RotateSecret, RevokeKey:
		return c.has(Tenants)
	case CutLink, Isolate:
		return c.has(Proxies)
	case CutRegion:
		return c.has(Regions)
	case CrashNATS:
		return c.has(ExternalNATS)
	}
	return true
}

// Describe returns the nodes, the features and the steps of a configuration that Combine has returned.
func (c Config) Describe() string {
	var steps []string
	for _, s := range c.Combination.Steps {
		steps = append(steps, s.String())
	}
	return fmt.Sprintf("seed %d: nodes %d, features %v, steps [%s]",
		c.Combination.Seed, c.InitialNodes(), c.Combination.Features, strings.Join(steps, ", "))
}
