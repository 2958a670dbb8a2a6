package placement

import (
	"context"
	"slices"
	"sync"
	"time"

	"hawser/proto/support/ticks"
)

// probeTimeout limits Probe. It is well below the time limit of a forwarded admin request.
const probeTimeout = 2 * time.Second

// Probe asks the given nodes for their status, and returns the reason for each one that is unhealthy. A node that
// responds but is behind gets a moment to catch up. Only the leader may call Probe.
//
// Raft uses a new configuration as soon as it is in the leader's log, even if its majority is not running and can
// never commit it. A change must therefore not rely on the report of autopilot, which can be several seconds old.
func (g *Group) Probe(ctx context.Context, ids []string) (problems map[string]string) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	servers, reasons := g.servers(), make([]string, len(ids))
	var asking sync.WaitGroup
	for i, id := range ids {
		isMember := slices.ContainsFunc(servers, func(s Server) bool { return s.ID == id })
		if id != g.cfg.NodeID {
			asking.Go(func() { reasons[i] = g.probeMember(ctx, member{ID: id, Member: isMember}) })
		}
	}
	asking.Wait()
	problems = map[string]string{}
	for i, reason := range reasons {
		if reason != "" {
			problems[ids[i]] = reason
		}
	}
	return problems
}

func (g *Group) probeMember(ctx context.Context, m member) (reason string) {
	for {
		answer, err := g.streams.requestStatus(ctx, m.ID, probeTimeout)
		if err != nil && reason != "" && ctx.Err() != nil {
			return reason // the node has responded, but has not caught up in time
		}
		reason = g.unhealthyReason(m, answer, err == nil)
		if reason == "" || err != nil || !ticks.Sleep(ctx, handOverPoll) {
			return reason
		}
	}
}
