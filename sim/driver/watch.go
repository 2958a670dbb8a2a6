package driver

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"hawser/cluster/admin/adminclient"
	"hawser/cluster/admin/api"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/ticks"
	"hawser/sim/clients"
	"hawser/sim/event"
)

// healthLoop polls the readiness of each node, records any changes, and updates the load
// balancer's list of ready nodes. It also scrapes metrics periodically.
func (d *Driver) healthLoop() {
	before := make(map[Process]bool) // whether each process was ready at the previous check
	for n := 0; ; n++ {
		nodes := d.All()
		processes, whys := make([]Process, len(nodes)), make([]string, len(nodes))
		var group sync.WaitGroup
		for i, node := range nodes {
			node.mu.Lock()
			paused := node.paused
			if node.up && node.run != nil {
				processes[i] = node.run.process
			}
			node.mu.Unlock()
			switch {
			case processes[i] == nil:
			case paused:
				whys[i] = "no response"
			default:
				group.Go(func() { // a slow node must not delay the others
					whys[i] = processes[i].Ready()
					if n%int(d.cfg.MetricsInterval/d.cfg.ReadyInterval) == 0 {
						_, _ = d.recordMetrics(node) // a failed scrape is retried at the next interval
					}
				})
			}
		}
		group.Wait()
		var ready []*Node
		for i, p := range processes {
			if p == nil {
				continue
			}
			is := whys[i] == ""
			if is {
				ready = append(ready, nodes[i])
			}
			if was, known := before[p]; !known || was != is {
				d.RecordEvent(event.Event{Kind: event.Ready, Node: nodes[i].ID, OK: is, Text: whys[i]})
				before[p] = is
			}
		}
		d.mu.Lock()
		d.ready = ready
		d.mu.Unlock()
		if !ticks.Sleep(d.ctx, d.cfg.ReadyInterval) {
			return
		}
	}
}

// recordMetrics scrapes a node's /metrics, records the results as events, and returns the
// number of open connections.
func (d *Driver) recordMetrics(n *Node) (open int64, err error) {
	ctx, cancel := context.WithTimeout(d.ctx, time.Second)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+n.Admin+"/metrics", nil)
	if err != nil {
		return 0, err
	}
	answer, err := d.web.Do(request)
	if err != nil {
		return 0, err
	}
	defer answer.Body.Close()
	events, open, err := clients.ReadMetrics(answer.Body, n.ID, n.Config)
	for _, e := range events {
		d.RecordEvent(e)
	}
	return open, err
}

// closeGrace is the time allowed for a node to detect that its clients have disconnected.
// The driver waits longer if the node's ping timeout requires it.
const closeGrace = time.Minute

// recordFinalCounts runs after all clients have disconnected. It records each node's
// counters and the number of connections still open on the node. It also audits the session
// journal and records the result.
func (d *Driver) recordFinalCounts() {
	for _, n := range d.All() {
		if n.activeProcess() == nil {
			continue
		}
		noticed := n.Config.Edge.PingInterval + n.Config.Edge.PongTimeout + d.cfg.ReadyInterval
		open, err := int64(1), error(nil)
		for deadline := time.Now().Add(max(closeGrace, noticed)); open > 0 && time.Now().Before(deadline) && ticks.Sleep(d.ctx, d.cfg.ReadyInterval); {
			open, err = d.recordMetrics(n)
		}
		if err == nil {
			d.RecordEvent(event.Event{Kind: event.Left, Node: n.ID, Text: "connections on " + n.ID, N: open})
		}
	}
	for _, region := range d.cfg.Scenario.RegionNames() {
		for _, e := range clients.Audit(d.ctx, d.AdminOf(region), closeGrace) {
			d.RecordEvent(e)
		}
	}
}

// CountReachable returns the number of nodes in other regions that n can reach. It returns 0 if n
// does not respond.
func (d *Driver) CountReachable(ctx context.Context, n *Node) (count int) {
	all, err := d.adminOf([]string{"http://" + n.Admin}, 1).Regions(ctx, adminclient.Consistency("stale"))
	if err != nil {
		return 0
	}
	for _, r := range all.Regions {
		if r.Link != nil {
			count += len(r.Link.Reachable)
		}
	}
	return count
}

// watchProcess starts the goroutines that monitor which version of the placement ring a
// process uses and whether the process is the Raft leader. The goroutines run until the
// process exits.
func (d *Driver) watchProcess(n *Node, p Process) {
	ctx, cancel := context.WithCancel(d.ctx)
	d.loops.Go(func() {
		defer cancel()
		select {
		case <-p.Exited():
		case <-ctx.Done():
		}
	})
	c := d.adminOf([]string{"http://" + n.Admin}, 1)
	d.loops.Go(func() { d.ringLoop(ctx, n, c) })
	d.loops.Go(func() { d.leaderLoop(ctx, n, c) })
}

