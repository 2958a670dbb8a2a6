package client

import (
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"hawser/edge/client/machine"
	"hawser/proto/cause"
)

const (
	// A group must be unavailable for failoverGrace, plus a random part of failoverJitter,
	// before the client leaves it. A node that restarts is usually back by then.
	failoverGrace  = 5 * time.Second
	failoverJitter = time.Second
	// failoverTimeout replaces a longer ConnectTimeout until every group has failed once, so
	// that a region that drops all packets does not delay the failover.
	failoverTimeout = failoverGrace + failoverJitter
	// maxFailbackDoublings limits how many times the interval between health checks doubles.
	maxFailbackDoublings = 4
	// The interval returns to FailbackAfter if there has been no failback for failbackMemory
	// times FailbackAfter. The value exceeds 48, the longest wait for two checks in that unit.
	failbackMemory = 60
)

// groups chooses the priority group that the client dials. It does not perform any I/O.
// Client.mu guards it. The JavaScript and Python SDKs implement the same rules.
type groups struct {
	routes   []*route // one for each group, in order of priority; never changes
	current  int      // the group that the client dials
	active   int      // the group of the current or most recent connection
	reported int      // the last group passed to OnGroup

	// These fields describe the current outage. A connection resets them.
	leaveAt   time.Time // when the current group's grace period ends; zero before its first attempt
	untried   []target  // URLs of the current group that have not failed yet
	failed    bool      // the last attempt found the current group unavailable
	left      []int     // groups that the client has left in this pass over the groups
	exhausted bool      // every group has failed at least once
	switched  bool      // the next attempt is the first in its group, so it ignores the last redirect

	failbacks    int // number of recent attempts to return to a preferred group
	lastFailback time.Time
}

// newGroups returns the groups of cfg, which must have been validated.
func newGroups(cfg Config) groups {
	first := newRoute(parseTargets(cfg))
	g := groups{routes: []*route{&first}}
	for _, urls := range cfg.FailoverURLs {
		next := newRoute(parseTargets(Config{URL: urls[0], MoreURLs: urls[1:]}))
		g.routes = append(g.routes, &next)
	}
	return g
}

// route returns the route of the current group.
func (g *groups) route() *route { return g.routes[g.current] }

// routeOf returns the route that the URLs of r belong to.
func (g *groups) routeOf(r *round) *route {
	if r.failback {
		return g.routes[r.group]
	}
	return g.route()
}

// reset makes the client dial the given group and forgets the outage.
func (g *groups) reset(group int) {
	g.current, g.leaveAt, g.failed, g.left, g.exhausted = group, time.Time{}, false, nil, false
}

// beginAttempt starts the grace period if this is the first attempt in the current group. It
// reports whether a redirect from the previous attempt is still valid.
func (g *groups) beginAttempt(now time.Time, random *rand.Rand) (sameGroup bool) {
	if len(g.routes) > 1 && g.leaveAt.IsZero() {
		g.leaveAt = now.Add(failoverGrace + time.Duration(random.Int64N(int64(failoverJitter))))
		g.untried = slices.Clone(g.route().order)
	}
	sameGroup, g.switched = !g.switched, false
	return sameGroup
}

// connectTimeout returns the time limit for one URL.
func (g *groups) connectTimeout(configured time.Duration) time.Duration {
	if g.leaveAt.IsZero() || g.exhausted {
		return configured
	}
	return min(configured, failoverTimeout)
}

// recordFailure records a failed attempt to reconnect. A rejection of the client or its
// tenant shows that the group is available, so it restarts the grace period.
func (g *groups) recordFailure(r *round, err *DisconnectError) {
	if len(g.routes) == 1 {
		return
	}
	var refusal *HandshakeError
	byProxy := errors.As(err, &refusal) && refusal.Reason == ""
	if err.Advice != cause.Retry || !byProxy && err.Code >= cause.TokenExpired && err.Code <= cause.TenantLimit {
		g.reset(g.current)
		return
	}
	g.failed = true
	g.untried = slices.DeleteFunc(g.untried, func(t target) bool { return !slices.Contains(r.queue, t) })
}

// planRetry returns the delay before the next attempt, and changes the current group if it is
// time to fail over. The usual delay is floor, which the server requested, plus backoff.
func (g *groups) planRetry(now time.Time, floor, backoff time.Duration) time.Duration {
	failed := g.failed
	g.failed = false
	if !failed {
		return floor + backoff
	}
	if floor <= machine.BackoffMost { // a longer Retry-After announces an outage
		if len(g.untried) > 0 {
			return floor + backoff
		}
		// The grace period applies to the first group that fails in an outage, and to a busy
		// group that has told the client when to retry.
		if rest := g.leaveAt.Sub(now); rest > 0 && (floor > 0 || len(g.left) == 0 && !g.exhausted) {
			return max(floor, min(floor+backoff, rest))
		}
	}
	g.route().round = nil
	g.left, g.leaveAt, g.switched = append(g.left, g.current), time.Time{}, true
	for g.current = range g.routes {
		if !slices.Contains(g.left, g.current) {
			return 0
		}
	}
	// Every group has failed, so the client is probably offline. Back off, then retry from the first group.
	g.current, g.left, g.exhausted = 0, nil, true
	return min(floor, machine.BackoffMost) + backoff
}

// checkInterval returns a random delay before the next check of the preferred groups. Its
// mean doubles with each recent failback, so that an unstable region does not make the client
// flap.
func (g *groups) checkInterval(now time.Time, base time.Duration, random *rand.Rand) time.Duration {
	if now.Sub(g.lastFailback) > failbackMemory*base {
		g.failbacks = 0
	}
	mean := base << min(g.failbacks, maxFailbackDoublings)
	return mean/2 + time.Duration(random.Int64N(int64(mean)))
}

// recordFailback records that the client tries to return to the given group, starting with t.
func (g *groups) recordFailback(now time.Time, group int, t target) {
	g.failbacks, g.lastFailback = g.failbacks+1, now
	g.routes[group].order = prepend(g.routes[group].order, t)
}

// planFailback returns the URLs to try when returning to the given group.
func (g *groups) planFailback(group int) *round {
	return &round{queue: slices.Clone(g.routes[group].order), move: true, failback: true, group: group}
}

// followRedirect makes a failback try the URL that the preferred group has redirected it to. A
// failback follows at most one redirect.
func (g *groups) followRedirect(r *round, url string) {
	if t, err := g.routeOf(r).order[0].withEndpoint(url); err == nil && !r.redirected {
		r.queue, r.redirected = prepend(r.queue, t), true
	}
}
