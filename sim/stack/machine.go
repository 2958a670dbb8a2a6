package stack

import (
	"math/rand/v2"
	"path/filepath"

	"hawser/edge/node"
	"hawser/edge/node/config"
	"hawser/sim/driver"
	"hawser/sim/stack/machine"
	"hawser/sim/stack/network"
)

// nodeMachine is a machine together with the configuration of its node. It implements driver.Machine, and
// driver.Node serializes the calls.
type nodeMachine struct {
	machine.Machine

	// Immutable after the first Start.
	w      *world
	config *config.Config // node configuration, except for the data directory
	loss   *messageLoss
}

// lossRandStream selects the sequence of random numbers that decides which messages are
// lost. The sequences for simulated clients are defined in package clients.
const lossRandStream uint64 = 101 << 32

// newMachine creates a machine with the given host name.
func (w *world) newMachine(host string, number int, cfg *config.Config) *nodeMachine {
	loss := &messageLoss{
		rng:    rand.New(rand.NewPCG(w.seed, lossRandStream+uint64(number-1))),
		broker: w.brokers[w.scenario.RegionOf(host)].address(),
		on:     w.scenario.Random != nil,
	}
	for _, s := range w.scenario.Steps {
		loss.on = loss.on || s.Verb == "nats-loss"
	}
	m := &nodeMachine{w: w, config: cfg, loss: loss}
	m.Host, m.Disk = w.net.Host(host), filepath.Join(w.dir, host)
	m.Adapt = func(h *node.Host, sockets *network.Process) {
		h.Dial, h.Links = loss.wrapDial(sockets.DialContext), leafSockets{sockets}
	}
	return m
}

// Start implements driver.Machine.
func (m *nodeMachine) Start() (driver.Process, error) {
	p, err := m.Machine.Start(*m.config, m.w.logOf(m.config.Node.ID))
	if err != nil {
		return nil, err
	}
	return p, nil
}

// Twin implements driver.Tier.
func (w *world) Twin(n *driver.Node) (driver.Process, error) {
	m := n.Machine.(*nodeMachine)
	twin := w.newMachine(n.ID+"-twin", len(w.driver.All())+1, m.config)
	if err := m.CopyDisk(&twin.Machine); err != nil {
		return nil, err
	}
	return twin.Start()
}

// endProcess stops a node at the end of a simulation.
func endProcess(p driver.Process) error { return p.(*machine.Process).End() }