// The long-poll timeout for ring updates, and the retry delay after a failed request.
const (
	pollFor        = 30 * time.Second
	pollRetryDelay = 500 * time.Millisecond
)

// ringLoop records each version of the placement ring that a node adopts. It also records
// any node evictions that those versions show.
func (d *Driver) ringLoop(ctx context.Context, n *Node, c *adminclient.Client) {
	down := make(map[string]uint64) // latest incarnation of each node that was seen as down, keyed by node ID
	for from := uint64(0); ctx.Err() == nil; {
		once, done := context.WithTimeout(ctx, pollFor+10*time.Second)
		update, err := c.RingUpdate(once, from, pollFor)
		done()
		if err != nil {
			ticks.Sleep(ctx, pollRetryDelay) // the loop condition checks ctx
			continue
		}
		state := update.GetState()
		if state == nil || update.GetModifyIndex() <= from {
			continue
		}
		from = update.GetModifyIndex()
		d.RecordEvent(event.Event{Kind: event.RingSeen, Node: n.ID, Seq: state.GetVersion(), ID: fmt.Sprintf("%016x", state.GetRingHash())})
		for _, other := range state.GetNodes() {
			if other.GetState() == clusterv1.NodeState_NODE_STATE_DOWN && down[other.GetId()] < other.GetIncarnation() {
				down[other.GetId()] = other.GetIncarnation()
				d.RecordEvent(event.Event{Kind: event.NodeEvicted, Node: n.ID, Session: other.GetId(), N: int64(other.GetIncarnation())})
			}
		}
	}
}

// leaderLoop records an event when a node becomes the Raft leader or no longer has a
// leader. It checks the node's state whenever the admin endpoint sends a "leader" or
// "reset" event. Each check reads the term from the Raft statistics.
func (d *Driver) leaderLoop(ctx context.Context, n *Node, c *adminclient.Client) {
	var led uint64 // most recent Raft term in which this node was the leader
	lost := false  // whether LeaderLost was recorded after LeaderSeen
	last := ""     // ID of the last event
	take := func(e api.Event) error {
		var change api.LeaderEvent
		switch e.Kind {
		case api.EventReset:
		case api.EventLeader:
			if err := json.Unmarshal(e.Data, &change); err != nil {
				return err
			}
			if change.Leader == "" {
				lost = true
				d.RecordEvent(event.Event{Kind: event.LeaderLost, Node: n.ID})
			}
		default:
			return nil
		}
		term, err := leaderTerm(ctx, c)
		if err != nil {
			return err
		}
		// The statistics can be ahead of the events, so the loss may have preceded the recorded term.
		if term > led || term > 0 && lost && change.Leader == n.ID {
			led, lost = term, false
			d.mu.Lock()
			d.leader = n.ID
			d.mu.Unlock()
			d.RecordEvent(event.Event{Kind: event.LeaderSeen, Node: n.ID, Seq: term})
		}
		last = e.ID // set only on success, so that the event is redelivered after a failure
		return nil
	}
	for ctx.Err() == nil {
		_ = c.Events(ctx, last, take)    // Events always returns an error, and the loop retries
		ticks.Sleep(ctx, pollRetryDelay) // the loop condition checks ctx
	}
}

// leaderTerm returns the current Raft term if the node is the leader, and 0 otherwise.
func leaderTerm(ctx context.Context, c *adminclient.Client) (term uint64, err error) {
	for {
		stats, err := c.RaftStats(ctx)
		if refused := (*api.Error)(nil); errors.As(err, &refused) {
			return 0, nil // the node is not a Raft member
		}
		if err != nil || stats.Stats["state"] != "Leader" {
			return 0, err
		}
		// The Raft library reads the node's state and its term at different moments, so the
		// two values may be inconsistent. Repeat the request until two responses report the
		// same term.
		before := term
		if term, err = strconv.ParseUint(stats.Stats["term"], 10, 64); err != nil || term == before {
			return term, err
		}
	}
}

// ReadLog records an event if a line of a node's JSON log is a warning, an error or a
// panic. Recovered panics are log records with a stack field. Fatal panics are plain text
// from the Go runtime.
func (d *Driver) ReadLog(id string, line []byte) {
	var fields struct{ Level, Stack string }
	e := event.Event{Kind: event.Note, Node: id, Text: string(line)}
	if json.Unmarshal(line, &fields) != nil {
		if !slices.ContainsFunc([]string{"panic: ", "fatal error: ", "WARNING: DATA RACE"}, func(s string) bool { return strings.HasPrefix(e.Text, s) }) {
			return
		}
		e.Kind = event.NodePanicked
	}
	switch {
	case fields.Stack != "":
		e.Kind = event.NodePanicked
	case fields.Level == "INFO" || fields.Level == "DEBUG":
		return
	}
	d.RecordEvent(e)
}
