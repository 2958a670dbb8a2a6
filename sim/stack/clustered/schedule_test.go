//go:build slow

package clustered

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"hawser/sim/stack/network"
)

// coreSize is the number of core nodes with which a cluster starts.
const coreSize = 3

// action is what a step does.
type action string

const (
	crash      action = "crash"       // the process is killed, and its peers receive resets
	powerOff   action = "power-off"   // the machine stops without a word, and loses its unsynced writes
	blackout   action = "blackout"    // like powerOff, for all nodes or for a majority of the core nodes
	freeze     action = "freeze"      // the process neither reads nor sends
	cutLink    action = "cut-link"    // two nodes cannot reach each other
	isolate    action = "isolate"     // a node cannot reach any other node
	slowLinks  action = "slow-links"  // the links between a node and all others are impaired
	stallDisk  action = "stall-disk"  // the node's writes wait until the fault ends
	changeCore action = "change-core" // another node takes the place of a core node
)

// actions are chosen at random. Each seed has one more step, which is a blackout, slow links or a stalled disk.
var actions = []action{crash, powerOff, freeze, cutLink, isolate, changeCore}

// An impairment is what makes a link slow.
type impairment struct {
	name string
	link network.Link
}

var impairments = []impairment{
	{"a delay of 150 ms", network.Link{Latency: 150 * time.Millisecond, Jitter: 50 * time.Millisecond}},
	{"200 kbit/s", network.Link{Bandwidth: 25_000}},
	{"15% packet loss", network.Link{Loss: 0.15}},
}

// lengths are the durations of faults. They lie on both sides of the timeouts for heartbeats, elections and notices.
var lengths = []time.Duration{500 * time.Millisecond, 2 * time.Second, 4 * time.Second, 8 * time.Second, longFault}

// longFault is the length from which the cluster must work again before the fault ends.
const longFault = 20 * time.Second

// step is one entry of a schedule. Nodes are identified by their index.
type step struct {
	action action
	delay  time.Duration // before the step, so that it falls between the ticks of the nodes' timers
	length time.Duration // 0 for changeCore
	node   int           // for changeCore, the node that loses the role
	other  int           // the other end of the link, or the node that gains the role
	cores  []int         // the core nodes after the step
	// unpowered lists the nodes that lose power, starting with the node that loses the most.
	unpowered  []int
	impairment impairment // for slowLinks
}

// schedule describes one run.
type schedule struct {
	seed    uint64
	nodes   int
	latency time.Duration // one-way delay between any two hosts
	steps   []step
	// withoutSDK lists the nodes that are the home of only Pusher and Centrifugo clients.
	withoutSDK []int
}

// newSchedule returns the schedule of a seed.
func newSchedule(seed uint64) schedule {
	const steps = 3
	rng := rand.New(rand.NewPCG(seed, 0))
	s := schedule{
		seed:    seed,
		nodes:   coreSize + 1 + rng.IntN(2),
		latency: pick(rng, []time.Duration{100 * time.Microsecond, 2 * time.Millisecond, 10 * time.Millisecond}),
	}
	cores := []int{0, 1, 2}
	for range steps {
		order := rng.Perm(s.nodes)
		next := step{
			action: pick(rng, actions),
			delay:  time.Duration(rng.IntN(1000)) * time.Millisecond,
			length: pick(rng, lengths),
			node:   order[0],
			other:  order[1],
		}
		if next.action == changeCore {
			next.length, next.node = 0, pick(rng, cores)
			next.other = order[slices.IndexFunc(order, func(n int) bool { return !slices.Contains(cores, n) })]
			cores = slices.Clone(cores)
			cores[slices.Index(cores, next.node)] = next.other
		}
		if next.action == powerOff {
			next.unpowered = []int{next.node}
		}
		next.cores = cores
		s.steps = append(s.steps, next)
	}
	if seed%3 == 0 {
		s.addBlackout(rng)
	}
	if seed%3 == 1 {
		s.addSlowLinks(rng)
	}
	if seed%2 == 1 {
		s.withoutSDK = slices.Sorted(slices.Values(rng.Perm(s.nodes)[1:]))
	}
	if seed%3 == 2 {
		s.addStalledDisk(rng)
	}
	return s
}

// addStalledDisk inserts a stalled disk after a random step. Most of them concern a core node.
func (s *schedule) addStalledDisk(rng *rand.Rand) {
	after := rng.IntN(len(s.steps))
	cores := s.steps[after].cores
	s.steps = slices.Insert(s.steps, after+1, step{
		action: stallDisk,
		delay:  time.Duration(rng.IntN(1000)) * time.Millisecond,
		length: pick(rng, []time.Duration{2 * time.Second, 4 * time.Second, 8 * time.Second, longFault, longFault}),
		node:   pick(rng, []int{pick(rng, cores), rng.IntN(s.nodes)}),
		cores:  cores,
	})
}

