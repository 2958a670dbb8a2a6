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

// lookLoop keeps the balancer up to date, adds an event when a node turned ready
// or red, and now and then what it has counted.
func (d *Driver) lookLoop() {
	before := make(map[Process]bool) // whether it was ready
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
				whys[i] = "no answer"
			default:
				group.Go(func() { // each may take its time
					whys[i] = processes[i].Ready()
					if n%int(d.cfg.CountEvery/d.cfg.LookEvery) == 0 {
						_, _ = d.readAccounts(node) // the next look may do better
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
				d.Tell(event.Event{Kind: event.Ready, Node: nodes[i].ID, OK: is, Text: whys[i]})
				before[p] = is
			}
		}
		d.mu.Lock()
		d.ready = ready
		d.mu.Unlock()
		if !ticks.Sleep(d.ctx, d.cfg.LookEvery) {
			return
		}
	}
}

// readAccounts adds what a node counts at /metrics, and returns how many
// connections are open.
func (d *Driver) readAccounts(n *Node) (open int64, err error) {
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
		d.Tell(e)
	}
	return open, err
}

// closeGrace is how long a node may take to know that clients have gone, or as
// long as its heartbeat needs to notice where that is more.
const closeGrace = time.Minute

// settleAccounts adds what each node counts once all clients have gone, how many
// connections it still has, and what the journal has of them.
func (d *Driver) settleAccounts() {
	for _, n := range d.All() {
		if n.present() == nil {
			continue
		}
		noticed := n.Config.Edge.PingInterval + n.Config.Edge.PongTimeout + d.cfg.LookEvery
		open, err := int64(1), error(nil)
		for deadline := time.Now().Add(max(closeGrace, noticed)); open > 0 && time.Now().Before(deadline) && ticks.Sleep(d.ctx, d.cfg.LookEvery); {
			open, err = d.readAccounts(n)
		}
		if err == nil {
			d.Tell(event.Event{Kind: event.Left, Node: n.ID, Text: "connections of " + n.ID, N: open})
		}
	}
	for _, e := range clients.Audit(d.ctx, d.Admin(), closeGrace) {
		d.Tell(e)
	}
}

// follow starts the loops that read the ring and the leadership of a process,
// until that ends.
func (d *Driver) follow(n *Node, p Process) {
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

// The long poll of rings, and the pause after a question without an answer.
const (
	pollFor    = 30 * time.Second
	pollBehind = 500 * time.Millisecond
)

// ringLoop adds an event for each ring that a node follows, and for each node that
// it has as down.
func (d *Driver) ringLoop(ctx context.Context, n *Node, c *adminclient.Client) {
	down := make(map[string]uint64) // incarnation, by node
	for from := uint64(0); ctx.Err() == nil; {
		once, done := context.WithTimeout(ctx, pollFor+10*time.Second)
		update, err := c.RingUpdate(once, from, pollFor)
		done()
		if err != nil {
			ticks.Sleep(ctx, pollBehind) // the loop ends with ctx
			continue
		}
		state := update.GetState()
		if state == nil || update.GetModifyIndex() <= from {
			continue
		}
		from = update.GetModifyIndex()
		d.Tell(event.Event{Kind: event.RingSeen, Node: n.ID, Seq: state.GetVersion(), ID: fmt.Sprintf("%016x", state.GetRingHash())})
		for _, other := range state.GetNodes() {
			if other.GetState() == clusterv1.NodeState_NODE_STATE_DOWN && down[other.GetId()] < other.GetIncarnation() {
				down[other.GetId()] = other.GetIncarnation()
				d.Tell(event.Event{Kind: event.NodeEvicted, Node: n.ID, Session: other.GetId(), N: int64(other.GetIncarnation())})
			}
		}
	}
}

// leaderLoop adds an event when a node begins to lead, or knows no leader any
// more. The events of the admin endpoint say when to look, a reset too; the term is
// in the figures of Raft.
func (d *Driver) leaderLoop(ctx context.Context, n *Node, c *adminclient.Client) {
	var led uint64 // the last term that it led in
	last := ""     // id of the last event
	take := func(e api.Event) error {
		var change api.LeaderEvent
		switch e.Kind {
		case api.EventReset:
		case api.EventLeader:
			if err := json.Unmarshal(e.Data, &change); err != nil {
				return err
			}
			if change.Leader == "" {
				d.Tell(event.Event{Kind: event.LeaderLost, Node: n.ID})
			}
		default:
			return nil
		}
		term, err := leadsIn(ctx, c)
		if err != nil {
			return err
		}
		if term > led {
			led = term
			d.mu.Lock()
			d.leader = n.ID
			d.mu.Unlock()
			d.Tell(event.Event{Kind: event.LeaderSeen, Node: n.ID, Seq: term})
		}
		last = e.ID // after an error it comes again
		return nil
	}
	for ctx.Err() == nil {
		_ = c.Events(ctx, last, take) // it never returns nil
		ticks.Sleep(ctx, pollBehind)  // the loop ends with ctx
	}
}

// leadsIn returns the term in which a node leads; 0 when it does not.
func leadsIn(ctx context.Context, c *adminclient.Client) (term uint64, err error) {
	for {
		stats, err := c.RaftStats(ctx)
		if refused := (*api.Error)(nil); errors.As(err, &refused) {
			return 0, nil // it is no member
		}
		if err != nil || stats.Stats["state"] != "Leader" {
			return 0, err
		}
		// Raft reads the state before the term: only a second answer with the same
		// term shows that they belong together.
		before := term
		if term, err = strconv.ParseUint(stats.Stats["term"], 10, 64); err != nil || term == before {
			return term, err
		}
	}
}

// ReadLog adds the events of a line of a node's log, which is JSON: its warnings
// and panics. A panic that the node survived has a stack; any other was printed by
// Go's runtime.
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
	d.Tell(e)
}
