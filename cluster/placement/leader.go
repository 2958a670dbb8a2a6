package placement

import (
	"context"
	"encoding/hex"
	"fmt"
	"io"
	"time"

	"github.com/hashicorp/raft"

	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
)

// Leader returns the ID of the current leader as seen by this member. ok is false if no
// leader is known.
func (g *Group) Leader() (id string, ok bool) {
	if g.streams.isSuspended.Load() {
		return "", false // raft may be waiting for the disk, and unable to notice that its leader has changed
	}
	_, leader := g.raft.LeaderWithID()
	return string(leader), leader != ""
}

// IsLeader reports whether this node is the leader and has applied all entries committed
// before its term. It may remain true for up to LeaseTimeout after another node has been
// elected.
func (g *Group) IsLeader() bool {
	return g.leading.Load() && g.raft.State() == raft.Leader && !g.streams.isSuspended.Load()
}

// LeaderChanges returns the number of leader changes that this node has observed.
func (g *Group) LeaderChanges() uint64 { return g.leaderChanges.Load() }

// establishTimeout limits one attempt to establish leadership. The node keeps retrying for
// as long as it is the Raft leader.
const establishTimeout = 5 * time.Second

// leaderLoop tracks leadership until the Group is closed. It establishes this node's
// leadership after an election, logs each change and calls OnLeader.
func (g *Group) leaderLoop() {
	// An event only triggers a check of the current leadership state, so extra events can
	// be dropped.
	events := make(chan raft.Observation, 1)
	observer := raft.NewObserver(events, false, func(o *raft.Observation) bool {
		switch o.Data.(type) {
		case raft.LeaderObservation, raft.RaftState:
			return true
		}
		return false
	})
	g.raft.RegisterObserver(observer)
	defer g.raft.DeregisterObserver(observer)
	var previous leadership
	for {
		previous = g.updateLeadership(previous)
		if !g.waitForEvent(events, previous.retry) {
			break
		}
	}
	if previous.leading {
		g.resign()
	}
}

// leadership holds the leader information that was last reported to OnLeader.
type leadership struct {
	leading bool
	leader  string
	term    uint64
	retry   bool // this node won the election but failed to start acting as the leader, so it must try again
}

// updateLeadership handles any change of leadership since the "previous" state was
// reported. It returns the new state.
func (g *Group) updateLeadership(previous leadership) leadership {
	now := leadership{leading: g.raft.State() == raft.Leader, term: g.raft.CurrentTerm()}
	now.leader, _ = g.Leader()
	if now.leading == previous.leading && now.leader == previous.leader && (!now.leading || now.term == previous.term) && !previous.retry {
		return previous
	}
	if previous.leading && (!now.leading || now.term != previous.term) {
		g.resign()
	}
	if now.leading {
		now.leader = g.cfg.NodeID
		if err := g.establishLeadership(now.term); err != nil {
			if g.ctx.Err() == nil && g.raft.State() == raft.Leader {
				g.leadershipFailure.Report(err, "term", now.term)
			}
			return leadership{leader: previous.leader, term: now.term, retry: true}
		}
	}
	g.announceLeadership(now)
	return now
}

// establishLeadership applies all entries from earlier terms. If the cluster does not have
// an ID yet, establishLeadership also proposes the bootstrap command. It then raises the command set.
func (g *Group) establishLeadership(term uint64) error {
	ctx, cancel := context.WithTimeout(g.ctx, establishTimeout)
	defer cancel()
	ctx, end, err := g.beginRequest(ctx)
	if err != nil {
		return err
	}
	defer end()
	if err := g.commitBarrier(ctx, term); err != nil {
		return err
	}
	if g.View().State.GetClusterId() == "" {
		if err := g.proposeBootstrap(ctx); err != nil {
			return err
		}
	}
	if err := g.raiseCommandSet(ctx); err != nil {
		return err
	}
	g.leading.Store(true)
	g.setHeartbeatTimeout(max(g.cfg.HeartbeatTimeout, 2*g.cfg.LeaseTimeout))
	return nil
}

// proposeBootstrap proposes the first command of the log, which sets the cluster ID.
func (g *Group) proposeBootstrap(ctx context.Context) error {
	id := g.cfg.ClusterID
	if id == "" {
		var drawn [8]byte
		if _, err := io.ReadFull(g.deps.Rand, drawn[:]); err != nil {
			return fmt.Errorf("placement: generate cluster ID: %w", err)
		}
		id = hex.EncodeToString(drawn[:])
	}
	result, err := g.Propose(ctx, &clusterv1.Command{Body: &clusterv1.Command_Bootstrap{
		Bootstrap: &clusterv1.Bootstrap{ClusterId: id, Health: ring.DefaultHealthPolicy()},
	}})
	if err != nil {
		return err
	}
	if code := result.GetCode(); code != clusterv1.Code_CODE_OK && code != clusterv1.Code_CODE_UNCHANGED && g.View().State.GetClusterId() == "" {
		return fmt.Errorf("placement: set cluster ID %q: %v: %s", id, code, result.GetMessage())
	}
	return nil
}

func (g *Group) resign() {
	g.leading.Store(false)
	g.setHeartbeatTimeout(g.cfg.HeartbeatTimeout)
}

// setHeartbeatTimeout changes raft's HeartbeatTimeout. On a follower, the timeout is how
// long to wait for the leader. On the leader, the timeout determines the heartbeat
// interval, which is 10% to 20% of its value.
//
// Every Raft heartbeat wakes two idle processes, so the leader uses a longer timeout than
// followers do. The interval between its heartbeats is then 20% to 40% of LeaseTimeout,
// plus the delay that heartbeatTransport adds.
func (g *Group) setHeartbeatTimeout(timeout time.Duration) {
	c := g.raft.ReloadableConfig()
	c.HeartbeatTimeout, c.ElectionTimeout = timeout, max(g.cfg.ElectionTimeout, timeout)
	if err := g.raft.ReloadConfig(c); err != nil {
		g.log.Error("cannot update the Raft timeouts", "err", err)
	}
}

// countLeaderChange counts a leader that follows another leader or term. It does not count the
// first leader after a start, the election before a leader, or a leader that is found again.
func (g *Group) countLeaderChange(now leadership) {
	if now.leader == "" {
		return
	}
	if last := g.lastLeader; last.leader != "" && (last.leader != now.leader || last.term != now.term) {
		g.leaderChanges.Add(1)
	}
	g.lastLeader = now
}

// announceLeadership logs a leadership change and calls OnLeader.
func (g *Group) announceLeadership(now leadership) {
	g.countLeaderChange(now)
	g.leadershipFailure.Report(nil)
	switch {
	case now.leading:
		g.log.Info("this node is now the Raft leader", "term", now.term)
	case now.leader == "":
		g.log.Info("no Raft leader; keeping the current ring", "term", now.term) // not a warning, because this is normal during an election
	default:
		g.log.Info("following a Raft leader", "leader", now.leader, "term", now.term)
	}
	if g.deps.OnLeader != nil {
		g.deps.OnLeader(now.leading, now.leader)
	}
}

// waitForEvent waits for a leadership event. If "retry" is true, it waits no longer than
// HeartbeatTimeout. It returns false if the Group is closing.
func (g *Group) waitForEvent(events <-chan raft.Observation, retry bool) bool {
	var again <-chan time.Time
	if retry {
		timer := time.NewTimer(g.cfg.HeartbeatTimeout)
		defer timer.Stop()
		again = timer.C
	}
	select {
	case <-events:
		return true
	case <-again:
		return true
	case <-g.ctx.Done():
		return false
	}
}
