package health

import (
	"maps"
	"math"
	"slices"
	"time"

	"hawser/proto/support/backoff"
)

const (
	// slowContrast is how many times longer the round trips to a slow node take than those between the other nodes.
	// Once it stands aside, lastingContrast is enough, so that noise on busy machines does not end the case.
	slowContrast, lastingContrast = 5, 2
	// reportLife is how long a LagReport shows that its sender is healthy.
	reportLife = 3 * time.Second
	// slowForget is how long no node must stand aside before probation starts from its first value again.
	slowForget = 30 * time.Minute
)

// probation is how long a node keeps standing aside after it was last slow. A link may be fast only because the work
// has gone, and the work may be what slows down any node that has it. Each case therefore doubles the time, whichever
// node it concerns.
var probation = backoff.Policy{First: 30 * time.Second, Max: 16 * time.Minute}

// A SlowCore names the core node that should leave its work to the others. The zero value names none.
type SlowCore struct {
	Node string `json:"node"`
	// Delay is the recurring round-trip time to the node. It is 0 during the probation that follows.
	Delay time.Duration `json:"delay,omitempty"`
	// IsStalling is true if the node's process explains the delay. Otherwise, its network does.
	IsStalling bool `json:"stalling,omitempty"`
	// IsSilent is true if the node has just stopped responding to all others. It may have failed, or its link may be
	// so congested that no response has shown the delay yet. Its client nodes cannot tell, because some data still arrives.
	IsSilent bool `json:"silent,omitempty"`
}

// A SlowJudge finds the one core node that is slow while all others are healthy. Every core node runs one, because the
// slow node may be the leader. The zero value is ready to use.
type SlowJudge struct {
	reports map[string]datedReport // by node

	node      string // the node that stands aside, or that did so last
	until     time.Time
	probation time.Duration
}

type datedReport struct {
	LagReport
	at time.Time
}

// RecordReport records the latest report of a core node, which may be this one.
func (j *SlowJudge) RecordReport(now time.Time, node string, r LagReport) {
	if j.reports == nil {
		j.reports = make(map[string]datedReport)
	}
	j.reports[node] = datedReport{r, now}
}

// Step returns the verdict about the given core nodes, which must include those that are down. No case begins during a
// shared overload, because the moves of the client nodes would add to it, and would only make the next core node slow.
func (j *SlowJudge) Step(now time.Time, cores []string, isOverloadShared bool) SlowCore {
	maps.DeleteFunc(j.reports, func(node string, _ datedReport) bool { return !slices.Contains(cores, node) })
	if now.Before(j.until) {
		return j.review(now, cores)
	}
	for _, node := range cores {
		c, isComparable := j.compare(now, node, cores)
		switch {
		case !isComparable:
			continue
		case c.isSilent && (isOverloadShared || !c.isSlow(c.least)):
			return SlowCore{Node: node, IsSilent: true}
		case isOverloadShared || !c.isSlow(c.least):
			continue
		}
		if now.Sub(j.until) > slowForget {
			j.probation = 0
		}
		j.node, j.probation = node, probation.Next(j.probation)
		return j.review(now, cores)
	}
	return SlowCore{}
}

// IsStalling reports whether a core node's process keeps stalling, and far more than this node's. Unlike a verdict of
// Step, the result does not require that the other core nodes are healthy.
func (j *SlowJudge) IsStalling(node, self string) bool {
	return j.reports[node].Stall >= max(lagFloor, slowContrast*j.reports[self].Stall)
}

// review returns the verdict about the node that stands aside. It takes all other nodes to begin a case, but
// only one to prolong it.
func (j *SlowJudge) review(now time.Time, cores []string) SlowCore {
	c, isComparable := j.compare(now, j.node, cores)
	switch {
	case !isComparable:
		return SlowCore{}
	case c.most < max(lagFloor, lastingContrast*c.others):
		return SlowCore{Node: j.node, IsSilent: c.isSilent}
	}
	j.until = now.Add(j.probation)
	return SlowCore{Node: j.node, Delay: c.most, IsStalling: j.reports[j.node].Stall >= c.most/4}
}

// A comparison relates the round trips to one node to those between the others.
type comparison struct {
	least, most time.Duration // the range of Lag.Recurring to the node; least ignores the routes that are silent
	isSilent    bool          // all routes to the node are silent, and the others are fast
	others      time.Duration // the longest Lag.Repeated between the others
}

func (c comparison) isSlow(delay time.Duration) bool {
	return delay >= max(lagFloor, slowContrast*c.others)
}

// compare returns false unless the node has responded recently, and at least two other core nodes exist and are all healthy.
func (j *SlowJudge) compare(now time.Time, node string, cores []string) (c comparison, isComparable bool) {
	others := slices.DeleteFunc(slices.Clone(cores), func(id string) bool { return id == node })
	c.least = math.MaxInt64
	isKnown, responds := false, false
	for _, from := range others {
		r := j.reports[from]
		if !r.IsFit || now.Sub(r.at) > reportLife {
			return c, false
		}
		for _, to := range others {
			lag, isHeard := r.Lags[to]
			isPrompt := isHeard && !lag.IsSilent
			if !isPrompt && to != from {
				return c, false
			}
			c.others = max(c.others, lag.Repeated)
		}
		lag, isHeard := r.Lags[node]
		c.most, isKnown = max(c.most, lag.Recurring), isKnown || isHeard
		if isHeard && !lag.IsSilent {
			c.least, responds = min(c.least, lag.Recurring), true
		}
	}
	c.least, c.isSilent = min(c.least, c.most), !responds && c.isSlow(lagSilence)
	return c, isKnown && len(others) >= 2
}
