package health

import (
	"cmp"
	"slices"
	"time"
)

// Limits on how much weight health scoring may remove from the ring. They ensure that load
// shifts gradually, so that there is time to see whether the other nodes can handle the
// extra load. The values are estimates and are not based on measurements.
const (
	budgetWindow = time.Minute
	budgetShare  = 0.20 // fraction of the total effective weight that may be removed per budgetWindow
	shedShare    = 3    // at most 1/shedShare of the nodes (but at least one node) may have a reduced weight
)

// Candidate describes a node's current health in the ring and its target health.
type Candidate struct {
	Node        string
	Incarnation uint64
	Weight      uint32
	Current     uint32 // current health in the ring, in permille
	Target      uint32
	Score       float64
	Reason      string
	Idle        bool // the node has stopped serving, so removing its weight shifts no further load
}

// effectiveWeight returns the node's effective weight at the given health.
func (c Candidate) effectiveWeight(health uint32) uint64 { return uint64(c.Weight) * uint64(health) }

// Change assigns a new health value to a node.
type Change struct {
	Candidate
	Health uint32
}

// Budget limits how fast health scoring removes weight from the ring. Restoring weight is
// not rate limited.
type Budget struct {
	spent []reduction // weight reductions within the last budgetWindow
}

type reduction struct {
	at     time.Time
	amount uint64
}

// Plan selects the health changes to apply now. It selects all increases and then adds
// reductions, starting with the node that has the worst score. Two limits apply to
// reductions: how fast weight is removed, and how many nodes have a reduced weight. They do not
// apply to idle nodes. Plan never reduces the weight of the last node that has any weight. The candidates may be in
// any order.
func (b *Budget) Plan(now time.Time, candidates []Candidate) []Change {
	b.spent = slices.DeleteFunc(b.spent, func(s reduction) bool { return now.Sub(s.at) > budgetWindow })
	sorted := slices.SortedFunc(slices.Values(candidates), func(x, y Candidate) int {
		return cmp.Or(cmp.Compare(x.Score, y.Score), cmp.Compare(x.Node, y.Node))
	})
	var changes []Change
	lowered := 0
	for _, c := range sorted {
		if c.Target > c.Current {
			changes = append(changes, Change{c, c.Target})
		}
		if c.Current < Full {
			lowered++
		}
	}
	p := b.newAllowance(sorted)
	for _, c := range sorted {
		if c.Target >= c.Current || !c.Idle && c.Current == Full && lowered >= b.maxReduced(len(sorted)) {
			continue
		}
		health := p.reduceHealth(c)
		if health == c.Current {
			continue
		}
		if c.Current == Full {
			lowered++
		}
		changes = append(changes, Change{c, health})
		b.spent = append(b.spent, reduction{now, c.effectiveWeight(c.Current) - c.effectiveWeight(health)})
	}
	return changes
}

// Refund cancels the weight reductions that Plan charged to the budget at the given time.
// Call Refund if the planned changes were not applied.
func (b *Budget) Refund(at time.Time) {
	b.spent = slices.DeleteFunc(b.spent, func(s reduction) bool { return s.at.Equal(at) })
}

// maxReduced returns how many of n nodes may be below full health at the same time. It
// returns 0 for a single node, because reducing that node's weight would have no effect.
func (b *Budget) maxReduced(n int) int {
	if n < 2 {
		return 0
	}
	return max(n/shedShare, 1)
}

// allowance tracks how much weight may still be removed during one call to Plan.
type allowance struct {
	limit, spent uint64 // weight that may be removed, and has been removed, in the current budgetWindow
	total        uint64 // total effective weight of all nodes after the reductions planned so far
}

func (b *Budget) newAllowance(all []Candidate) allowance {
	var p allowance
	for _, c := range all {
		p.total += c.effectiveWeight(c.Current)
	}
	for _, s := range b.spent {
		p.spent += s.amount
	}
	p.limit = uint64(budgetShare * float64(p.total+p.spent))
	return p
}

// reduceHealth returns the lowest health that the budget allows for c. It charges the
// reduction to the budget.
func (p *allowance) reduceHealth(c Candidate) (health uint32) {
	health = c.Current
	if c.effectiveWeight(c.Current) == p.total {
		return health // no other node could accept the sessions
	}
	for health > c.Target {
		next := health - min(stepSize, health-c.Target)
		step := c.effectiveWeight(health) - c.effectiveWeight(next)
		// The first weight reduction in each budgetWindow is always allowed. In a small
		// cluster, lowering one node by a single level would already exceed the budget.
		if !c.Idle && p.spent > 0 && p.spent+step > p.limit {
			break
		}
		health = next
		p.spent += step
		p.total -= step
	}
	return health
}
