package detector

import (
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"hawser/cluster/health"
	"hawser/cluster/nodecall"
	clusterv1 "hawser/proto/cluster/v1"
)

// confirmCall requests a voter's vote on an eviction.
var confirmCall = nodecall.Proto[*clusterv1.Confirm, *clusterv1.Confirmed]("confirm.*")

// A vote is based on three probes, so that a single lost packet or a brief pause of the
// suspected node does not cause an eviction.
const (
	voteProbes  = 3
	voteSpacing = 300 * time.Millisecond // also the timeout of each probe
)

// maxVotes limits how many votes a voter works on at the same time. It matches the number
// of suspected nodes that the leader may check concurrently (see cluster/health).
const maxVotes = 16

// errBusy is reported if another proposal to change node health or freeze the ring is in
// progress.
var errBusy = errors.New("detector: another command is in progress")

// confirmSuspect asks all voters to probe a suspected node. It evicts the node if a
// majority of them cannot reach it.
func (c *Monitor) confirmSuspect(p Placement, e health.Confirm) {
	outcome, down, voters := c.collectVotes(p, e)
	if outcome == health.Dead {
		outcome = c.evict(p, e, down, voters)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.detector != nil {
		c.detector.RecordOutcome(time.Now(), e.Node, e.Incarnation, outcome)
	}
}

// collectVotes collects votes until the outcome is clear or ConfirmTimeout elapses. The
// suspected node is considered dead if a majority of all voters cannot reach it. Otherwise,
// it is considered alive if at least one voter can reach it. The "down" result is the
// number of voters that cannot reach the node.
func (c *Monitor) collectVotes(p Placement, e health.Confirm) (outcome health.Outcome, down, voters int) {
	ctx, cancel := context.WithTimeout(c.ctx, c.extend(c.cfg.ConfirmTimeout))
	defer cancel()
	ids := p.Voters()
	votes := make(chan *clusterv1.Confirmed, len(ids))
	request := &clusterv1.Confirm{
		ClusterId: c.deps.View().State.GetClusterId(), Suspect: e.Node, Incarnation: e.Incarnation, PeerAddr: e.Addr,
	}
	for _, id := range ids {
		c.startTask(func() { votes <- c.requestVote(ctx, id, request) }) // buffered, so the send never blocks
	}
	majority, up := len(ids)/2+1, 0
	for range ids {
		select {
		case v := <-votes:
			switch {
			case v == nil: // the voter did not respond
			case v.GetReachable():
				up++
			default:
				down++
			}
		case <-ctx.Done():
			// Pending requests are canceled when ctx is canceled. They send their results
			// to the buffered channel, so they do not block.
		}
		if down >= majority || up > len(ids)-majority {
			break
		}
	}
	switch {
	case down >= majority:
		return health.Dead, down, len(ids)
	case up > 0:
		return health.Alive, down, len(ids)
	}
	return health.Inconclusive, down, len(ids)
}

// requestVote returns one voter's vote, or nil if the voter does not respond.
func (c *Monitor) requestVote(ctx context.Context, voter string, request *clusterv1.Confirm) *clusterv1.Confirmed {
	if voter == c.cfg.NodeID {
		return c.vote(ctx, request)
	}
	vote, err := confirmCall.Call(ctx, nodecall.OverNATS(c.deps.Gossip), voter, request)
	if err != nil || vote.GetVoter() != voter {
		return nil
	}
	return vote
}

// evict proposes a command that marks the suspected node as down.
func (c *Monitor) evict(p Placement, e health.Confirm, down, voters int) health.Outcome {
	c.mu.Lock()
	may := c.detector != nil && c.detector.MayEvict(time.Now(), e.Node, e.Incarnation)
	c.mu.Unlock()
	if !may || !p.IsLeader() {
		return health.Inconclusive
	}
	reason := fmt.Sprintf("%d of %d voters cannot reach the node; %s", down, voters, e.Why)
	err := c.propose(p, &clusterv1.Command{Body: &clusterv1.Command_SetNodeState{SetNodeState: &clusterv1.SetNodeState{
		Id: e.Node, Incarnation: e.Incarnation, State: clusterv1.NodeState_NODE_STATE_DOWN, Reason: reason,
	}}})
	if err != nil {
		return health.Inconclusive
	}
	c.count.evictions.Add(1)
	c.emit(Down, e.Node, reason)
	return health.Dead
}

// handleConfirm handles a vote request from the leader.
func (c *Monitor) handleConfirm(_ string, data []byte, reply func([]byte)) {
	request := new(clusterv1.Confirm)
	if proto.Unmarshal(data, request) != nil || request.GetClusterId() != c.deps.View().State.GetClusterId() {
		return
	}
	select {
	case c.votes <- struct{}{}:
	default:
		c.count.votesFull.Add(1)
		return
	}
	c.startTask(func() {
		defer func() { <-c.votes }()
		ctx, cancel := context.WithTimeout(c.ctx, c.extend(c.cfg.ConfirmTimeout))
		defer cancel()
		if vote := c.vote(ctx, request); vote != nil {
			sendVote(vote, reply)
		}
	})
}

func sendVote(vote *clusterv1.Confirmed, reply func([]byte)) {
	if data, err := proto.Marshal(vote); err == nil {
		reply(data)
	}
}

// vote determines whether this voter can reach a suspected node. It sends up to three
// probes, and one response is enough. If all probes fail, the node still counts as
// reachable as long as its heartbeats are arriving. Heartbeats are checked last, because
// the final heartbeat of a node that has just failed can still appear recent when the vote
// starts. vote returns nil if ctx is done first.
func (c *Monitor) vote(ctx context.Context, request *clusterv1.Confirm) *clusterv1.Confirmed {
	t := target{request.GetSuspect(), request.GetPeerAddr(), request.GetIncarnation()}
	vote := &clusterv1.Confirmed{Voter: c.cfg.NodeID, Incarnation: t.incarnation}
	c.count.votes.Add(1)
	for range voteProbes {
		next := time.Now().Add(voteSpacing)
		result, _ := c.probe(ctx, t, voteSpacing)
		if result.Reachable {
			vote.Reachable = true
			return vote
		}
		if !sleepUntil(ctx, next) {
			return nil
		}
	}
	vote.Reachable = c.hasFreshHeartbeat(t)
	return vote
}

// hasFreshHeartbeat reports whether t has sent a heartbeat recently.
func (c *Monitor) hasFreshHeartbeat(t target) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.detector != nil && c.detector.HasFreshHeartbeat(time.Now(), t.node, t.incarnation)
}