// addSlowLinks inserts a period of slow links after a random step.
func (s *schedule) addSlowLinks(rng *rand.Rand) {
	after := rng.IntN(len(s.steps))
	s.steps = slices.Insert(s.steps, after+1, step{
		action:     slowLinks,
		length:     pick(rng, []time.Duration{8 * time.Second, longFault}),
		node:       rng.IntN(s.nodes),
		cores:      s.steps[after].cores,
		impairment: pick(rng, impairments),
	})
}

// link returns the conditions of a healthy link.
func (s schedule) link() network.Link { return network.Link{Latency: s.latency, Jitter: s.latency / 2} }

func (s schedule) layout() layout {
	return layout{seed: s.seed, nodes: s.nodes, link: s.link(), rules: fmt.Sprintf(feedRules, retention)}
}

// addBlackout inserts a blackout after a random step. It affects all nodes if the seed is odd.
func (s *schedule) addBlackout(rng *rand.Rand) {
	after := rng.IntN(len(s.steps))
	next := step{action: blackout, length: pick(rng, lengths), cores: s.steps[after].cores, unpowered: rng.Perm(s.nodes)}
	if s.seed%2 == 0 {
		next.unpowered = slices.DeleteFunc(next.unpowered, func(n int) bool { return !next.isCore(n) })[:coreSize/2+1]
	}
	next.node = next.unpowered[0]
	s.steps = slices.Insert(s.steps, after+1, next)
}

func (s schedule) longestFreeze() (longest time.Duration) {
	for _, next := range s.steps {
		if next.action == freeze {
			longest = max(longest, next.length)
		}
	}
	return longest
}

func pick[T any](rng *rand.Rand, from []T) T { return from[rng.IntN(len(from))] }

func nodeID(index int) string { return fmt.Sprint("n", index+1) }

func (s step) isCore(node int) bool { return slices.Contains(s.cores, node) }

// isNodeFailure reports whether the step must cost only the clients of its own node.
func (s step) isNodeFailure() bool {
	return s.action == crash || s.action == powerOff || s.action == freeze
}

// mayStopServing reports whether the step can keep a node from serving for so long that it loses its clients.
func (s step) mayStopServing(node int) bool {
	switch s.action {
	case changeCore:
		return false
	case blackout:
		return true
	case cutLink: // a client node changes its core node instead
		return s.isCore(s.node) && s.isCore(s.other) && (node == s.node || node == s.other)
	}
	return node == s.node
}

func (s step) role(node int) string {
	if s.isCore(node) {
		return "core"
	}
	return "non-core"
}

func (s step) String() string {
	switch s.action {
	case changeCore:
		return fmt.Sprintf("%s from %s to %s", s.action, nodeID(s.node), nodeID(s.other))
	case blackout:
		return fmt.Sprintf("%s of %v for %v", s.action, nodeIDs(s.unpowered), s.length)
	case slowLinks:
		return fmt.Sprintf("%s of %s (%s) with %s for %v",
			s.action, nodeID(s.node), s.role(s.node), s.impairment.name, s.length)
	case cutLink:
		return fmt.Sprintf("%s %s (%s) and %s (%s) for %v",
			s.action, nodeID(s.node), s.role(s.node), nodeID(s.other), s.role(s.other), s.length)
	}
	return fmt.Sprintf("%s %s (%s) for %v", s.action, nodeID(s.node), s.role(s.node), s.length)
}

func (s schedule) label() string { return fmt.Sprint(s.seed, "-service") }

func (s schedule) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "seed %d: %d nodes, of which n1 to n%d are core nodes, with a link delay of %v",
		s.seed, s.nodes, coreSize, s.latency)
	if len(s.withoutSDK) > 0 {
		fmt.Fprintf(&b, "; %v have no SDK clients", nodeIDs(s.withoutSDK))
	}
	for i, next := range s.steps {
		fmt.Fprintf(&b, "\n  %d. %v", i+1, next)
	}
	return b.String()
}

// The default seeds must apply each fault to a core node and to another node, both briefly and for long.
func TestDefaultSeedsCoverAllFaults(t *testing.T) {
	type kind struct {
		action         action
		isCore, isLong bool
	}
	covered := map[kind]bool{}
	for seed := range uint64(defaultSchedules) {
		for _, s := range newSchedule(defaultSeed + seed).steps {
			covered[kind{s.action, s.isCore(s.node), s.length >= 8*time.Second}] = true
		}
	}
	for _, k := range []kind{{slowLinks, false, true}, {slowLinks, true, true}, {stallDisk, true, false}, {stallDisk, true, true}} {
		if !covered[k] {
			t.Errorf("no default seed has the step %+v", k)
		}
	}
	for _, a := range actions {
		wanted := []kind{{a, false, false}, {a, false, true}, {a, true, false}, {a, true, true}}
		if a == changeCore {
			wanted = wanted[:1]
		}
		for _, k := range wanted {
			if !covered[k] {
				t.Errorf("no default seed has the step %+v", k)
			}
		}
	}
}
