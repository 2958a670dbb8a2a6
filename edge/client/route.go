package client

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"hawser/proto/cause"
)

const (
	// stagger is how long the client waits for a handshake before it dials the next URL in
	// parallel.
	stagger = time.Second
	// answerTimeout limits the wait for the response to the connect command while other
	// URLs remain to be tried. It exceeds the round-trip time of any network that can
	// complete a TLS handshake within ConnectTimeout.
	answerTimeout = 3 * time.Second
	// maxDoublings limits how many times the client doubles the stagger delay and
	// answerTimeout.
	// Without the doubling, a slow node would always lose to a fast node that rejects the client.
	maxDoublings = 2
	// spareHandshakes is the number of extra handshakes to try after a timeout if only one
	// URL is configured. A load balancer may still be sending connections to the
	// unresponsive node.
	spareHandshakes = 2
)

// route chooses which URL to try next. It does not perform any I/O. Client.mu guards the
// route and every round (a pass over the URLs) that it creates. The JavaScript and Python
// SDKs implement the same rules.
type route struct {
	order     []target          // configured URLs, in order of preference
	nodes     map[target]string // the node most recently reached through each configured URL
	round     *round            // the current pass over the URLs during a reconnect, or nil
	doublings int               // number of attempts that gave up on a slow URL; reset when the client connects
	silent    bool              // the last connection timed out, and reconnecting has not started yet
	stuck     bool              // an attempt to move away from the current connection failed on every URL
}

// round is one pass over the URLs during a reconnect or a move to another node. It consists
// of one or more connection attempts.
type round struct {
	queue   []target // URLs not yet dialed
	pending []target // URLs that the current attempt is still waiting for
	spares  int      // number of extra handshakes allowed if there is only one URL
	move    bool
	from    string // the node that the client is moving away from
	upgrade bool   // the move replaces an HTTP stream with a WebSocket

	failback   bool // the move leads back to a preferred group
	group      int  // the group that a failback leads to
	redirected bool // the failback has followed a redirect
}

func newRoute(urls []target) route {
	return route{order: urls, nodes: make(map[target]string)}
}

// reconnectRound returns the URLs to try in the next connection attempt. The parameter
// "named", if not nil, is a URL provided by the server and is tried first.
func (rt *route) reconnectRound(named *target) *round {
	if rt.round == nil {
		rt.round = &round{queue: slices.Clone(rt.order)}
		if rt.silent && len(rt.order) == 1 {
			rt.round.spares = spareHandshakes
		}
		rt.silent = false
	}
	if named != nil {
		rt.round.queue = prepend(rt.round.queue, *named)
	}
	return rt.round
}

// departure describes the connection that the client is moving away from.
type departure struct {
	url      target
	node     string
	degraded bool
}

// planMove returns the URLs to try when moving to the given node, whose name may be empty.
// The parameter "named", if not nil, is the URL to try first. Equally preferred URLs are
// shuffled so that a node's clients spread across the other nodes.
func (rt *route) planMove(from departure, named *target, node string, random *rand.Rand) *round {
	queue := remove(slices.Clone(rt.order), from.url)
	random.Shuffle(len(queue), func(i, j int) { queue[i], queue[j] = queue[j], queue[i] })
	rank := func(t target) int {
		host := t.url.Hostname()
		label, _, _ := strings.Cut(host, ".")
		switch known := rt.nodes[t]; {
		case node != "" && (known == node || strings.EqualFold(host, node) || strings.EqualFold(label, node)):
			return 0
		case known == "":
			return 1
		case known != from.node:
			return 2
		}
		return 3
	}
	slices.SortStableFunc(queue, func(a, b target) int { return cmp.Compare(rank(a), rank(b)) })
	switch {
	case named != nil:
		queue = prepend(queue, *named)
	case len(queue) == 0, rt.stuck && !from.degraded: // the current URL may be a load balancer
		queue = append(queue, from.url)
	}
	return &round{queue: queue, move: true, from: from.node}
}

// fallbackRound returns the URLs to try with HTTP streaming, starting with t. For a
// reconnect, the result also includes the other URLs, so that an unresponsive t does not
// cause a second long wait.
func (rt *route) fallbackRound(r *round, t target) *round {
	if r.move {
		return &round{queue: []target{t}, failback: r.failback, group: r.group}
	}
	return &round{queue: prepend(slices.Clone(rt.order), t)}
}

// nextURL returns the next URL to dial, or false if there is none.
func (r *round) nextURL() (target, bool) {
	var t target
	switch {
	case len(r.queue) > 0:
		t, r.queue = r.queue[0], r.queue[1:]
	case r.spares > 0 && len(r.pending) > 0:
		t = r.pending[len(r.pending)-1]
		r.spares--
	default:
		return t, false
	}
	r.pending = append(r.pending, t)
	return t, true
}

// recordFailure records that t failed and gives it the lowest preference. A URL that
// redirected the client is known to work, so its preference does not change.
func (rt *route) recordFailure(r *round, t target, err *DisconnectError) {
	if i := slices.Index(r.pending, t); i >= 0 {
		r.pending = slices.Delete(r.pending, i, i+1)
	}
	if err.URL == "" {
		rt.demote(t)
	}
}

// endAttempt records a failed attempt and reports whether the remaining URLs should be
// tried. If the server asks a reconnecting client to wait, the remaining URLs are skipped.
// The client then backs off fully and does not add load to a busy cluster.
func (rt *route) endAttempt(r *round, err *DisconnectError) bool {
	if len(r.pending) > 0 { // a slow URL may be the only one that works
		rt.doublings = min(rt.doublings+1, maxDoublings)
	}
	rt.demotePending(r)
	more := len(r.queue) > 0 && err.Advice == cause.Retry
	if r.move {
		rt.stuck = rt.stuck || !more
		return more
	}
	if more = more && err.RetryAfter == 0 && err.URL == ""; !more {
		rt.round = nil
	}
	return more
}

// recordConnection records that the client connected to the given node through t.
func (rt *route) recordConnection(r *round, t target, node string) {
	rt.demotePending(r)
	rt.round, rt.doublings, rt.stuck = nil, 0, false
	if slices.Contains(rt.order, t) {
		rt.order, rt.nodes[t] = prepend(rt.order, t), node
	}
}

// recordSilence records that the connection to the given node through t timed out. All URLs
// of that node are given the lowest preference.
func (rt *route) recordSilence(t target, node string) {
	rt.silent = true
	for _, other := range slices.Clone(rt.order) {
		if node != "" && rt.nodes[other] == node {
			rt.demote(other)
		}
	}
	rt.demote(t)
}

// recordResponse undoes recordSilence after the connection has responded after all.
func (rt *route) recordResponse(t target, node string) {
	rt.silent = false
	rt.recordConnection(new(round), t, node)
}

// demotePending moves the URLs whose handshakes were abandoned to the end of the preference
// list. The URL that was pending the longest goes last.
func (rt *route) demotePending(r *round) {
	for _, t := range slices.Backward(r.pending) {
		rt.demote(t)
	}
	r.pending = nil
}

func (rt *route) demote(t target) {
	if slices.Contains(rt.order, t) {
		rt.order = append(remove(rt.order, t), t)
	}
}

func remove(list []target, t target) []target {
	return slices.DeleteFunc(list, func(other target) bool { return other == t })
}

func prepend(list []target, t target) []target { return slices.Insert(remove(list, t), 0, t) }
